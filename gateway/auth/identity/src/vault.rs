//! A client for the transit engine of Vault and OpenBao.
//!
//! A key's ID is the associated data of its ciphertext, so a wrapped version opens only under the key that it belongs to.

use crate::keyring::{KeyService, KeyringError};
use base64::{Engine, engine::general_purpose::STANDARD};
use holdfast_gateway_common::outbound;
use reqwest::{Client, StatusCode, Url};
use serde_json::{Value, json};
use std::{
    fmt,
    net::IpAddr,
    path::PathBuf,
    time::{Duration, Instant},
};
use tokio::sync::Mutex;

/// How long one request may take. A client's request can wait for it.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The shortest pause before a refusal leads to another login, so that many refused keys share one login.
const LOGIN_PAUSE: Duration = Duration::from_secs(5);

/// The pause before a refused secret ID is sent again. Vault locks a role after five failures with less than 15 minutes
/// between them, and all hosts share the role. A replaced secret ID is tried at once.
const REFUSED_SECRET_PAUSE: Duration = Duration::from_secs(20 * 60);

/// The longest time between two logins or renewals. A replaced credential file is read at the next one.
const RENEWAL_PAUSE_MAX: Duration = Duration::from_secs(3600);

/// Vault's answers have about a kilobyte.
const ANSWER_BYTES_MAX: usize = 64 << 10;

/// Characters of Vault's error text that are passed on.
const CAUSE_CHARS_MAX: usize = 200;

/// A secret from the host's configuration.
#[derive(Clone)]
pub enum Secret {
    Value(String),
    /// Read again for each login, because an agent may replace it.
    File(PathBuf),
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret")
    }
}

impl Secret {
    async fn read(&self) -> Result<String, KeyringError> {
        match self {
            Self::Value(value) => Ok(value.clone()),
            Self::File(path) => match tokio::fs::read_to_string(path).await {
                Ok(text) => Ok(text.trim_start_matches('\u{feff}').trim().to_owned()),
                Err(error) => {
                    Err(KeyringError::Unavailable(format!("cannot read the host's credential file: {error}")))
                }
            },
        }
    }
}

/// How a host gets its token. `mount` is the path of the auth method.
#[derive(Debug, Clone)]
pub enum Login {
    Token(Secret),
    AppRole { mount: String, role_id: String, secret_id: Secret },
    Kubernetes { mount: String, role: String, token: Secret },
}

/// A host's settings for Vault. They are never stored in the metadata.
#[derive(Debug, Clone)]
pub struct VaultConfig {
    /// From [`parse_address`].
    pub address: String,
    pub namespace: Option<String>,
    /// PEM certificates to trust instead of the host's CAs.
    pub ca: Option<String>,
    /// The path of the transit engine.
    pub mount: String,
    /// The name of the transit key.
    pub key: String,
    pub login: Login,
}

/// Checks Vault's address, and returns it without a trailing slash.
///
/// # Errors
/// If it is not a plain HTTP or HTTPS URL. The error does not repeat the text, which may hold a password.
pub fn parse_address(text: &str) -> Result<String, String> {
    let url = Url::parse(text).ok().filter(|url| {
        matches!(url.scheme(), "http" | "https")
            && url.username().is_empty()
            && url.password().is_none()
            && url.query().is_none()
            && url.fragment().is_none()
    });
    let url = url.ok_or("the address must have the form https://HOST:PORT, without a user or a query")?;
    Ok(url.as_str().trim_end_matches('/').to_owned())
}

/// Whether requests to `address` would cross the network without TLS.
pub fn is_unprotected(address: &str) -> bool {
    let is_loopback = |host: &str| {
        host == "localhost"
            || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
    };
    Url::parse(address).is_ok_and(|url| url.scheme() == "http" && !url.host_str().is_some_and(is_loopback))
}

/// Checks a mount, a namespace or a key's name, and returns it without the slashes around it.
///
/// # Errors
/// If it would not stay the same inside a URL.
pub fn parse_path(text: &str) -> Result<String, String> {
    let path = text.trim_matches('/');
    let is_name = |part: &str| {
        !matches!(part, "" | "." | "..")
            && part.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte))
    };
    match path.split('/').all(is_name) {
        true => Ok(path.to_owned()),
        false => Err(format!("{text:?} is not a path in Vault: use letters, digits and the characters ._-/")),
    }
}

struct Session {
    /// The token, or why the login was refused.
    token: Result<String, String>,
    began: Instant,
    renew_after: Duration,
}

/// One host's connection to Vault.
pub struct Vault {
    config: VaultConfig,
    client: Client,
    session: Mutex<Option<Session>>,
    /// The hash of the last secret ID that was refused, with the time and the cause.
    refused: Mutex<Option<(blake3::Hash, Instant, String)>>,
}

impl Vault {
    /// Sends no request yet.
    ///
    /// # Errors
    /// If the CA certificates cannot be used.
    pub fn new(config: VaultConfig) -> Result<Self, String> {
        let client = match &config.ca {
            Some(ca) => outbound::client_with_only_ca(TIMEOUT, ca)?,
            None => outbound::client(TIMEOUT).map_err(outbound::explain)?,
        };
        Ok(Self { config, client, session: Mutex::new(None), refused: Mutex::new(None) })
    }

