//! A real ACME server: Debian's pebble, with a DNS server that resolves every name to 127.0.0.1.

use super::{eventually, free_address, smtp::pem};
use serde_json::json;
use std::{
    fs,
    net::TcpStream,
    path::PathBuf,
    process::{Child, Command, Stdio},
};

/// The external account binding that the server accepts: the key ID and the HMAC key.
pub const BINDING: (&str, &str) = ("customer", "c2VjcmV0LW9mLXRoZS10ZXN0LWFjY291bnQtYmluZGluZw");

/// Seconds for which its certificates are valid.
pub const LIFETIME: u64 = 3600;

/// Killed when dropped.
pub struct Pebble {
    children: Vec<Child>,
    dir: tempfile::TempDir,
    address: String,
}

fn port(address: &str) -> u16 {
    address.rsplit(':').next().and_then(|port| port.parse().ok()).expect("a port")
}

impl Pebble {
    /// Chooses the address, and does not start the server. `None` if pebble is not installed.
    pub fn prepare() -> Option<Self> {
        Command::new("pebble").arg("-h").output().ok()?;
        let dir = tempfile::tempdir().expect("a temporary directory");
        let made = rcgen::generate_simple_self_signed(vec!["127.0.0.1".to_owned()]).expect("a certificate");
        let pebble = Self { children: Vec::new(), dir, address: free_address() };
        fs::write(pebble.ca_file(), pem("CERTIFICATE", made.cert.der())).expect("a file");
        let key = pem("PRIVATE KEY", &made.signing_key.serialize_der());
        fs::write(pebble.dir.path().join("key.pem"), key).expect("a file");
        Some(pebble)
    }

    pub fn directory(&self) -> String {
        format!("https://{}/dir", self.address)
    }

    /// The certificate of the server's own port.
    pub fn ca_file(&self) -> PathBuf {
        self.dir.path().join("cert.pem")
    }

    /// The root of the certificates that it issues. It is new at every start.
    pub fn root_file(&self) -> PathBuf {
        self.dir.path().join("root.pem")
    }

    /// Starts without any account. It validates challenges at the addresses `http` and `tls`, instead of ports 80 and 443.
    pub fn start(&mut self, http: &str, tls: &str, requires_binding: bool) {
        let (dns, dns_management, management) = (free_address(), free_address(), free_address());
        let mut resolver = Command::new("pebble-challtestsrv");
        resolver.args(["-dns01", &dns, "-management", &dns_management, "-defaultIPv6", ""]);
        resolver.args(["-http01", "", "-https01", "", "-tlsalpn01", ""]);
        self.spawn(resolver, &dns_management);
        let config = json!({ "pebble": {
            "listenAddress": self.address, "managementListenAddress": management,
            "certificate": "cert.pem", "privateKey": "key.pem",
            "httpPort": port(http), "tlsPort": port(tls), "certificateValidityPeriod": LIFETIME,
            "externalAccountBindingRequired": requires_binding, "externalAccountMACKeys": { (BINDING.0): BINDING.1 },
        }});
        fs::write(self.dir.path().join("config.json"), config.to_string()).expect("a file");
        let mut server = Command::new("pebble");
        server.args(["-config", "config.json", "-dnsserver", &dns]);
        server.envs([
            ("PEBBLE_VA_NOSLEEP", "1"),
            ("PEBBLE_WFE_NONCEREJECT", "0"),
            ("PEBBLE_AUTHZREUSE", "0"),
        ]);
        self.spawn(server, &management);
        let mut curl = Command::new("curl");
        curl.args(["-fsS", "--noproxy", "*", "--cacert"]).arg(self.ca_file()).arg("-o").arg(self.root_file());
        assert!(curl.arg(format!("https://{management}/roots/0")).status().expect("curl runs").success());
    }

    fn spawn(&mut self, mut command: Command, address: &str) {
        command.current_dir(self.dir.path()).stdout(Stdio::null());
        self.children.push(command.spawn().expect("it starts"));
        let child = self.children.last_mut().expect("it was just added");
        eventually("pebble listens", || {
            assert!(child.try_wait().expect("a status").is_none(), "{command:?} has exited");
            TcpStream::connect(address).is_ok()
        });
    }

    pub fn stop(&mut self) {
        for mut child in self.children.drain(..) {
            let _gone = child.kill();
            let _gone = child.wait();
        }
    }
}

impl Drop for Pebble {
    fn drop(&mut self) {
        self.stop();
    }
}
