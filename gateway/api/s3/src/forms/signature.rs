//! Whoever signed a form: what is signed is its policy, as the form has it ("Authenticating requests in browser-based uploads
//! using POST", Amazon S3 API reference).

use super::Fields;
use crate::{
    S3Door,
    access::Guard,
    error::{Detailed, argument},
    http::scope::{ALGORITHM, date_of, fault_of as fault_of_credential},
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use hmac::{Hmac, KeyInit, Mac};
use holdfast_gateway_common::signing::is_signed;
use s3s::{
    S3Error, S3Result,
    auth::{Credentials, S3Auth},
    s3_error,
};
use sha1::Sha1;
use time::{Duration, OffsetDateTime};

const OF_VERSION_2: [&str; 3] = ["AWSAccessKeyId", "Signature", "Policy"];
const OF_VERSION_4: [&str; 5] =
    ["X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-Date", "X-Amz-Signature", "Policy"];

/// How far the day on which a form was signed may be, whatever its policy says.
const AGE_MAX: Duration = Duration::days(7);

/// Whoever signed a form, and by which version.
pub struct Signer {
    pub credentials: Credentials,
    pub by_version_2: bool,
}

struct Given<'a>(&'a Fields);

impl Given<'_> {
    fn get(&self, name: &str) -> Option<&str> {
        self.0.get(&name.to_ascii_lowercase()).map(String::as_str)
    }

    /// # Errors
    /// Where only some of the fields are there that a signature is made of.
    fn all<const N: usize>(&self, names: [&'static str; N]) -> S3Result<Option<[&str; N]>> {
        // A policy alone signs nothing.
        if names.iter().all(|name| *name == "Policy" || self.get(name).is_none()) {
            return Ok(None);
        }
        match names.iter().find(|name| self.get(name).is_none()) {
            Some(name) => Err(argument(
                name,
                format_args!(
                    "Bucket POST must contain a field named '{name}'.  If it is specified, please check the order of the fields."
                ),
            )),
            None => Ok(Some(names.map(|name| self.get(name).unwrap_or_default()))),
        }
    }
}

fn mismatch(access: &str, policy: &str, signature: &str) -> S3Error {
    s3_error!(
        SignatureDoesNotMatch,
        "The request signature we calculated does not match the signature you provided. Check your key and signing method."
    )
    .detail("AWSAccessKeyId", access)
    .detail("StringToSign", policy)
    .detail("SignatureProvided", signature)
}

/// # Errors
/// Where the signature is wrong, too old, or of nobody who is known here.
pub async fn signer(door: &S3Door, fields: &Fields, now: OffsetDateTime) -> S3Result<Option<Signer>> {
    let (given, guard) = (Given(fields), Guard(door.clone()));
    if let Some([algorithm, credential, date, signature, policy]) = given.all(OF_VERSION_4)? {
        if algorithm != ALGORITHM {
            return Err(argument("X-Amz-Algorithm", format_args!("Only {ALGORITHM} is supported")));
        }
        let signed_at = date_of(date).ok_or_else(|| {
            argument("X-Amz-Date", "X-Amz-Date must be formated via ISO8601 Long format")
                .detail("ArgumentValue", date)
        })?;
        if let Some(fault) = fault_of_credential(credential) {
            return Err(argument("X-Amz-Credential", fault).detail("ArgumentValue", credential));
        }
        if (now - signed_at).abs() > AGE_MAX {
            return Err(s3_error!(AccessDenied, "Invalid according to Policy: Policy expired."));
        }
        let (access, scope) = credential.split_once('/').unwrap_or_default();
        let secret = guard.get_secret_key(access).await?;
        return match date.starts_with(scope.split('/').next().unwrap_or(scope))
            && is_signed(secret.expose(), scope, policy, signature)
        {
            true => Ok(Some(Signer {
                credentials: Credentials { access_key: access.to_owned(), secret_key: secret },
                by_version_2: false,
            })),
            false => Err(mismatch(access, policy, signature)),
        };
    }
    let Some([access, signature, policy]) = given.all(OF_VERSION_2)? else { return Ok(None) };
    let secret = guard.get_secret_key(access).await?;
    let mut mac =
        Hmac::<Sha1>::new_from_slice(secret.expose().as_bytes()).expect("keys of any length are good");
    mac.update(policy.as_bytes());
    let given = BASE64_STANDARD.decode(signature).unwrap_or_default();
    match mac.verify_slice(&given) {
        Ok(()) => Ok(Some(Signer {
            credentials: Credentials { access_key: access.to_owned(), secret_key: secret },
            by_version_2: true,
        })),
        Err(_) => Err(mismatch(access, policy, signature)),
    }
}
