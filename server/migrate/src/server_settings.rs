//! Reads the settings of a MinIO server that apply to all its buckets.

use crate::{Run, SseS3, cipher, endpoint::Request};
use holdfast_boxed::boxed;
use holdfast_gateway_bucket::minio_defaults::{CORS_VARIABLE, EXPIRY_VARIABLE, MinioDefaults};
use holdfast_gateway_identity::targets::{Webhook, minio as targets};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The beginnings of the subsystems that are not carried over, each with its replacement.
const SUBSYSTEMS: [(&str, &str); 7] = [
    ("audit_", "see docs/operations/audit-log.md"),
    ("identity_ldap", "see docs/operations/sign-on.md"),
    ("identity_openid", "see docs/operations/sign-on.md"),
    ("identity_plugin", "Holdfast has no such plugin"),
    ("lambda_", "Holdfast has no Object Lambda"),
    ("notify_", "add --events to the last run"),
    ("policy_plugin", "Holdfast has no such plugin, so review the policies"),
];

#[derive(Debug, Default, PartialEq)]
struct Settings {
    /// By the names of their variables.
    values: BTreeMap<String, String>,
    /// The enabled subsystems, such as `notify_webhook:hook`.
    enabled: BTreeSet<String>,
}

/// The `KEY=VALUE` pairs of an exported line. A value with spaces has quotes.
fn pairs(mut rest: &str) -> impl Iterator<Item = (&str, &str)> {
    std::iter::from_fn(move || {
        let (key, after) = rest.trim_start().split_once('=')?;
        let (after, end) = after.strip_prefix('"').map_or((after, ' '), |quoted| (quoted, '"'));
        let value;
        (value, rest) = after.split_once(end).unwrap_or((after, ""));
        Some((key, value))
    })
}

impl Settings {
    /// `export` is the text of `mc admin config export`, in which disabled subsystems are comments. `info` is `mc admin info`,
    /// whose variables take precedence.
    fn read(export: &str, info: &Value) -> Self {
        let mut settings = Self::default();
        for line in export.lines().filter(|line| !line.starts_with('#')) {
            let (subsystem, rest) = line.split_once(' ').unwrap_or((line, ""));
            settings.enabled.insert(subsystem.to_owned());
            let (kind, id) = subsystem
                .split_once(':')
                .map_or((subsystem, String::new()), |(kind, id)| (kind, format!("_{id}")));
            for (key, value) in [("enable", "on")].into_iter().chain(pairs(rest)) {
                settings
                    .values
                    .insert(format!("MINIO_{kind}_{key}").to_ascii_uppercase() + &id, value.to_owned());
            }
        }
        for (name, value) in info["servers"][0]["minio_env_vars"].as_object().into_iter().flatten() {
            let value = value.as_str().unwrap_or_default();
            let lower = name.trim_start_matches("MINIO_").to_ascii_lowercase();
            let subsystem = match lower.split_once("_enable") {
                Some((subsystem, _)) => (value == "on").then_some(subsystem),
                None => {
                    ["_server_addr", "_config_url", "_url"].iter().find_map(|end| lower.strip_suffix(end))
                }
            };
            settings.enabled.extend(subsystem.map(str::to_owned));
            settings.values.insert(name.clone(), value.to_owned());
        }
        // Unlike `info`, these comments have the variables' secrets.
        for (name, value) in export.lines().filter_map(|line| line.strip_prefix("# ")?.split_once('=')) {
            if name.starts_with(targets::PREFIX) {
                settings.values.insert(name.to_owned(), value.to_owned());
            }
        }
        settings.values.retain(|_, value| !value.is_empty());
        settings
    }
}

impl Run {
    async fn read_settings(&self) -> Option<Settings> {
        let info = self.admin_document(&Request::new("minio", "admin/v3/info")).await?;
        let sealed = self.source.document(&Request::new("minio", "admin/v3/config")).await.ok()?;
        let export = cipher::decrypt(self.source_secret.clone(), sealed.into()).await?;
        Some(Settings::read(&String::from_utf8_lossy(&export), &info))
    }

    /// The event targets of a MinIO source. Those that Holdfast cannot use are noted.
    #[boxed]
    pub async fn event_targets(&self) -> Vec<Webhook> {
        let found = targets::targets(&self.read_settings().await.unwrap_or_default().values).into_iter();
        found
            .filter_map(|target| target.map_err(|error| self.report.note("the source", error)).ok())
            .collect()
    }

    /// The defaults of the source's buckets. The first call reports on the server's settings.
    #[boxed]
    pub(crate) async fn minio_defaults(&self) -> MinioDefaults {
        let note = |text: String| self.report.note("the source", text);
        let read = async || {
            let settings = self.read_settings().await.unwrap_or_else(|| {
                note(format!(
                    "the server's settings cannot be read, so new buckets get MinIO's standard ones, without automatic encryption. \
                     For {CORS_VARIABLE}, {EXPIRY_VARIABLE} and encryption, use an administrator's key"
                ));
                Settings::default()
            });
            for subsystem in
                settings.enabled.iter().filter(|name| !(self.options.events && name.starts_with("notify_")))
            {
                if let Some((_, advice)) = SUBSYSTEMS.iter().find(|(start, _)| subsystem.starts_with(start)) {
                    note(format!("the server setting {subsystem} is not carried over: {advice}"));
                }
            }
            let mut defaults = MinioDefaults::from_settings(|name| settings.values.get(name).cloned())
                .unwrap_or_else(|error| {
                    self.report.problem(
                        "the source",
                        None,
                        format!("{error}. New buckets get MinIO's standard settings"),
                    );
                    MinioDefaults::default()
                });
            defaults.encrypt &= self.options.sse_s3 != Some(SseS3::Drop);
            if defaults != MinioDefaults::default() {
                let MinioDefaults { cors_origins, upload_days, encrypt } = &defaults;
                note(format!(
                    "buckets that the migration creates allow CORS from {}, abort unfinished uploads after {upload_days} days, and {} new objects",
                    cors_origins.join(", "),
                    if *encrypt { "encrypt" } else { "do not encrypt" }
                ));
            }
            defaults
        };
        self.defaults.get_or_init(read).await.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_replace_stored_settings_and_disabled_subsystems_are_left_out() {
        let export = "# MINIO_API_STALE_UPLOADS_EXPIRY=72h\n\
            api requests_max=0 cors_allow_origin=https://a,https://b stale_uploads_expiry=24h \n\
            # identity_ldap enable= server_addr= \nnotify_webhook:hook endpoint=http://h/?a=b auth_token=\"Basic abc\" \n";
        let variables = serde_json::json!({"MINIO_API_STALE_UPLOADS_EXPIRY": "72h", "MINIO_AUDIT_WEBHOOK_ENABLE_A": "on", "MINIO_NOTIFY_KAFKA_ENABLE": "off"});
        let settings =
            Settings::read(export, &serde_json::json!({"servers": [{"minio_env_vars": variables}]}));
        assert_eq!(
            (&*settings.values[CORS_VARIABLE], &*settings.values[EXPIRY_VARIABLE]),
            ("https://a,https://b", "72h")
        );
        let hook = targets::targets(&settings.values).remove(0).expect("a target");
        assert_eq!(
            (&*hook.name, &*hook.url, hook.token.as_deref()),
            ("hook", "http://h/?a=b", Some("Basic abc"))
        );
        assert_eq!(Vec::from_iter(settings.enabled), ["api", "audit_webhook", "notify_webhook:hook"]);
    }
}
