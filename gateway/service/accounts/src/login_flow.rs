//! Signs an app in through the browser: the app starts a flow, a person approves it, and the app's poll gets an app password.
//!
//! Starting and polling need no credentials, so neither stores anything before an approval. The poll token is random. The
//! browser token is the encrypted [`LoginFlow`], which has only a hash of the poll token. An approval is an expiring record
//! that names the session, and the poll creates the app password with that session's authority.

use crate::{Accounts, Caller, Via, fail};
use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use holdfast_boxed::boxed;
use holdfast_gateway_bucket::{ErrorKind, GatewayError, Result};
use holdfast_gateway_common::{Peer, clock::unix_ms, seal::Seal};
use holdfast_gateway_identity::{
    change::random_text,
    keyring::SESSION_KEY,
    logins::{self, LoginKind},
};
use holdfast_meta_raft_server::audit_log::Action;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::{net::IpAddr, time::Duration};

/// The time from a flow's start in which it must be approved and polled.
const LIFETIME: Duration = Duration::from_secs(20 * 60);

/// Poll tokens have 256 bits. Apps put them into forms and queries without escaping.
const POLL_TOKEN_LETTERS: &[u8] = b"0123456789abcdef";
const POLL_TOKEN_LENGTH: usize = 64;

/// Begins the plaintext of a browser token, so that it cannot pass for anything else that the session key encrypts.
const TOKEN_PREFIX: &str = "login flow ";

/// Approvals that one user can give at once, and then one for each pause. This bounds the user's records.
const APPROVAL_BURST: u32 = 20;
const APPROVAL_PAUSE: Duration = Duration::from_secs(60);

/// Replaces an approval that a poll has used, so that the flow cannot be approved again.
const USED: &[u8] = b"used";

/// What an app gets when it starts a flow.
pub struct LoginFlowTokens {
    /// Stays in the app.
    pub poll: String,
    /// Goes into the URL that the app opens in the browser.
    pub browser: String,
}

/// An app's request to sign in.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoginFlow {
    /// The hash of the poll token.
    id: String,
    /// As the app calls itself. It is not verified.
    pub app: String,
    /// The address from which the flow was started.
    pub address: IpAddr,
    pub started_ms: u64,
}

/// The result of an approved flow.
pub struct AppLogin {
    pub user: String,
    pub password: String,
}

#[derive(Serialize, Deserialize)]
struct Approval {
    flow: LoginFlow,
    user: String,
    session: Option<String>,
}

impl LoginFlow {
    fn is_valid(&self, now_ms: u64) -> bool {
        now_ms < self.started_ms.saturating_add(LIFETIME.as_millis() as u64)
    }

    fn encrypt(&self, key: &Seal) -> String {
        BASE64_URL_SAFE_NO_PAD.encode(key.seal(format!("{TOKEN_PREFIX}{}", json!(self)).as_bytes()))
    }

    /// `None` if the text was changed, or the flow has expired.
    fn decrypt(text: &str, key: &Seal, now_ms: u64) -> Option<Self> {
        let plain = key.open(BASE64_URL_SAFE_NO_PAD.decode(text).ok()?.into()).ok()?;
        let flow: Self = serde_json::from_slice(plain.strip_prefix(TOKEN_PREFIX.as_bytes())?).ok()?;
        flow.is_valid(now_ms).then_some(flow)
    }
}

impl Approval {
    /// `None` if the approval was used, or its flow has expired.
    fn parse(record: &[u8], now_ms: u64) -> Option<Self> {
        serde_json::from_slice::<Self>(record).ok().filter(|approval| approval.flow.is_valid(now_ms))
    }
}

impl Accounts {
    /// Starts a flow for the app that has sent this `User-Agent` header.
    ///
    /// # Errors
    /// If the cluster has no session key yet, and the metadata service does not answer.
    pub async fn start_login_flow(&self, user_agent: &str, peer: Peer) -> Result<LoginFlowTokens> {
        let (version, key) = self.gateway().identities.keyring.newest(SESSION_KEY).await?;
        let poll = random_text(POLL_TOKEN_LETTERS, POLL_TOKEN_LENGTH);
        let flow = LoginFlow {
            id: id_of(&poll),
            app: app_name(user_agent),
            address: peer.address.ip().to_canonical(),
            started_ms: unix_ms(),
        };
        Ok(LoginFlowTokens { poll, browser: format!("{version}-{}", flow.encrypt(&key)) })
    }

