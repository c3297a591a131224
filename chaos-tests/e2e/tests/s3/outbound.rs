//! The server as a client of another S3 store.

use crate::{
    common::{self, ACCESS_KEY, SECRET_KEY, Server, backup, eventually, noise},
    replication::{configure, is_copied, keep_versions},
};
use std::{
    io::{Read, Write},
    net::{TcpListener, TcpStream},
    sync::{Arc, Mutex},
    thread,
};

/// An HTTP proxy that passes everything to `store`. Returns its URL, and what its clients have sent.
fn proxy_to(store: String) -> (String, Arc<Mutex<String>>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let url = format!("http://{}", listener.local_addr().expect("an address"));
    let sent = Arc::new(Mutex::new(String::new()));
    let log = sent.clone();
    thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let Ok(mut server) = TcpStream::connect(&store) else { return };
            let (mut from, mut to) =
                (server.try_clone().expect("a socket"), client.try_clone().expect("a socket"));
            thread::spawn(move || std::io::copy(&mut from, &mut to));
            let log = log.clone();
            thread::spawn(move || {
                let mut buffer = [0; 16 << 10];
                while let Ok(count @ 1..) = client.read(&mut buffer) {
                    log.lock().expect("no panic").push_str(&String::from_utf8_lossy(&buffer[..count]));
                    server.write_all(&buffer[..count])?;
                }
                server.shutdown(std::net::Shutdown::Both)
            });
        }
    });
    (url, sent)
}

#[test]
fn the_backup_and_replication_reach_virtual_hosts_through_a_proxy() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let far = Server::start(&dir.path().join("far"), &["--domain", "store.test"]);
    let (proxy, sent) = proxy_to(far.s3.to_string());
    let data = dir.path().join("near");
    let mut command = common::command(&data, &[]);
    command.env("HOLDFAST_S3_PROXY", &proxy).env_remove("NO_PROXY").env_remove("no_proxy");
    let near = Server::spawn(command, &data);
    for (name, url) in [("hosted", "http://{bucket}.store.test"), ("plain", "http://store.test")] {
        near.order(&[
            "remote",
            "create",
            name,
            "--url",
            url,
            "--access-key",
            ACCESS_KEY,
            "--secret-key",
            SECRET_KEY,
        ]);
    }
    let (here, there) = (near.client(), far.client());
    for (client, bucket) in [(&here, "box"), (&there, "copy"), (&there, "vault")] {
        keep_versions(client, bucket);
    }

    let answer = configure(&here, "box", "arn:aws:s3:hosted::copy", "", "");
    assert_eq!(answer.status, 200, "{}", answer.text());
    let content = noise(1, 300_000);
    assert_eq!(here.request("PUT", "/box/file", &[], &content).status, 200);
    eventually("the object is replicated", || is_copied(&here, "/box/file"));
    assert!(there.request("GET", "/copy/file", &[], b"").body == content);

    let mut enable = std::process::Command::new(common::holdfast());
    enable.args(["backup", "enable", "--remote", "hosted", "--bucket", "vault", "--data"]).arg(&data);
    let output = enable.env("HOLDFAST_S3_PROXY", &proxy).output().expect("it runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    backup::wait(&near);
    let sent = sent.lock().expect("no panic").clone();
    assert!(
        sent.contains("PUT http://copy.store.test/file ")
            && sent.contains("PUT http://vault.store.test/packs/")
    );

    // Both forms of the address name one store.
    let answer = configure(&here, "box", "arn:aws:s3:plain::vault", "", "");
    assert!(answer.status == 400 && answer.text().contains("backup"), "{}", answer.text());
}
