//! Short texts from users: a backup's or a broker's address, a base path, `Accept-Language`, mentions in comments, and chunk names.
#![no_main]

// What the included files import from their crates.
extern crate self as holdfast_gateway_common;
extern crate url as reqwest;

#[path = "../../../gateway/common/src/base_path.rs"]
mod base_path;
#[path = "../../../gateway/auth/identity/src/targets/broker.rs"]
mod broker;
#[path = "../../../gateway/service/files/src/uploads/chunk_names.rs"]
mod chunk_names;
#[path = "../../../gateway/service/inbox/src/language.rs"]
mod language;
#[path = "../../../jobs/backup/src/store/location.rs"]
mod location;
#[path = "../../../gateway/service/teamwork/src/mentions.rs"]
mod mentions;

use base_path::BasePath;
use chunk_names::ChunkName;
use holdfast_meta_raft_machine::records::RemoteAccess;
use language::Language;
use std::path::PathBuf;

const REGION: &str = "us-east-1";

struct StoreError(String);

enum Location {
    S3 { access: RemoteAccess, bucket: String, prefix: String },
    Directory(PathBuf),
}

fn check_location(text: &str) {
    let variable = |name: &str| name.contains("ACCESS_KEY").then(|| "key".to_owned());
    let Ok(parsed) = location::parse(text, None, &variable) else { return };
    let printed = parsed.to_string();
    match parsed {
        Location::S3 { prefix, .. } => {
            assert!(printed.starts_with("http") && !printed.contains(['@', '?', '#']));
            assert!(prefix.split('/').all(|part| part != ".."));
            assert_eq!(location::normalize_prefix(&prefix).ok(), Some(prefix));
        }
        Location::Directory(root) => assert!(root.is_absolute()),
    }
}

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let text = String::from_utf8_lossy(data);
    check_location(&text);
    if let Ok(Some(address)) = broker::BrokerAddress::parse(&text) {
        let (host, port) = address.host_and_port();
        assert!(address.servers[0].contains(host) && address.servers[0].ends_with(&format!(":{port}")));
        assert!(address.topic.len() <= 255);
    }
    if let Some(name) = ChunkName::parse(&text) {
        assert_eq!(ChunkName::from_bytes(name.to_bytes()), Some(name));
        assert_eq!(name.to_string(), text);
        assert!(!chunk_names::is_contiguous(&[(name, 2), (name, 2)]));
    }
    if let Ok(base) = BasePath::new(&text) {
        assert_eq!(BasePath::new(base.as_str()).as_ref(), Ok(&base));
        assert_eq!(base.strip(&format!("{base}/api")), Some("/api"));
        assert!(!base.as_str().contains(['"', '<', ';', '%', '\\', '\n']) && !base.as_str().contains("//"));
    }
    if Language::from_accept_language(&text) == Language::German {
        assert!(text.to_ascii_lowercase().contains("de"));
    }
    for word in mentions::mentioned_words(&text) {
        assert!(text.contains(&format!("@{word}")));
        assert!(
            mentions::mentioned_login(&word, |name| name.len() == 3)
                .is_none_or(|login| word.starts_with(&login))
        );
    }
});