    /// The flow of a browser token, while it can be approved.
    ///
    /// # Errors
    /// `Denied` unless the caller has a browser session. `NotFound` if the token is invalid, expired or used.
    pub async fn describe_login_flow(&self, caller: &Caller, browser_token: &str) -> Result<LoginFlow> {
        self.account(caller).await?;
        let flow = self.flow_of(browser_token).await?;
        match self.gateway().get_expiring(&key_of(&flow.id)).await? {
            Some(_) => Err(invalid_link()),
            None => Ok(flow),
        }
    }

    /// Lets the app's next poll create an app password for the caller.
    ///
    /// # Errors
    /// As [`describe_login_flow`](Self::describe_login_flow). `Invalid` if the caller has too many app passwords or
    /// approvals.
    #[boxed]
    pub async fn approve_login_flow(&self, caller: &Caller, browser_token: &str) -> Result<()> {
        let flow = self.describe_login_flow(caller, browser_token).await?;
        // The poll checks this too, but apps do not show why a poll has failed.
        let identities = self.gateway().identities.directory.now();
        let existing =
            identities.logins_of(&caller.user).filter(|it| it.kind == LoginKind::AppPassword).count();
        logins::check_app_password_count(existing)?;
        let counter = format!("login/approvals/{}", caller.user);
        if self.count_attempt(&counter, APPROVAL_BURST, APPROVAL_PAUSE).await?.is_some() {
            return fail(ErrorKind::Invalid, "you have approved too many apps: try again in a minute");
        }
        let action = Action::of_user(&caller.user, caller.peer.address, "app_password.approve")
            .with("name", &flow.app)
            .with("app_address", flow.address)
            .with("device", caller.device.as_deref().unwrap_or_default());
        let key = key_of(&flow.id);
        let approval = Approval { flow, user: caller.user.clone(), session: caller.device.clone() };
        let record = json!(approval).to_string().into_bytes();
        let store = async {
            let stored = self.gateway().swap_expiring(&key, None, Some(record), LIFETIME).await;
            stored.and_then(|is_first| is_first.then_some(()).ok_or_else(invalid_link))
        };
        self.gateway().meta().audited(action, store, ToString::to_string).await?
    }

    /// Creates the app password of an approved flow, once. `None` before the approval, after that one time, and if the
    /// approving session has ended.
    ///
    /// # Errors
    /// If the metadata service does not answer, or the user has too many app passwords.
    #[boxed]
    pub async fn poll_login_flow(&self, poll_token: &str, peer: Peer) -> Result<Option<AppLogin>> {
        let (gateway, key) = (self.gateway(), key_of(&id_of(poll_token)));
        let Some(record) = gateway.get_expiring(&key).await? else { return Ok(None) };
        let Some(Approval { flow, user, session }) = Approval::parse(&record, unix_ms()) else {
            return Ok(None);
        };
        if !gateway.swap_expiring(&key, Some(record.clone()), Some(USED.to_vec()), LIFETIME).await? {
            return Ok(None);
        }
        let caller = Caller { user, device: session, peer, via: Via::Web };
        match self.create_app_password(&caller, &flow.app).await {
            Ok((_, password)) => Ok(Some(AppLogin { user: caller.user, password })),
            Err(error) if matches!(error.kind(), ErrorKind::Unauthenticated | ErrorKind::Denied) => Ok(None),
            Err(error) => {
                if error.kind() == ErrorKind::Busy {
                    // No password was handed out, so the next poll may try again.
                    gateway.swap_expiring(&key, Some(USED.to_vec()), Some(record), LIFETIME).await?;
                }
                Err(error)
            }
        }
    }

    /// Revokes the app password with which the caller has authenticated.
    ///
    /// # Errors
    /// `Denied` if the caller has another kind of credential.
    pub async fn revoke_own_app_password(&self, caller: &Caller) -> Result<()> {
        self.identify(caller).await?;
        let identities = self.gateway().identities.directory.now();
        let login = caller.device.as_ref().and_then(|id| identities.login(id));
        let Some(login) = login.filter(|login| login.kind == LoginKind::AppPassword) else {
            return fail(ErrorKind::Denied, "this request was not made with an app password");
        };
        let revoke = logins::revoke(self.gateway().meta(), &caller.user, &login.id);
        self.audited(caller, "app_password.revoke", &[("name", login.name.as_str())], revoke).await
    }

