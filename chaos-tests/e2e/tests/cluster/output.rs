//! A log that cannot be written stops no server, and a command says when its output is lost.

use crate::common::{
    ACCESS_KEY, Client, SECRET_KEY, Server, eventually, holdfast, hosts::Host, noise, resource_settings,
};
use rustix::fs::{OFlags, fcntl_setfl};
use std::{
    fs::File,
    io::{self, Write},
    process::{Command, Stdio},
};

fn full_disk() -> File {
    File::options().write(true).open("/dev/full").expect("a full device")
}

#[test]
fn a_server_starts_and_serves_although_its_log_is_full_or_stalled() {
    let (_reader, mut pipe) = io::pipe().expect("a pipe");
    fcntl_setfl(&pipe, OFlags::NONBLOCK).expect("a flag");
    while pipe.write(&[0; 4096]).is_ok() {}
    fcntl_setfl(&pipe, OFlags::empty()).expect("a flag");
    let streams: [[Stdio; 2]; 2] =
        [[full_disk().into(), full_disk().into()], [pipe.try_clone().expect("a copy").into(), pipe.into()]];
    for [stdout, stderr] in streams {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let host = Host::new(dir.path(), "one", "");
        let secret = dir.path().join("secret");
        std::fs::write(&secret, SECRET_KEY).expect("a write");
        host.configure_single(
            &format!("access_key = '{ACCESS_KEY}'\nsecret_key_file = '{}'", secret.display()),
            3,
        );
        let mut command = Command::new(holdfast());
        command.args(["server", "--config", &host.config()]).envs(resource_settings());
        let mut server = KillOnDrop(command.stdout(stdout).stderr(stderr).spawn().expect("it runs"));
        let client = Client::with_keys(&host.s3, ACCESS_KEY, SECRET_KEY);
        eventually("it serves", || {
            assert!(server.0.try_wait().expect("a status").is_none(), "the server has ended");
            client.try_request("PUT", "/box", &[], &[], b"").is_ok_and(|response| response.status == 200)
        });
        client.put("/box/file", &noise(1, 200_000));
        assert!(client.get("/box/file") == noise(1, 200_000));
    }
}

struct KillOnDrop(std::process::Child);

impl Drop for KillOnDrop {
    fn drop(&mut self) {
        let _has_ended = self.0.kill().and_then(|()| self.0.wait());
    }
}

#[test]
fn a_command_fails_if_it_cannot_write_a_new_secret() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let server = Server::start(&dir.path().join("data"), &[]);
    server.order(&["user", "create", "bob"]);
    for args in ["key create --user bob", "admin create ci", "key rotate-root"] {
        let mut command = Command::new(holdfast());
        let output =
            command.args(args.split(' ')).arg("--data").arg(&server.data).stdout(full_disk()).output();
        let output = output.expect("it runs");
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && said.contains("its output cannot be written"), "{args}: {said}");
    }
}
