//! The settings of automatic HTTPS.

use super::{address, file::File, from_str, read_text, secrets, values::duration_flag};
use holdfast_gateway_acme::{
    AccountBinding, LETS_ENCRYPT, Settings, check_ca, check_directory, check_domains, check_email,
};
use std::{net::SocketAddr, path::PathBuf, time::Duration};

/// Only gateways use them. The first turns ACME on.
pub(super) const KEYS: [&str; 9] = [
    "acme_domains",
    "acme_email",
    "acme_directory",
    "acme_ca_cert",
    "acme_eab_key_id",
    "acme_eab_secret",
    "acme_eab_secret_file",
    "acme_http_listen",
    "acme_renew_before",
];

/// Where HTTP-01 challenges are answered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HttpListen {
    /// Port 80 on all addresses, if it can be bound.
    Default,
    Off,
    At(SocketAddr),
}

fn http_listen(text: &str) -> Result<HttpListen, String> {
    match text {
        "off" => Ok(HttpListen::Off),
        text => address(text).map(HttpListen::At).map_err(|error| format!("{error}, or \"off\"")),
    }
}

#[derive(Debug, Clone)]
pub struct AcmeConfig {
    pub settings: Settings,
    pub http: HttpListen,
}

impl AcmeConfig {
    /// The URL of a TLS port under the first domain.
    pub fn url(&self, port: u16) -> String {
        let domain = self.settings.domains.first().map_or("", String::as_str);
        if port == 443 { format!("https://{domain}") } else { format!("https://{domain}:{port}") }
    }

    /// The address in `acme_http_listen`.
    pub(super) fn http_address(&self) -> Option<SocketAddr> {
        match self.http {
            HttpListen::At(address) => Some(address),
            HttpListen::Default | HttpListen::Off => None,
        }
    }
}

/// The flags of `holdfast dev`.
#[derive(Debug, Clone, clap::Args)]
pub struct AcmeArgs {
    /// Get and renew a certificate for this name by ACME, and accept the CA's terms; can be repeated
    #[arg(long = "acme-domain", value_name = "NAME", conflicts_with = "tls_cert")]
    acme_domains: Vec<String>,
    /// Contact address of the ACME account
    #[arg(long, value_name = "ADDRESS", value_parser = check_email, requires = "acme_domains")]
    acme_email: Option<String>,
    /// Directory URL of the ACME server [default: Let's Encrypt]
    #[arg(long, value_name = "URL", value_parser = check_directory, requires = "acme_domains")]
    acme_directory: Option<String>,
    /// PEM roots to trust for the connection to the ACME server [default: the host's]
    #[arg(long, value_name = "FILE", requires = "acme_domains")]
    acme_ca_cert: Option<PathBuf>,
    /// Key ID of an external account binding
    #[arg(long, value_name = "ID", requires = "acme_domains")]
    acme_eab_key_id: Option<String>,
    /// File with the HMAC key for --acme-eab-key-id
    #[arg(long, value_name = "FILE", requires = "acme_eab_key_id")]
    acme_eab_secret_file: Option<PathBuf>,
    /// Listen address for HTTP challenges and redirects to HTTPS, or "off" [default: port 80]
    #[arg(long, value_name = "ADDR:PORT", value_parser = http_listen, requires = "acme_domains")]
    acme_http_listen: Option<HttpListen>,
    /// Renew this long before the certificate expires [default: a third of its lifetime]
    #[arg(long, value_name = "DURATION", value_parser = duration_flag, requires = "acme_domains")]
    acme_renew_before: Option<Duration>,
}

