//! What to order and from which CA, and the checks of those settings.

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use reqwest::Url;
use rustls::pki_types::{CertificateDer, pem::PemObject};
use std::{fmt, net::IpAddr, time::Duration};

/// The directory of Let's Encrypt's production service.
pub const LETS_ENCRYPT: &str = "https://acme-v02.api.letsencrypt.org/directory";

/// The names, their challenges and the chain must fit in one attached record.
const DOMAINS_MAX: usize = 25;

pub(crate) const CERTIFICATE_PREFIX: &str = "acme/certificate/";

#[derive(Debug, Clone)]
pub struct Settings {
    /// From [`check_domains`]. The first is the name in URLs.
    pub domains: Vec<String>,
    pub email: Option<String>,
    pub directory: String,
    /// The only roots that are trusted for the directory's own TLS. `None` trusts the host's.
    pub ca_pem: Option<String>,
    pub binding: Option<AccountBinding>,
    /// `None` renews when a third of the lifetime is left.
    pub renew_before: Option<Duration>,
    /// Whether this gateway has a listener for HTTP-01.
    pub answers_http: bool,
}

/// An external account binding, with which a CA ties the ACME account to a customer.
#[derive(Clone)]
pub struct AccountBinding {
    pub(crate) key_id: String,
    pub(crate) secret: Vec<u8>,
}

impl AccountBinding {
    /// # Errors
    /// If the secret is not in base64url or base64.
    pub fn new(key_id: String, secret: &str) -> Result<Self, String> {
        let secret = secret.trim_end_matches('=').replace('+', "-").replace('/', "_");
        match BASE64_URL_SAFE_NO_PAD.decode(secret) {
            Ok(secret) if !secret.is_empty() => Ok(Self { key_id, secret }),
            Ok(_) | Err(_) => Err("the secret must be the HMAC key from the CA, in base64url".to_owned()),
        }
    }
}

impl fmt::Debug for AccountBinding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AccountBinding").field("key_id", &self.key_id).finish_non_exhaustive()
    }
}

fn short_hash(parts: &[&[u8]]) -> String {
    let mut hasher = blake3::Hasher::new();
    for part in parts {
        hasher.update(&(part.len() as u64).to_be_bytes()).update(part);
    }
    hex::encode(&hasher.finalize().as_bytes()[..8])
}

impl Settings {
    /// Gateways whose directories or domains differ have separate records, so they do not overwrite each other.
    pub(crate) fn certificate_record(&self) -> String {
        let mut domains = self.domains.clone();
        domains.sort();
        let id = short_hash(&[self.directory.as_bytes(), domains.join(",").as_bytes()]);
        format!("{CERTIFICATE_PREFIX}{id}")
    }

    pub(crate) fn account_record(&self) -> String {
        let key_id = self.binding.as_ref().map_or("", |binding| binding.key_id.as_str());
        format!("acme/account/{}", short_hash(&[self.directory.as_bytes(), key_id.as_bytes()]))
    }

    /// Covers the other settings that can make an order fail.
    pub(crate) fn fingerprint(&self) -> String {
        short_hash(&[
            self.account_record().as_bytes(),
            self.email.as_deref().unwrap_or_default().as_bytes(),
            self.ca_pem.as_deref().unwrap_or_default().as_bytes(),
            self.binding.as_ref().map(|binding| binding.secret.as_slice()).unwrap_or_default(),
            [u8::from(self.answers_http)].as_slice(),
        ])
    }
}

fn check_domain(text: &str) -> Result<String, String> {
    let name = text.strip_suffix('.').unwrap_or(text).to_ascii_lowercase();
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && label.trim_matches('-') == label
            && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
    };
    if name.contains('*') {
        Err(format!(
            "{text:?} is a wildcard, which needs a DNS challenge that Holdfast cannot answer: list each name, or \
             use `tls_cert`"
        ))
    } else if name.parse::<IpAddr>().is_ok() {
        Err(format!("{text:?} is an IP address: use a DNS name"))
    } else if name.len() > 253 || !name.split('.').all(is_label) {
        Err(format!(
            "{text:?} is not a DNS name such as \"files.example.org\": leave out the scheme and the port, and \
             write an international name in its xn-- form"
        ))
    } else {
        Ok(name)
    }
}

