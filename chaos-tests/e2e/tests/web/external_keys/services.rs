//! The key services of the tests: a real Vault, and a mock with a Kubernetes login.

use holdfast_e2e::{can, client, eventually, free_address, suites::clients};
use serde_json::{Value, json};
use std::{
    collections::BTreeMap,
    io::{BufRead, BufReader, Read, Write},
    net::{TcpListener, TcpStream},
    process::{Child, Command, Stdio},
    sync::{Arc, Mutex, MutexGuard},
};

const ROOT_TOKEN: &str = "root-of-the-test";

/// A Vault in development mode. It is killed when dropped.
pub struct Vault {
    child: Child,
    pub address: String,
}

impl Vault {
    /// `None` if Vault is not installed.
    pub fn start() -> Option<Self> {
        let program = clients().join("vault/bin/vault");
        if !can("Vault", || program.exists()) {
            return None;
        }
        let address = free_address();
        let mut command = Command::new(program);
        command.args(["server", "-dev", "-dev-no-store-token"]);
        command.arg(format!("-dev-root-token-id={ROOT_TOKEN}")).arg(format!("-dev-listen-address={address}"));
        let child = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("Vault starts");
        let vault = Self { child, address };
        eventually("Vault is ready", || {
            vault.try_post("sys/mounts/transit", &json!({ "type": "transit" })).is_some()
        });
        Some(vault)
    }

    fn try_post(&self, path: &str, body: &Value) -> Option<Value> {
        let body = body.to_string();
        let head = format!(
            "POST /v1/{path} HTTP/1.1\r\nhost: vault\r\nx-vault-token: {ROOT_TOKEN}\r\nconnection: close\r\n\
             content-length: {}\r\n\r\n",
            body.len()
        );
        let response = client::exchange(&self.address, head.as_bytes(), body.as_bytes(), false).ok()?;
        (response.status < 300).then(|| serde_json::from_slice(&response.body).unwrap_or_default())
    }

    /// A request of Vault's administrator, which must succeed.
    pub fn post(&self, path: &str, body: Value) -> Value {
        self.try_post(path, &body).unwrap_or_else(|| panic!("Vault refused {path}"))
    }
}

impl Drop for Vault {
    fn drop(&mut self) {
        let _gone = self.child.kill();
        let _gone = self.child.wait();
    }
}

#[derive(Default)]
pub struct MockState {
    pub is_sealed: bool,
    pub denies: bool,
    /// The service account token that the login accepts.
    pub jwt: String,
    /// Only the token of the last login is valid.
    pub logins: u32,
    /// The requests to encrypt. A ciphertext is an index into them.
    encrypted: Vec<Value>,
}

impl MockState {
    fn answer(&mut self, path: &str, headers: &BTreeMap<String, String>, body: Value) -> (u16, Value) {
        let error = |status: u16, text: &str| (status, json!({ "errors": [text] }));
        let header = |name: &str| headers.get(name).cloned().unwrap_or_default();
        if self.is_sealed {
            return error(503, "Vault is sealed");
        }
        if header("x-vault-namespace") != "team" {
            return error(404, "namespace not found");
        }
        if path == "/v1/auth/kubernetes/login" && body == json!({ "role": "storage", "jwt": self.jwt }) {
            self.logins += 1;
            let token = format!("mock-token-{}", self.logins);
            return (200, json!({ "auth": { "client_token": token, "lease_duration": 2 } }));
        }
        if self.denies || header("x-vault-token") != format!("mock-token-{}", self.logins) {
            return error(403, "permission denied");
        }
        match path {
            "/v1/keys/encrypt/holdfast" => {
                self.encrypted.push(body);
                (200, json!({ "data": { "ciphertext": (self.encrypted.len() - 1).to_string() } }))
            }
            "/v1/keys/decrypt/holdfast" => {
                let index = body["ciphertext"].as_str().and_then(|text| text.parse::<usize>().ok());
                match index.and_then(|index| self.encrypted.get(index)) {
                    Some(sent) if sent["associated_data"] == body["associated_data"] => {
                        (200, json!({ "data": { "plaintext": sent["plaintext"] } }))
                    }
                    Some(_) | None => error(400, "cipher: message authentication failed"),
                }
            }
            _ => error(404, "no handler for route"),
        }
    }
}

/// A transit engine at `keys` in the namespace `team`.
pub struct Mock {
    pub address: String,
    state: Arc<Mutex<MockState>>,
}

impl Mock {
    pub fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let address = listener.local_addr().expect("an address").to_string();
        let state = Arc::<Mutex<MockState>>::default();
        let shared = state.clone();
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let _client_may_be_killed = serve(&stream, &shared);
            }
        });
        Self { address, state }
    }

    pub fn state(&self) -> MutexGuard<'_, MockState> {
        self.state.lock().expect("a lock")
    }
}

fn serve(mut stream: &TcpStream, state: &Mutex<MockState>) -> Option<()> {
    let mut reader = BufReader::new(stream);
    let head: Vec<String> =
        (&mut reader).lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
    let fields = head.iter().filter_map(|line| line.split_once(": "));
    let headers: BTreeMap<String, String> =
        fields.map(|(name, value)| (name.to_lowercase(), value.to_owned())).collect();
    let mut body = vec![0; headers.get("content-length")?.parse::<usize>().ok()?];
    reader.read_exact(&mut body).ok()?;
    let (path, body) = (head.first()?.split(' ').nth(1)?, serde_json::from_slice::<Value>(&body).ok()?);
    let (status, answer) = state.lock().expect("a lock").answer(path, &headers, body);
    let answer = answer.to_string();
    write!(
        stream,
        "HTTP/1.1 {status} Mock\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{answer}",
        answer.len()
    )
    .ok()
}
