//! The `vault_` settings: how this host reaches the service that wraps encryption keys.

use super::{file::File, read_text, secrets};
use holdfast_gateway_identity::{
    external_keys::CacheTimes,
    vault::{Login, Secret, Vault, VaultConfig, is_unprotected, parse_address, parse_path},
};
use std::{
    path::{Path, PathBuf},
    time::Duration,
};

const REFRESH: Duration = Duration::from_secs(5 * 60);
const MAX_OUTAGE: Duration = Duration::from_secs(3600);

/// Where Kubernetes puts the token of a pod's service account.
const KUBERNETES_TOKEN: &str = "/var/run/secrets/kubernetes.io/serviceaccount/token";

/// The keys that have no meaning without `vault_address`.
const DEPENDENT_KEYS: [&str; 14] = [
    "vault_namespace",
    "vault_ca_file",
    "vault_mount",
    "vault_key",
    "vault_token",
    "vault_token_file",
    "vault_role_id",
    "vault_secret_id",
    "vault_secret_id_file",
    "vault_kubernetes_role",
    "vault_kubernetes_token_file",
    "vault_auth_mount",
    "vault_refresh",
    "vault_max_outage",
];

/// A host's settings for Vault or OpenBao.
#[derive(Debug, Clone)]
pub struct VaultSettings {
    pub connection: VaultConfig,
    pub times: CacheTimes,
}