/// The names in lower case and without duplicates.
///
/// # Errors
/// If a CA cannot validate one of them, or there are none or too many.
pub fn check_domains(names: &[String]) -> Result<Vec<String>, String> {
    if !(1..=DOMAINS_MAX).contains(&names.len()) {
        return Err(format!("list from 1 to {DOMAINS_MAX} names"));
    }
    let mut domains = Vec::new();
    for name in names {
        let domain = check_domain(name)?;
        if !domains.contains(&domain) {
            domains.push(domain);
        }
    }
    Ok(domains)
}

/// # Errors
/// If the text is not an `https` URL.
pub fn check_directory(text: &str) -> Result<String, String> {
    let url = Url::parse(text).ok().filter(|url| url.scheme() == "https" && url.username().is_empty());
    url.map(String::from).ok_or_else(|| format!("the directory must be an https URL such as {LETS_ENCRYPT}"))
}

/// # Errors
/// If the text is not one address.
pub fn check_email(text: &str) -> Result<String, String> {
    let is_plain = text.bytes().all(|byte| byte.is_ascii_graphic() && !b",:<>?".contains(&byte));
    match text.split_once('@') {
        Some((user, host)) if is_plain && !user.is_empty() && check_domain(host).is_ok() => {
            Ok(text.to_owned())
        }
        Some(_) | None => Err(format!("{text:?} is not an email address such as \"admin@example.org\"")),
    }
}

/// # Errors
/// If the text has no PEM certificate.
pub fn check_ca(pem: &str) -> Result<(), String> {
    match CertificateDer::pem_slice_iter(pem.as_bytes()).next() {
        Some(Ok(_)) => Ok(()),
        Some(Err(_)) | None => Err("the file has no PEM certificate".to_owned()),
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub(crate) fn example(domains: &[&str]) -> Settings {
        Settings {
            domains: domains.iter().map(|domain| (*domain).to_owned()).collect(),
            email: None,
            directory: "https://ca.test/directory".to_owned(),
            ca_pem: None,
            binding: None,
            renew_before: None,
            answers_http: true,
        }
    }

    #[test]
    fn names_are_normalized_or_refused_with_the_cause() {
        let check = |names: &[&str]| check_domains(&example(names).domains);
        assert_eq!(check(&["B.test.", "a.test", "b.test"]).unwrap(), ["b.test", "a.test"]);
        for (name, cause) in [
            ("*.a.test", "wildcard"),
            ("10.0.0.1", "IP address"),
            ("https://a.test", "scheme"),
            ("a.test:443", "port"),
            ("ü.test", "xn--"),
            ("-a.test", "not a DNS name"),
            ("", "not a DNS name"),
        ] {
            assert!(check(&[name]).unwrap_err().contains(cause), "{name}");
        }
        assert!(check(&[]).is_err() && check(&["a.test"; DOMAINS_MAX + 1]).is_err());
    }

    #[test]
    fn the_record_depends_on_the_directory_and_the_set_of_domains() {
        let settings = example(&["a.test", "b.test"]);
        let record = settings.certificate_record();
        assert_eq!(example(&["b.test", "a.test"]).certificate_record(), record);
        assert_ne!(example(&["a.test"]).certificate_record(), record);
        let other_ca = Settings { directory: "https://other.test/".to_owned(), ..settings };
        assert_ne!(other_ca.certificate_record(), record);
    }

    #[test]
    fn a_binding_takes_both_alphabets_and_hides_its_secret() {
        for secret in ["-_8", "+/8="] {
            let binding = AccountBinding::new("id".to_owned(), secret).unwrap();
            assert_eq!(binding.secret, [0xfb, 0xff]);
            assert_eq!(format!("{binding:?}"), "AccountBinding { key_id: \"id\", .. }");
        }
        assert!(AccountBinding::new("id".to_owned(), "not base64").is_err());
    }
}
