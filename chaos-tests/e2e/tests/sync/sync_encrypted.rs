//! Spaces that encrypt are spaces like others to devices, and nothing of them is on a disk in the clear.

use crate::common;
use common::{
    devices::{Device, World, agree},
    eventually,
    marker::{MARKER, found, marked},
    put_in_parts,
};
use std::{
    fs,
    io::{Seek, SeekFrom, Write},
    path::PathBuf,
};

const MIB: usize = 1 << 20;
const KMS: &[u8] = b"<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>\
    <SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>ledger</KMSMasterKeyID></ApplyServerSideEncryptionByDefault>\
    </Rule></ServerSideEncryptionConfiguration>";

fn has(device: &Device, name: &str, bytes: &[u8]) -> bool {
    fs::read(device.root.join(name)).is_ok_and(|found| found == bytes)
}

#[test]
fn a_space_that_encrypts_is_synced_like_any_other() {
    let mut world = World::new();
    let a = world.device("laptop");
    a.run(&["spaces", "create", "docs", "--encrypted"]);
    let client = world.client();
    let [mut a, mut b] = [a, world.device("desk")];
    for device in [&mut a, &mut b] {
        device.run(&["sync", "add", "docs", &device.root.display().to_string()]);
        device.start();
    }
    // What devices write.
    let (small, large) = (marked(1, 900), marked(2, 20 * MIB));
    fs::write(a.root.join("small"), &small).expect("it is written");
    fs::write(a.root.join("large"), &large).expect("it is written");
    fs::write(a.root.join("empty"), b"").expect("it is written");
    agree(&[&a, &b]);
    assert!(has(&b, "small", &small) && has(&b, "large", &large) && has(&b, "empty", b""));
    let read = client.request("GET", "/docs/large", &[], b"");
    assert!(read.body == large);
    assert_eq!(read.headers["x-amz-server-side-encryption"], "AES256");
    // What programs write: inline, in a pack with others, in packs of its own, in parts, and by a copy.
    let bodies = [0, 700, 300_000, 7 * MIB].map(|len| marked(len as u64, len));
    for (number, body) in bodies.iter().enumerate() {
        client.put(&format!("/docs/s3-{number}"), body);
    }
    let parts = [marked(8, 5 * MIB), marked(9, 3000)];
    put_in_parts(&client, "/docs/parts", &[], &parts);
    let copied = client.with_headers("PUT", "/docs/copy", &[("x-amz-copy-source", "/docs/s3-1")], b"");
    assert_eq!(copied.status, 200);
    agree(&[&a, &b]);
    for device in [&a, &b] {
        let all = bodies.iter().enumerate().all(|(number, body)| has(device, &format!("s3-{number}"), body));
        assert!(all && has(device, "parts", &parts.concat()) && has(device, "copy", &bodies[1]));
    }
    // A change costs what it costs elsewhere.
    let before = b.traffic().0;
    let mut file = fs::OpenOptions::new().write(true).open(b.root.join("large")).expect("it is there");
    file.seek(SeekFrom::Start(4_000_000)).expect("it is a file");
    file.write_all(MARKER).expect("it is written");
    drop(file);
    agree(&[&a, &b]);
    assert!(b.traffic().0 - before < 100 << 10, "{}", b.traffic().0 - before);
    assert!(fs::read(a.root.join("large")).expect("it is there")[4_000_000..].starts_with(MARKER));
    // With a new key, what was there opens still, and what is changed is written under the new one.
    world.operate(&["kms", "key", "rotate", "holdfast/s3"]);
    fs::write(a.root.join("small"), marked(3, 1000)).expect("it is written");
    let mut longer = large;
    longer.truncate(3 * MIB);
    fs::write(a.root.join("large"), &longer).expect("it is written");
    agree(&[&a, &b]);
    assert!(has(&b, "small", &marked(3, 1000)) && has(&b, "large", &longer));
    // Versions, and links.
    let versions = a.run(&["versions", "docs/small"]);
    let oldest = versions.lines().last().and_then(|line| line.split_whitespace().next()).expect("a version");
    a.run(&["restore", "docs/small", "--version", oldest]);
    eventually("the old version is back", || has(&b, "small", &small));
    let link = a.run(&["link", "create", "docs/small"]);
    let path = link.split_once("/-/links/").expect("an address").1;
    let path = format!("/-/links/{}", path.split_whitespace().next().expect("an address"));
    let page = common::client::fetch(&world.server.as_ref().expect("it runs").s3, &path);
    assert!(page.contains("small") && !page.contains("encrypted"), "{page}");
    a.kill();
    b.kill();
    assert_eq!(world.server.take().expect("it runs").stop(), Some(0));
    assert_eq!(found(&world.data()), Vec::<PathBuf>::new());
}