    async fn flow_of(&self, browser_token: &str) -> Result<LoginFlow> {
        let (version, encrypted) = browser_token.split_once('-').ok_or_else(invalid_link)?;
        let version: u32 = version.parse().map_err(|_| invalid_link())?;
        let key = self.gateway().identities.keyring.version(SESSION_KEY, version).await.map_err(|error| {
            let error = GatewayError::from(error);
            if error.kind() == ErrorKind::Busy { error } else { invalid_link() }
        })?;
        LoginFlow::decrypt(encrypted, &key, unix_ms()).ok_or_else(invalid_link)
    }
}

fn invalid_link() -> GatewayError {
    let message =
        "this link is not valid, has expired or was used already: start the sign-in again in the app";
    GatewayError::new(ErrorKind::NotFound, message)
}

fn id_of(poll_token: &str) -> String {
    blake3::hash(poll_token.as_bytes()).to_hex().to_string()
}

fn key_of(id: &str) -> String {
    format!("login/flow/{id}")
}

/// A valid name for an app password, from a `User-Agent` header.
fn app_name(user_agent: &str) -> String {
    // Phone apps begin with `Mozilla/5.0 (SYSTEM)`, which tells a person nothing.
    let product = user_agent.strip_prefix("Mozilla/").and_then(|rest| rest.split_once(')'));
    let words = product
        .map_or(user_agent, |(_, product)| product)
        .split(|letter: char| !letter.is_alphanumeric() && !letter.is_ascii_graphic());
    let name = words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ");
    match name[..name.floor_char_boundary(logins::NAME_MAX)].trim_end() {
        "" => "App".to_owned(),
        name => name.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_gateway_common::seal::Purpose;

    const START_MS: u64 = 1_000_000;
    const END_MS: u64 = START_MS + 20 * 60 * 1000;

    fn flow() -> LoginFlow {
        let address = IpAddr::from([192, 0, 2, 1]);
        LoginFlow { id: id_of("poll"), app: "Phone".to_owned(), address, started_ms: START_MS }
    }

    #[test]
    fn a_browser_token_lasts_twenty_minutes_and_cannot_be_forged() {
        let [key, other_key] = [1, 2].map(|byte| Seal::new(Purpose::Kept, &[byte; 32]));
        let token = flow().encrypt(&key);
        assert_eq!(LoginFlow::decrypt(&token, &key, END_MS - 1), Some(flow()));
        assert_eq!(LoginFlow::decrypt(&token, &key, END_MS), None);
        assert_eq!(LoginFlow::decrypt(&token, &other_key, START_MS), None);
        for length in 0..token.len() {
            assert_eq!(LoginFlow::decrypt(&token[..length], &key, START_MS), None);
        }
        let unprefixed = BASE64_URL_SAFE_NO_PAD.encode(key.seal(json!(flow()).to_string().as_bytes()));
        assert_eq!(LoginFlow::decrypt(&unprefixed, &key, START_MS), None);
    }

    #[test]
    fn an_approval_ends_with_its_flow() {
        let record = json!(Approval { flow: flow(), user: "ann".to_owned(), session: None }).to_string();
        assert!(Approval::parse(record.as_bytes(), END_MS - 1).is_some());
        assert!(Approval::parse(record.as_bytes(), END_MS).is_none());
        assert!(Approval::parse(USED, START_MS).is_none());
    }

    #[test]
    fn an_app_gets_a_short_name_on_one_line() {
        for (agent, name) in [
            ("Mozilla/5.0 (iOS) Nextcloud-iOS/7.1.0", "Nextcloud-iOS/7.1.0"),
            ("büro (Desktop Client - Linux)", "büro (Desktop Client - Linux)"),
            (" a\r\n\tb\u{202e}c\0", "a b c"),
            ("Mozilla/5.0 (Linux)", "App"),
            ("", "App"),
        ] {
            assert_eq!(app_name(agent), name);
        }
        assert_eq!(app_name(&"語".repeat(100)), "語".repeat(21));
    }
}