impl File<'_> {
    /// Reads the settings and the files that they name. It does not contact Vault.
    pub fn vault(&mut self) -> Option<VaultSettings> {
        let address = self.parsed("vault_address", parse_address);
        if !self.has("vault_address") {
            for key in DEPENDENT_KEYS {
                self.reject(key, &format!("{key} needs vault_address"));
            }
            return None;
        }
        if address.as_deref().is_some_and(is_unprotected) {
            self.warn("vault_address", "keys and tokens would cross the network unencrypted: use https://");
        }
        let times = CacheTimes {
            refresh: self.duration("vault_refresh").unwrap_or(REFRESH),
            max_outage: self.duration("vault_max_outage").unwrap_or(MAX_OUTAGE),
        };
        if times.refresh < Duration::from_secs(1) {
            self.error("vault_refresh", "`vault_refresh` must be at least one second; the default is \"5m\"");
        }
        let namespace = self.parsed("vault_namespace", parse_path);
        let mount = self.parsed("vault_mount", parse_path).unwrap_or_else(|| "transit".to_owned());
        let key = self.parsed("vault_key", parse_path).unwrap_or_else(|| "holdfast".to_owned());
        let ca = self.parsed("vault_ca_file", |path| {
            read_text(Path::new(path)).map_err(|error| format!("cannot read {path}: {error}"))
        });
        let login = self.vault_login();
        let connection = VaultConfig { address: address?, namespace, ca, mount, key, login: login? };
        if connection.ca.is_some()
            && let Err(error) = Vault::new(connection.clone())
        {
            self.error("vault_ca_file", &format!("{error} (in `vault_ca_file`)"));
        }
        Some(VaultSettings { connection, times })
    }

    fn vault_login(&mut self) -> Option<Login> {
        let has_token = self.has("vault_token") || self.has("vault_token_file");
        let has_secret_id = self.has("vault_secret_id") || self.has("vault_secret_id_file");
        let (has_role_id, has_role) = (self.has("vault_role_id"), self.has("vault_kubernetes_role"));
        if [has_token, has_role_id || has_secret_id, has_role].into_iter().filter(|has| *has).count() != 1 {
            let text = "choose exactly one login for Vault: `vault_token_file`, `vault_role_id` with \
                        `vault_secret_id_file`, or `vault_kubernetes_role`";
            self.error("vault_address", text);
        } else if has_role_id != has_secret_id {
            self.error("vault_role_id", "an AppRole login needs `vault_role_id` and `vault_secret_id_file`");
        }
        let token = self.vault_secret("vault_token", "vault_token_file");
        let secret_id = self.vault_secret("vault_secret_id", "vault_secret_id_file");
        let role_id = self.string("vault_role_id");
        let mount = self.parsed("vault_auth_mount", parse_path);
        let token_file = self.path("vault_kubernetes_token_file");
        if let Some(role) = self.string("vault_kubernetes_role") {
            let path = token_file.unwrap_or_else(|| PathBuf::from(KUBERNETES_TOKEN));
            if let Err(error) = secrets::read(&path) {
                self.error("vault_kubernetes_role", &format!("{error} (in `vault_kubernetes_token_file`)"));
            }
            let mount = mount.unwrap_or_else(|| "kubernetes".to_owned());
            return Some(Login::Kubernetes { mount, role, token: Secret::File(path) });
        }
        match role_id.zip(secret_id) {
            Some((role_id, secret_id)) => Some(Login::AppRole {
                mount: mount.unwrap_or_else(|| "approle".to_owned()),
                role_id,
                secret_id,
            }),
            None => token.map(Login::Token),
        }
    }

    fn vault_secret(&mut self, key: &'static str, file_key: &'static str) -> Option<Secret> {
        let value = self.secret(key, file_key)?;
        let is_variable = self.variable(key).is_some();
        if value.is_empty() || value.contains(char::is_control) {
            let key = if is_variable { key } else { file_key };
            self.error(key, &format!("the secret must be one line of text (in `{key}`)"));
        }
        if is_variable { Some(Secret::Value(value)) } else { self.path(file_key).map(Secret::File) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ADDRESS: &str = "vault_address = 'https://vault.example:8200/'\n";

    /// `SECRET` and `EMPTY` in the text stand for files.
    fn read(text: &str) -> Result<(Option<VaultSettings>, String), String> {
        let dir = tempfile::tempdir().unwrap();
        let mut text = text.to_owned();
        for (name, content) in [("SECRET", "not-for-logs\n"), ("EMPTY", "")] {
            let path = dir.path().join(content.len().to_string());
            std::fs::write(&path, content).unwrap();
            text = text.replace(name, &path.display().to_string());
        }
        let mut file = File::new("f", &text);
        let settings = file.vault();
        let checked = file.finish(settings).map_err(|error| error.to_string())?;
        Ok((checked.config, checked.warnings.join("\n")))
    }

    #[test]
    fn each_login_has_defaults() {
        assert!(read("").unwrap().0.is_none());
        for (login, expected) in [
            ("vault_token_file = 'SECRET'", "Token(Secret)"),
            ("vault_role_id = 'r'\nvault_secret_id_file = 'SECRET'", "AppRole { mount: \"approle\""),
            ("vault_kubernetes_role = 'r'\nvault_kubernetes_token_file = 'SECRET'", "mount: \"kubernetes\""),
        ] {
            let (settings, warnings) = read(&format!("{ADDRESS}{login}")).unwrap();
            let VaultSettings { connection, times } = settings.unwrap();
            assert!(format!("{connection:?}").contains(expected), "{connection:?}");
            assert_eq!(connection.address, "https://vault.example:8200");
            assert_eq!(
                (connection.mount.as_str(), times.max_outage, warnings.as_str()),
                ("transit", MAX_OUTAGE, "")
            );
        }
    }

    #[test]
    fn plain_http_gets_a_warning_unless_it_stays_on_the_host() {
        for (host, warns) in [("vault.example", true), ("127.0.0.1", false), ("[::1]", false)] {
            let text = format!("vault_address = 'http://{host}:8200'\nvault_token_file = 'SECRET'");
            assert_eq!(read(&text).unwrap().1.contains("unencrypted"), warns, "{host}");
        }
    }

    #[test]
    fn errors_name_the_key_and_no_secret() {
        let with_token = |line: &str| format!("{ADDRESS}vault_token_file = 'SECRET'\n{line}");
        for (text, expected) in [
            ("vault_key = 'k'".to_owned(), "vault_key needs vault_address"),
            ("vault_address = 'https://u:not-for-logs@v.example'".to_owned(), "without a user"),
            (ADDRESS.to_owned(), "exactly one login"),
            (with_token("vault_role_id = 'r'"), "exactly one login"),
            (format!("{ADDRESS}vault_role_id = 'r'"), "an AppRole login needs"),
            (format!("{ADDRESS}vault_token = 'not-for-logs'"), "keep secrets out of this file"),
            (format!("{ADDRESS}vault_token_file = 'EMPTY'"), "one line of text"),
            (format!("{ADDRESS}vault_token_file = 'EMPTY.missing'"), "cannot read"),
            (with_token("vault_mount = '../sys'"), "not a path in Vault"),
            (with_token("vault_ca_file = 'SECRET'"), "no PEM certificate"),
            (with_token("vault_refresh = '0s'"), "at least one second"),
        ] {
            let error = read(&text).expect_err("an error");
            assert!(error.contains(expected) && !error.contains("not-for-logs"), "{text}: {error}");
        }
    }
}
