//! A real SMTP server: Debian's aiosmtpd, which requires STARTTLS and delivers to a Maildir.

use super::{eventually, files, free_address, succeeds};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::{Value, json};
use std::{
    fs,
    net::TcpStream,
    path::PathBuf,
    process::{Child, Command},
};

const PYTHON: &str = "/usr/bin/python3";

/// Accepts every recipient, except addresses that begin with `unknown`. XOAUTH2 takes the token `granted` for the user `files`.
const HANDLER: &str = "
from aiosmtpd.handlers import Mailbox
from aiosmtpd.smtp import AuthResult
import base64
class Handler(Mailbox):
    async def auth_XOAUTH2(self, server, args):
        is_right = base64.b64decode(args[-1]) == b'user=files\\x01auth=Bearer granted\\x01\\x01'
        return AuthResult(success=is_right, handled=False)
    async def handle_RCPT(self, server, session, envelope, address, options):
        if address.startswith('unknown'):
            return '550 no such mailbox'
        envelope.rcpt_tos.append(address)
        return '250 OK'
";

/// Decodes one message with Python's parser.
const DECODER: &str = "
import email, email.policy, json, sys
m = email.message_from_binary_file(open(sys.argv[1], 'rb'), policy=email.policy.default)
body = lambda kind: m.get_body((kind,)).get_content()
print(json.dumps([m['X-RcptTo'], m['Subject'], body('plain'), body('html'), ' '.join(m.keys())]))
";

/// A decoded message.
#[derive(Debug, Clone)]
pub struct Mail {
    /// The envelope's recipients.
    pub to: String,
    pub subject: String,
    pub text: String,
    pub html: String,
    /// The names of the headers, in lower case.
    pub headers: Vec<String>,
}

/// Killed when dropped.
pub struct Smtp {
    child: Option<Child>,
    dir: tempfile::TempDir,
    pub port: u16,
    /// The server's self-signed certificate for 127.0.0.1.
    pub ca_pem: String,
}

pub(crate) fn pem(label: &str, der: &[u8]) -> String {
    let lines: Vec<String> = der.chunks(48).map(|line| BASE64_STANDARD.encode(line)).collect();
    format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", lines.join("\n"))
}

impl Smtp {
    /// `None` if aiosmtpd is not installed.
    pub fn start() -> Option<Self> {
        if !succeeds(PYTHON, &["-c", "import aiosmtpd"]) {
            return None;
        }
        let dir = tempfile::tempdir().expect("a temporary directory");
        let key = rcgen::KeyPair::generate().expect("a key");
        let mut params = rcgen::CertificateParams::new(vec!["127.0.0.1".to_owned()]).expect("a name");
        // As `openssl req -x509` makes it.
        params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
        let ca_pem = pem("CERTIFICATE", params.self_signed(&key).expect("a certificate").der());
        let key_pem = pem("PRIVATE KEY", &key.serialize_der());
        for (name, text) in
            [("cert.pem", ca_pem.as_str()), ("key.pem", key_pem.as_str()), ("handler.py", HANDLER)]
        {
            fs::write(dir.path().join(name), text).expect("a file");
        }
        let port = free_address().rsplit(':').next().and_then(|port| port.parse().ok()).expect("a port");
        let mut smtp = Self { child: None, dir, port, ca_pem };
        smtp.resume();
        Some(smtp)
    }

    /// Starts the server again after [`Self::stop`], with the same port and Maildir.
    pub fn resume(&mut self) {
        let address = format!("127.0.0.1:{}", self.port);
        let mut command = Command::new(PYTHON);
        command.args([
            "-m",
            "aiosmtpd",
            "-n",
            "-l",
            &address,
            "--tlscert",
            "cert.pem",
            "--tlskey",
            "key.pem",
        ]);
        command.args(["-c", "handler.Handler", "mail"]).current_dir(self.dir.path());
        let child = self.child.insert(command.spawn().expect("aiosmtpd starts"));
        eventually("aiosmtpd listens", || {
            assert!(child.try_wait().expect("a status").is_none(), "aiosmtpd has exited");
            TcpStream::connect(&address).is_ok()
        });
    }

    pub fn stop(&mut self) {
        if let Some(mut child) = self.child.take() {
            let _gone = child.kill();
            let _gone = child.wait();
        }
    }

    /// The body of the admin API's `PUT /v1/mail` for this server. Notifications are bundled for one second.
    pub fn settings(&self, web_url: &str) -> Value {
        json!({
            "host": "127.0.0.1", "port": self.port, "security": "starttls", "ca_pem": self.ca_pem,
            "from": "Holdfast <files@example.org>", "web_url": web_url, "bundle_seconds": 1,
        })
    }

    fn unread(&self) -> Vec<PathBuf> {
        let mut paths = files(&self.dir.path().join("mail/new"));
        paths.sort_by_key(|path| fs::metadata(path).and_then(|metadata| metadata.modified()).ok());
        paths
    }

    /// The number of messages that have arrived and were not taken.
    pub fn waiting(&self) -> usize {
        self.unread().len()
    }

    /// Waits for the oldest message to the address `to`, and removes it.
    pub fn take(&self, to: &str) -> Mail {
        let header = format!("X-RcptTo: {to}");
        let is_for = |path: &PathBuf| {
            fs::read_to_string(path).is_ok_and(|text| text.lines().any(|line| line == header))
        };
        let mut found = None;
        eventually(&format!("a mail to {to} arrives"), || {
            found = self.unread().into_iter().find(is_for);
            found.is_some()
        });
        let path = found.expect("a message");
        let output = Command::new(PYTHON).args(["-c", DECODER]).arg(&path).output().expect("Python runs");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        fs::remove_file(path).expect("the message is removed");
        let [to, subject, text, html, headers]: [String; 5] =
            serde_json::from_slice(&output.stdout).expect("JSON");
        Mail { to, subject, text, html, headers: headers.split(' ').map(str::to_lowercase).collect() }
    }
}

impl Drop for Smtp {
    fn drop(&mut self) {
        self.stop();
    }
}
