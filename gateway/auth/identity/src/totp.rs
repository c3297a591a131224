//! One-time codes from an authenticator app (RFC 6238), and the recovery codes that stand in for them.

use crate::{
    IdentityError, Records,
    change::{ID_LETTERS, change, invalid, random_text, require_upgrade, write},
    logins::{self, LoginKind},
};
use hmac::{Hmac, KeyInit, Mac};
use holdfast_meta_raft_server::Meta;
use serde::{Deserialize, Serialize};
use sha1::Sha1;
use subtle::ConstantTimeEq;

const STEP_MS: u64 = 30_000;
const RECOVERY_CODES: usize = 10;

#[derive(Serialize, Deserialize)]
pub(crate) struct Totp {
    /// 160 bits in base 32.
    secret: String,
    /// False until the user has entered a first code.
    enabled: bool,
    /// A code works once.
    last_step: u64,
    recovery_hashes: Vec<String>,
}

impl Totp {
    /// Accepts the codes of the current step and its neighbours, for clocks that differ.
    fn take(&mut self, code: &str, now_ms: u64) -> bool {
        let code = normalize(code);
        let now = now_ms / STEP_MS;
        let matches = |step: &u64| bool::from(code_at(&self.secret, *step).as_bytes().ct_eq(code.as_bytes()));
        if let Some(step) = (now.saturating_sub(1).max(self.last_step + 1)..=now + 1).find(matches) {
            self.last_step = step;
            return true;
        }
        let found = self.recovery_hashes.iter().position(|hash| *hash == hash_of(&code));
        found.map(|at| self.recovery_hashes.remove(at)).is_some()
    }
}

fn key_of(user: &str) -> String {
    format!("totp/{user}")
}

fn normalize(code: &str) -> String {
    code.chars().filter(char::is_ascii_alphanumeric).map(|letter| letter.to_ascii_uppercase()).collect()
}

fn hash_of(recovery_code: &str) -> String {
    blake3::hash(normalize(recovery_code).as_bytes()).to_string()
}

fn code_at(secret: &str, step: u64) -> String {
    let digit = |letter: &u8| ID_LETTERS.iter().position(|known| known == letter).unwrap_or_default() as u64;
    let five_bytes = |letters: &[u8]| {
        letters.iter().fold(0, |bits, letter| bits << 5 | digit(letter)).to_be_bytes()[3..].to_vec()
    };
    let key: Vec<u8> = secret.as_bytes().chunks(8).flat_map(five_bytes).collect();
    let mut mac = Hmac::<Sha1>::new_from_slice(&key).expect("HMAC takes keys of any length");
    mac.update(&step.to_be_bytes());
    let digest = mac.finalize().into_bytes();
    let at = usize::from(digest[19] & 0xf);
    let number = u32::from_be_bytes([digest[at] & 0x7f, digest[at + 1], digest[at + 2], digest[at + 3]]);
    format!("{:06}", number % 1_000_000)
}

/// A damaged record counts as enabled, so that the password alone is not enough.
pub(crate) fn is_enabled(records: &Records, user: &str) -> bool {
    records
        .get(&key_of(user))
        .is_some_and(|text| serde_json::from_str::<Totp>(&text).map_or(true, |totp| totp.enabled))
}

pub fn recovery_codes_left(records: &Records, user: &str) -> usize {
    records.parse::<Totp>(&key_of(user)).map_or(0, |totp| totp.recovery_hashes.len())
}

/// Makes a new secret for the user's app, in base 32. It counts once [`confirm`] has succeeded.
///
/// # Errors
/// If the user already has one-time codes.
pub async fn begin(meta: &Meta, user: &str) -> Result<String, IdentityError> {
    require_upgrade(meta).await?;
    let totp = Totp {
        secret: random_text(ID_LETTERS, 32),
        enabled: false,
        last_step: 0,
        recovery_hashes: Vec::new(),
    };
    change(meta, |records| match is_enabled(records, user) {
        true => invalid("two-step verification is already on: turn it off first"),
        false => write(records, key_of(user), &totp),
    })
    .await?;
    Ok(totp.secret)
}

/// Turns one-time codes on, and ends the browser sessions except `keep`. Returns the recovery codes, or `None` if `code` is wrong.
///
/// # Errors
/// If the metadata service does not answer.
pub async fn confirm(
    meta: &Meta,
    user: &str,
    code: &str,
    keep: Option<&str>,
    now_ms: u64,
) -> Result<Option<Vec<String>>, IdentityError> {
    let new_code = |_| [(); 3].map(|()| random_text(b"abcdefghjkmnpqrstuvwxyz23456789", 5)).join("-");
    let codes: Vec<String> = (0..RECOVERY_CODES).map(new_code).collect();
    change(meta, |records| {
        let mut pending = records.parse::<Totp>(&key_of(user)).filter(|totp| !totp.enabled);
        let Some(totp) = pending.take_if(|totp| totp.take(code, now_ms)) else { return Ok(None) };
        let recovery_hashes = codes.iter().map(|code| hash_of(code)).collect();
        write(records, key_of(user), &Totp { enabled: true, recovery_hashes, ..totp })?;
        logins::remove_where(records, user, |login| {
            login.kind == LoginKind::Browser && Some(&*login.id) != keep
        });
        Ok(Some(codes.clone()))
    })
    .await
}

/// Whether `code` is a current code or a recovery code of the user. It works only once.
///
/// # Errors
/// If the metadata service does not answer.
pub async fn use_code(meta: &Meta, user: &str, code: &str, now_ms: u64) -> Result<bool, IdentityError> {
    change(meta, |records| {
        let mut stored = records.parse::<Totp>(&key_of(user)).filter(|totp| totp.enabled);
        let Some(totp) = stored.take_if(|totp| totp.take(code, now_ms)) else { return Ok(false) };
        write(records, key_of(user), &totp).map(|()| true)
    })
    .await
}

/// # Errors
/// If the user has no one-time codes.
pub async fn remove(meta: &Meta, user: &str) -> Result<(), IdentityError> {
    change(meta, |records| match records.remove(&key_of(user)) {
        Some(_) => Ok(()),
        None => invalid("this user does not use two-step verification"),
    })
    .await
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The secret and the codes of RFC 6238, appendix B.
    const SECRET: &str = "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ";

    #[test]
    fn a_code_works_once_and_only_around_its_time() {
        assert_eq!(code_at(SECRET, 1), "287082");
        let mut totp = Totp {
            secret: SECRET.to_owned(),
            enabled: true,
            last_step: 0,
            recovery_hashes: vec![hash_of("abc-def")],
        };
        let at_ms = 1_111_111_109_000;
        assert!(!totp.take("081804", at_ms + 2 * STEP_MS) && !totp.take("", at_ms));
        assert_eq!([totp.take("081 804", at_ms + STEP_MS), totp.take("081804", at_ms)], [true, false]);
        assert_eq!([totp.take("ABC DEF", at_ms), totp.take("abc-def", at_ms)], [true, false]);
    }
}