    async fn post(&self, path: &str, token: Option<&str>, body: &Value) -> Result<Value, KeyringError> {
        let unreachable = |error: reqwest::Error| KeyringError::Unavailable(outbound::explain(error));
        let mut request = self.client.post(format!("{}/v1/{path}", self.config.address));
        request = request.header("content-type", "application/json").header("x-vault-request", "true");
        for (name, value) in
            [("x-vault-token", token), ("x-vault-namespace", self.config.namespace.as_deref())]
        {
            if let Some(value) = value {
                request = request.header(name, value);
            }
        }
        let mut response = request.body(body.to_string()).send().await.map_err(unreachable)?;
        let mut bytes = Vec::new();
        while let Some(chunk) = response.chunk().await.map_err(unreachable)? {
            if bytes.len() + chunk.len() > ANSWER_BYTES_MAX {
                return Err(unexpected_answer());
            }
            bytes.extend_from_slice(&chunk);
        }
        read_answer(response.status(), &bytes)
    }

    /// Returns a token, and the time after which it is renewed or replaced.
    async fn log_in(&self) -> Result<(String, Duration), KeyringError> {
        let (mount, body) = match &self.config.login {
            Login::Token(token) => {
                let token = token.read().await?;
                return match self.post("auth/token/renew-self", Some(&token), &json!({})).await {
                    Ok(answer) => Ok((token, half_of_lease(&answer))),
                    // A token that cannot be renewed may still be valid.
                    Err(KeyringError::Refused(_)) => Ok((token, RENEWAL_PAUSE_MAX)),
                    Err(error) => Err(error),
                };
            }
            Login::AppRole { mount, role_id, secret_id } => {
                let secret_id = secret_id.read().await?;
                (mount, json!({ "role_id": role_id, "secret_id": secret_id }))
            }
            Login::Kubernetes { mount, role, token } => {
                let jwt = token.read().await?;
                (mount, json!({ "role": role, "jwt": jwt }))
            }
        };
        let (mut refused, hash) = (self.refused.lock().await, blake3::hash(body.to_string().as_bytes()));
        if let Some((_, _, cause)) =
            refused.as_ref().filter(|(known, at, _)| *known == hash && at.elapsed() < REFUSED_SECRET_PAUSE)
        {
            return Err(KeyringError::Refused(cause.clone()));
        }
        let answer = self.post(&format!("auth/{mount}/login"), None, &body).await;
        if let (Err(KeyringError::Refused(cause)), Login::AppRole { .. }) = (&answer, &self.config.login) {
            *refused = Some((hash, Instant::now(), cause.clone()));
        }
        let answer = answer?;
        let token = answer["auth"]["client_token"].as_str().ok_or_else(unexpected_answer)?;
        Ok((token.to_owned(), half_of_lease(&answer)))
    }

    /// The current token. `after_refusal` asks for a new login, unless there just was one.
    async fn token(&self, after_refusal: bool) -> Result<String, KeyringError> {
        let mut session = self.session.lock().await;
        if let Some(Session { token, began, renew_after }) = &*session
            && began.elapsed() < *renew_after
            && !(after_refusal && began.elapsed() >= LOGIN_PAUSE)
        {
            return token.clone().map_err(KeyringError::Refused);
        }
        // The previous token has half of its lease left, so it bridges a failure of the auth method.
        let previous = session.as_ref().and_then(|old| old.token.clone().ok()).filter(|_| !after_refusal);
        let (token, renew_after) = match self.log_in().await {
            Ok((token, renew_after)) => (Ok(token), renew_after),
            Err(KeyringError::Refused(cause)) => {
                (previous.ok_or_else(|| format!("the login failed: {cause}")), LOGIN_PAUSE)
            }
            Err(error) => return Err(error),
        };
        *session = Some(Session { token: token.clone(), began: Instant::now(), renew_after });
        token.map_err(KeyringError::Refused)
    }

    /// Runs `operation` on the transit key, and returns one field of the result.
    async fn transit(&self, operation: &str, body: Value, field: &str) -> Result<String, KeyringError> {
        let path = format!("{}/{operation}/{}", self.config.mount, self.config.key);
        let token = self.token(false).await?;
        let mut answer = self.post(&path, Some(&token), &body).await;
        if matches!(answer, Err(KeyringError::Refused(_))) {
            // The token may have ended early.
            let fresh = self.token(true).await?;
            if fresh != token {
                answer = self.post(&path, Some(&fresh), &body).await;
            }
        }
        let answer = answer?;
        answer["data"][field].as_str().map(str::to_owned).ok_or_else(unexpected_answer)
    }
}

#[async_trait::async_trait]
impl KeyService for Vault {
    async fn wrap(&self, key: &str, material: &[u8; 32]) -> Result<Vec<u8>, KeyringError> {
        let body = json!({ "plaintext": STANDARD.encode(material), "associated_data": STANDARD.encode(key) });
        Ok(self.transit("encrypt", body, "ciphertext").await?.into_bytes())
    }