/// A key, and what is wrong with it.
type KeyError = (&'static str, String);

impl AcmeArgs {
    /// `None` without `--acme-domain`.
    pub(super) fn check(self) -> Result<Option<AcmeConfig>, String> {
        if self.acme_domains.is_empty() {
            return Ok(None);
        }
        let secret = self.acme_eab_secret_file.as_deref().map(secrets::read).transpose()?;
        self.into_config(secret).map(Some).map_err(|(_, error)| error)
    }

    fn into_config(self, secret: Option<String>) -> Result<AcmeConfig, KeyError> {
        let domains = check_domains(&self.acme_domains).map_err(|error| ("acme_domains", error))?;
        let read_ca = |path: PathBuf| {
            let pem = read_text(&path).and_then(|pem| check_ca(&pem).map(|()| pem));
            pem.map_err(|error| ("acme_ca_cert", format!("cannot use {}: {error}", path.display())))
        };
        let binding = match (self.acme_eab_key_id, secret) {
            (Some(id), Some(secret)) => AccountBinding::new(id, &secret).map(Some),
            (None, None) => Ok(None),
            (Some(_), None) | (None, Some(_)) => {
                Err("an external account binding needs both its key ID and its secret".to_owned())
            }
        };
        let http = self.acme_http_listen.unwrap_or(HttpListen::Default);
        let settings = Settings {
            domains,
            email: self.acme_email,
            directory: self.acme_directory.unwrap_or_else(|| LETS_ENCRYPT.to_owned()),
            ca_pem: self.acme_ca_cert.map(read_ca).transpose()?,
            binding: binding.map_err(|error| ("acme_eab_key_id", error))?,
            renew_before: self.acme_renew_before,
            answers_http: http != HttpListen::Off,
        };
        Ok(AcmeConfig { settings, http })
    }
}

impl File<'_> {
    /// Reads the ACME keys. Their files are read only if the host `serves` the S3 port.
    pub(super) fn acme(&mut self, serves: bool) -> Option<AcmeConfig> {
        let domains = self.list("acme_domains", from_str::<String>);
        let secret = match serves {
            true => self.secret("acme_eab_secret", "acme_eab_secret_file"),
            false => self.string("acme_eab_secret").and(self.string("acme_eab_secret_file")),
        };
        let args = AcmeArgs {
            acme_domains: domains.clone().unwrap_or_default(),
            acme_email: self.parsed("acme_email", check_email),
            acme_directory: self.parsed("acme_directory", check_directory),
            acme_ca_cert: self.path("acme_ca_cert"),
            acme_eab_key_id: self.string("acme_eab_key_id"),
            acme_eab_secret_file: None,
            acme_http_listen: self.parsed("acme_http_listen", http_listen),
            acme_renew_before: self.duration("acme_renew_before"),
        };
        if !self.has("acme_domains") {
            for key in KEYS {
                if self.has(key) {
                    self.error(key, &format!("`{key}` needs `acme_domains`"));
                }
            }
        } else if self.has("tls_cert") {
            self.error("acme_domains", "`acme_domains` and `tls_cert` both give a certificate: remove one");
        }
        if domains.is_none() || !serves {
            return None;
        }
        args.into_config(secret)
            .map_err(|(key, error)| self.error(key, &format!("{error} (in `{key}`)")))
            .ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Config;

    fn read(keys: &str) -> Result<Config, String> {
        let text = format!("data = 'd'\nec = '1+1'\n{keys}\n[[device]]\ndir = 'a'\n[[device]]\ndir = 'b'\n");
        Config::check("f", &text).map(|checked| checked.config).map_err(|error| error.to_string())
    }

    #[test]
    fn a_domain_turns_on_https_and_names_the_urls() {
        let config = read("acme_domains = ['Files.example.org', 's3.example.org']").unwrap();
        assert_eq!(config.door.scheme(), "https");
        assert_eq!(config.door.url(config.s3), "https://files.example.org:9000");
        let acme = config.door.acme.unwrap();
        assert_eq!((acme.http, acme.settings.directory.as_str()), (HttpListen::Default, LETS_ENCRYPT));
        assert_eq!(acme.url(443), "https://files.example.org");
    }

    #[test]
    fn mistakes_name_their_cause() {
        assert!(read("acme_email = 'a@example.org'").unwrap_err().contains("needs `acme_domains`"));
        assert!(read("acme_domains = ['*.example.org']").unwrap_err().contains("wildcard"));
        for (keys, cause) in [
            ("tls_cert = '/no'", "remove one"),
            ("acme_email = 'admin'", "not an email address"),
            ("acme_directory = 'http://ca.example.org'", "https URL"),
            ("acme_ca_cert = '/no'", "cannot use /no"),
            ("acme_eab_key_id = 'id'", "both its key ID and its secret"),
            ("acme_eab_secret = 'x'", "keep secrets out of this file"),
            ("acme_http_listen = '80'", "or \"off\""),
            ("acme_http_listen = '127.0.0.1:9000'", "cannot both listen"),
        ] {
            let error = read(&format!("acme_domains = ['example.org']\n{keys}")).unwrap_err();
            assert!(error.contains(cause), "{error}");
        }
    }
}