#[test]
fn a_file_whose_key_the_system_has_not_is_left_to_s3() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.write("before", "written before the space encrypted");
    agree(&[&a, &b]);
    let client = world.client();
    // What somebody has encrypted stays so, though the space does not encrypt.
    let chosen = [("x-amz-server-side-encryption", "AES256")];
    assert_eq!(client.with_headers("PUT", "/docs/chosen", &chosen, b"by choice").status, 200);
    agree(&[&a, &b]);
    assert_eq!(a.read("chosen"), "by choice");
    for text in ["an edit of that", &"a longer one\n".repeat(300_000), "", "and another"] {
        a.write("chosen", text);
        agree(&[&a, &b]);
        assert_eq!(b.read("chosen"), text);
        let read = client.request("GET", "/docs/chosen", &[], b"");
        assert_eq!(
            (read.body.as_slice(), &*read.headers["x-amz-server-side-encryption"]),
            (text.as_bytes(), "AES256")
        );
    }
    assert!(
        !client.request("GET", "/docs/before", &[], b"").headers.contains_key("x-amz-server-side-encryption")
    );
    world.operate(&["kms", "key", "create", "ledger"]);
    assert_eq!(client.request("PUT", "/docs", &[("encryption", "")], KMS).status, 200);
    // Whoever writes is to say that it is encrypted: devices do so.
    let demand = br#"{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Principal":"*","Action":"s3:PutObject",
        "Resource":"arn:aws:s3:::docs/*","Condition":{"StringNotEquals":{"s3:x-amz-server-side-encryption":"aws:kms"}}}]}"#;
    assert_eq!(client.request("PUT", "/docs", &[("policy", "")], demand).status, 204);
    a.write("after", "and after that");
    b.write("before", "changed since");
    agree(&[&a, &b]);
    assert_eq!((a.read("before"), b.read("chosen")), ("changed since".into(), "and another".into()));
    // What was there before is sealed as it comes back.
    let versions = a.run(&["versions", "docs/before"]);
    let oldest = versions.lines().last().and_then(|line| line.split_whitespace().next()).expect("a version");
    a.run(&["restore", "docs/before", "--version", oldest]);
    eventually("it is back", || b.read("before") == "written before the space encrypted");
    let read = client.request("GET", "/docs/before", &[], b"");
    assert_eq!(read.headers["x-amz-server-side-encryption-aws-kms-key-id"], "ledger");
    assert_eq!(client.request("DELETE", "/docs", &[("policy", "")], b"").status, 204);
    let says = |what: &str| a.run(&["sync", "status"]).contains(what);
    let customer = [
        ("x-amz-server-side-encryption-customer-algorithm", "AES256"),
        ("x-amz-server-side-encryption-customer-key", "pO3upElrwuEXSoFwCfnZPdSsmt/xWeFa0N9KgDijwVs="),
        ("x-amz-server-side-encryption-customer-key-md5", "DWygnHRtgiJ77HCm+1rvHw=="),
    ];
    assert_eq!(client.with_headers("PUT", "/docs/own", &customer, b"under a client's own key").status, 200);
    eventually("it is listed", || says("own: encrypted with a key that hf cannot use"));
    assert!(!a.has("own"));
    assert!(a.refused(&["cat", "docs/own"]).contains("encrypted with a customer-provided key"));
    client.delete("/docs/own");
    // A key that may not be used any more opens nothing, and nothing is lost for it.
    world.operate(&["kms", "key", "disable", "ledger"]);
    a.write("later", "has to wait");
    eventually("it is said why", || says("Key 'ledger' is disabled"));
    world.operate(&["kms", "key", "enable", "ledger"]);
    agree(&[&a, &b]);
    assert_eq!(b.read("later"), "has to wait");
}