    async fn unwrap(&self, key: &str, wrapped: &[u8]) -> Result<[u8; 32], KeyringError> {
        let ciphertext = String::from_utf8_lossy(wrapped);
        let body = json!({ "ciphertext": ciphertext, "associated_data": STANDARD.encode(key) });
        let plaintext = self.transit("decrypt", body, "plaintext").await?;
        let material = STANDARD.decode(plaintext).map_err(|_| unexpected_answer())?;
        material.try_into().map_err(|_| unexpected_answer())
    }

    async fn keep_alive(&self) -> Result<(), KeyringError> {
        self.token(false).await.map(drop)
    }
}

fn unexpected_answer() -> KeyringError {
    KeyringError::Unavailable("the answer is not one of Vault's: check `vault_address`".to_owned())
}

fn half_of_lease(answer: &Value) -> Duration {
    let seconds = answer["auth"]["lease_duration"].as_u64().filter(|seconds| *seconds > 0);
    seconds.map_or(RENEWAL_PAUSE_MAX, |seconds| (Duration::from_secs(seconds) / 2).min(RENEWAL_PAUSE_MAX))
}

/// Only Vault's own verdict is a refusal. A sealed or overloaded Vault, and any answer of a proxy, is an outage.
fn read_answer(status: StatusCode, body: &[u8]) -> Result<Value, KeyringError> {
    let answer: Value = serde_json::from_slice(body).unwrap_or_default();
    if status.is_success() {
        return if answer.is_object() { Ok(answer) } else { Err(unexpected_answer()) };
    }
    let Some(errors) = answer["errors"].as_array() else {
        return Err(KeyringError::Unavailable(format!("HTTP status {status}")));
    };
    let words: Vec<&str> = errors.iter().filter_map(Value::as_str).flat_map(str::split_whitespace).collect();
    let text: String = words.join(" ").chars().filter(|c| !c.is_control()).take(CAUSE_CHARS_MAX).collect();
    let cause = format!("{text} (HTTP status {})", status.as_u16());
    Err(match status.as_u16() {
        400 | 403 | 404 => KeyringError::Refused(cause),
        _ => KeyringError::Unavailable(cause),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_refused_secret_id_is_not_sent_again() {
        use std::io::{BufRead, BufReader, Write};
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let address = format!("http://{}", listener.local_addr().unwrap());
        // It answers once, so a second request finds nobody.
        let server = std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            BufReader::new(&stream).read_until(b'}', &mut Vec::new()).unwrap();
            stream
                .write_all(b"HTTP/1.1 400 Bad Request\r\nconnection: close\r\n\r\n{\"errors\":[\"invalid\"]}")
                .unwrap();
        });
        let login = |secret: &str| Login::AppRole {
            mount: "approle".into(),
            role_id: "role".into(),
            secret_id: Secret::Value(secret.into()),
        };
        let config = VaultConfig {
            address,
            namespace: None,
            ca: None,
            mount: "transit".into(),
            key: "key".into(),
            login: login("old"),
        };
        let mut vault = Vault::new(config).unwrap();
        assert!(matches!(vault.log_in().await, Err(KeyringError::Refused(_))));
        server.join().unwrap();
        assert!(matches!(vault.log_in().await, Err(KeyringError::Refused(_))));
        vault.config.login = login("new");
        assert!(matches!(vault.log_in().await, Err(KeyringError::Unavailable(_))));
    }

    #[test]
    fn only_vaults_own_verdict_is_a_refusal() {
        let denied = r#"{"errors":["1 error occurred:\n\t* permission denied\n\n"]}"#;
        for (status, body, is_refusal, expected) in [
            (403, denied, true, "1 error occurred: * permission denied"),
            (400, r#"{"errors":["encryption key not found"]}"#, true, "encryption key not found"),
            (404, r#"{"errors":["no handler for route"]}"#, true, "no handler"),
            (503, r#"{"errors":["Vault is sealed"]}"#, false, "Vault is sealed"),
            (429, r#"{"errors":["rate limit quota exceeded"]}"#, false, "rate limit"),
            (404, "<html>no backend</html>", false, "404"),
            (307, "", false, "307"),
            (200, "<html>sign in</html>", false, "vault_address"),
        ] {
            let status = StatusCode::from_u16(status).expect("a status");
            let error = read_answer(status, body.as_bytes()).expect_err("a failure");
            assert_eq!(matches!(error, KeyringError::Refused(_)), is_refusal, "{error}");
            assert!(error.to_string().contains(expected), "{error}");
        }
    }

    #[test]
    fn a_token_is_renewed_after_half_of_its_lease() {
        let pause = |seconds: u64| half_of_lease(&json!({ "auth": { "lease_duration": seconds } }));
        assert_eq!(
            [60, 0, u64::MAX].map(pause),
            [Duration::from_secs(30), RENEWAL_PAUSE_MAX, RENEWAL_PAUSE_MAX]
        );
    }
}
