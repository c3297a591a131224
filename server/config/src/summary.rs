//! A host's configuration for a bug report. Each setting is named here, so a new secret cannot get into a report.

use crate::host::HostConfig;
use std::collections::BTreeMap;

impl HostConfig {
    pub fn summary(&self) -> BTreeMap<String, String> {
        let door = &self.door;
        let settings: [(&str, &dyn std::fmt::Debug); 26] = [
            ("admin", &self.admin),
            ("advertise", &self.advertise),
            ("acme", &door.acme.is_some()),
            ("budgets", &self.resources.budgets()),
            ("client_timeout", &door.client_timeout),
            ("data", &self.data),
            ("devices", &self.devices),
            ("encrypt", &door.encrypt),
            ("gc_grace", &self.gc_grace),
            ("idle_timeout", &door.idle_timeout),
            ("lifecycle_day", &self.lifecycle_day),
            ("listen", &self.listen),
            ("minio_defaults", &door.minio_defaults),
            ("nextcloud_apps", &door.nextcloud_apps),
            ("out_after", &self.out_after),
            ("platform", &[std::env::consts::OS, std::env::consts::ARCH]),
            ("processors", &std::thread::available_parallelism().map_or(0, usize::from)),
            ("proxies", &door.proxies),
            ("s3", &self.s3),
            ("scrub_period", &self.scrub_period),
            ("sync", &self.sync),
            ("tls", &door.tls.is_some()),
            ("transport", &self.transport),
            ("vault", &self.vault.is_some()),
            ("web", &self.web),
            ("web_path", &door.web_path),
        ];
        settings
            .into_iter()
            .map(|(name, value)| (name.to_owned(), format!("{value:?}").replace('"', "")))
            .collect()
    }
}
