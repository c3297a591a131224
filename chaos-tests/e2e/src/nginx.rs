//! A real nginx that runs a file from `deploy/` in front of a server.

use super::{eventually, free_address, workspace_root};
use std::{
    fs,
    net::TcpStream,
    path::Path,
    process::{Child, Command},
};

/// Killed when dropped.
pub struct Nginx {
    child: Child,
    pub address: String,
}

impl Nginx {
    /// Starts nginx in `dir`, which holds `fullchain.pem` and `key.pem`. `None` if nginx is not installed.
    pub fn start(dir: &Path, gateway: &str) -> Option<Self> {
        Self::with_file(dir, gateway, "nginx.conf")
    }

    /// As [`Self::start`], with another file from `deploy/`.
    pub fn with_file(dir: &Path, gateway: &str, file: &str) -> Option<Self> {
        let (address, here) = (free_address(), dir.display());
        let site = fs::read_to_string(workspace_root().join("deploy").join(file)).expect("the file");
        let mut site = site.replace("/var/cache/nginx", &here.to_string());
        for (theirs, ours) in [
            ("server 127.0.0.1:9000", format!("server {gateway}")),
            ("listen 443", format!("listen {address}")),
            ("/etc/holdfast", here.to_string()),
            ("/var/log/nginx", here.to_string()),
        ] {
            assert!(site.contains(theirs), "{theirs}");
            site = site.replace(theirs, &ours);
        }
        Self::with_site(dir, address, &site)
    }

    /// Starts nginx in `dir` with a `server` block that listens at `address`.
    pub fn with_site(dir: &Path, address: String, site: &str) -> Option<Self> {
        let here = dir.display();
        let temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
            .map(|kind| format!("{kind}_temp_path {here}/{kind};"))
            .concat();
        let main = format!("daemon off; master_process off; pid {here}/pid; events {{}}");
        let config = dir.join("nginx.conf");
        fs::write(&config, format!("{main} http {{ access_log off; {temporary}\n{site} }}")).expect("a file");
        let spawn = |program: &str| {
            Command::new(program).args(["-e", "stderr", "-p"]).arg(dir).arg("-c").arg(&config).spawn()
        };
        let mut nginx = Self { child: spawn("nginx").or_else(|_| spawn("/usr/sbin/nginx")).ok()?, address };
        eventually("nginx listens", || {
            assert!(nginx.child.try_wait().expect("a status").is_none(), "nginx refused its configuration");
            TcpStream::connect(&nginx.address).is_ok()
        });
        Some(nginx)
    }
}

impl Drop for Nginx {
    fn drop(&mut self) {
        let _gone = self.child.kill();
        let _gone = self.child.wait();
    }
}
