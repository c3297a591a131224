//! The server as a client of another S3 store.

use crate::{
    common::{self, ACCESS_KEY, SECRET_KEY, Server, backup, eventually, noise},
    replication::{configure, is_copied, keep_versions},
};
use std::{
    io::{Read, Write},
    net::{TcpListener, TcpStream},
    path::Path,
    sync::{Arc, Mutex},
    thread,
};

#[derive(Default)]
struct Proxy {
    /// The bytes from its clients.
    sent: String,
    /// Answers with status 200 and a web page, and passes nothing on.
    shows_page: bool,
}

const PAGE: &[u8] =
    b"HTTP/1.1 200 OK\r\ncontent-type: text/html\r\ncontent-length: 13\r\nconnection: close\r\n\r\n<html></html>";

/// Starts an HTTP proxy that passes everything to `store`. Returns its URL and its state.
fn proxy_to(store: String) -> (String, Arc<Mutex<Proxy>>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let url = format!("http://{}", listener.local_addr().expect("an address"));
    let proxy = Arc::new(Mutex::new(Proxy::default()));
    let shared = proxy.clone();
    thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let Ok(mut server) = TcpStream::connect(&store) else { return };
            let (mut from, mut to) =
                (server.try_clone().expect("a socket"), client.try_clone().expect("a socket"));
            thread::spawn(move || std::io::copy(&mut from, &mut to));
            let shared = shared.clone();
            thread::spawn(move || {
                let mut buffer = [0; 16 << 10];
                while let Ok(count @ 1..) = client.read(&mut buffer) {
                    let shows_page = {
                        let mut proxy = shared.lock().expect("no panic");
                        proxy.sent.push_str(&String::from_utf8_lossy(&buffer[..count]));
                        proxy.shows_page
                    };
                    if shows_page {
                        client.write_all(PAGE)?;
                        std::io::copy(&mut client, &mut std::io::sink())?;
                        break;
                    }
                    server.write_all(&buffer[..count])?;
                }
                server.shutdown(std::net::Shutdown::Both)
            });
        }
    });
    (url, proxy)
}

/// A server with the remotes `hosted` and `plain`, which it reaches through the proxy.
fn server_behind(proxy: &str, data: &Path) -> Server {
    let mut command = common::command(data, &[]);
    command.env("HOLDFAST_S3_PROXY", proxy).env_remove("NO_PROXY").env_remove("no_proxy");
    let near = Server::spawn(command, data);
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
    near
}

#[test]
fn the_backup_and_replication_reach_virtual_hosts_through_a_proxy() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let far = Server::start(&dir.path().join("far"), &["--domain", "store.test"]);
    let (proxy, state) = proxy_to(far.s3.to_string());
    let state = || state.lock().expect("no panic");
    let data = dir.path().join("near");
    let near = server_behind(&proxy, &data);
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
    // The packs of other partitions than the first have a prefix.
    let has_pack = |sent: &str| {
        sent.lines().any(|line| line.contains("PUT http://vault.store.test/") && line.contains("/packs/"))
    };
    let sent = std::mem::take(&mut state().sent);
    assert!(sent.contains("PUT http://copy.store.test/file ") && has_pack(&sent));

    // A proxy's own page must not count as a stored copy.
    state().shows_page = true;
    here.put("/box/later", &noise(2, 90_000));
    eventually("the proxy has answered both uploads", || {
        let sent = &state().sent;
        sent.contains("http://copy.store.test/") && has_pack(sent)
    });
    state().shows_page = false;
    eventually("the object is replicated", || is_copied(&here, "/box/later"));
    assert_eq!(there.request("GET", "/copy/later", &[], b"").status, 200);
    backup::wait(&near);
    near.order(&["backup", "verify", "--all"]);

    // Both forms of the address name one store.
    let answer = configure(&here, "box", "arn:aws:s3:plain::vault", "", "");
    assert!(answer.status == 400 && answer.text().contains("backup"), "{}", answer.text());
}

#[test]
fn a_store_that_ignores_the_host_name_is_refused() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let far = Server::start(&dir.path().join("far"), &[]);
    let near = server_behind(&proxy_to(far.s3.to_string()).0, &dir.path().join("near"));
    keep_versions(&near.client(), "box");
    keep_versions(&far.client(), "copy");
    let answer = configure(&near.client(), "box", "arn:aws:s3:hosted::copy", "", "");
    assert!(answer.status == 400 && answer.text().contains("host name"), "{}", answer.text());
}
