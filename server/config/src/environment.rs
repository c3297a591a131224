//! Configuration keys as environment variables: `HOLDFAST_GC_GRACE` sets `gc_grace`.

use std::{collections::BTreeMap, ffi::OsString};

const PREFIX: &str = "HOLDFAST_";

/// Variables of the `holdfast` command that are no configuration keys.
const OTHERS: [&str; 8] =
    ["log", "log_format", "operator", "join_token", "admin_token", "manual_dir", "s3_proxy", "sign_on_proxy"];

/// Values by configuration key.
pub type Variables = BTreeMap<String, String>;

pub fn name_of(key: &str) -> String {
    format!("{PREFIX}{}", key.to_ascii_uppercase())
}

/// Picks the settings from an environment. An empty variable counts as not set.
pub fn variables(environment: impl IntoIterator<Item = (OsString, OsString)>) -> Variables {
    let setting = |(name, value): (OsString, OsString)| {
        let key = name.to_str()?.strip_prefix(PREFIX)?.to_ascii_lowercase();
        // Kubernetes adds variables such as HOLDFAST_PORT and HOLDFAST_SERVICE_HOST for a service of this name.
        let is_service_link = key.split('_').any(|word| word == "port" || word == "service");
        let value = value.to_string_lossy().trim().to_owned();
        (!value.is_empty() && !is_service_link && !OTHERS.contains(&key.as_str())).then_some((key, value))
    };
    environment.into_iter().filter_map(setting).collect()
}

/// The items of a list, separated by commas or line breaks.
pub fn items(text: &str) -> impl Iterator<Item = &str> {
    text.split([',', '\n']).map(str::trim).filter(|item| !item.is_empty())
}

#[cfg(test)]
mod tests {
    use crate::{Config, file::File};

    fn read(text: &str, variables: &[(&str, &str)]) -> Result<(Config, String), String> {
        let variables = super::variables(variables.iter().map(|(name, value)| (name.into(), value.into())));
        let checked = Config::read(File::with_variables("f", text, Some(variables)));
        checked
            .map(|checked| (checked.config, checked.warnings.join("\n")))
            .map_err(|error| error.0.join("\n"))
    }

    #[test]
    fn variables_override_the_file() {
        let variables = [
            ("HOLDFAST_S3", "0.0.0.0:80\r"),
            ("HOLDFAST_ENCRYPT", "Yes"),
            ("HOLDFAST_LIFECYCLE_DAY", "5"),
            ("HOLDFAST_EC", "1+1"),
            ("HOLDFAST_DEVICES", "/a, /b,"),
            ("HOLDFAST_ACCESS_KEY", "root"),
            ("HOLDFAST_SECRET_KEY", "a-long-secret"),
            ("HOLDFAST_WEB", ""),
            ("HOLDFAST_PORT", "tcp://10.0.0.1:9000"),
            ("HOLDFAST_LOG", "debug"),
        ];
        let file = "data = 'd'\ns3 = '127.0.0.1:1'\n[[device]]\ndir = '/old'";
        let (config, warnings) = read(file, &variables).expect("valid");
        assert_eq!((config.s3.port(), config.door.encrypt, config.lifecycle_day.as_secs()), (80, true, 5));
        let dirs: Vec<_> = config.devices.iter().map(|device| device.dir.display().to_string()).collect();
        assert_eq!(dirs, ["/a", "/b"]);
        assert_eq!(config.keys, Some(("root".into(), "a-long-secret".into())));
        assert_eq!((config.web.is_none(), warnings.as_str()), (true, ""));
    }

    #[test]
    fn without_devices_they_are_made_in_the_data_directory() {
        let (config, _) = read("", &[("HOLDFAST_DATA", "/data")]).expect("valid");
        assert_eq!(config.devices.len(), 6);
        assert!(config.devices.iter().all(|device| device.dir.starts_with("/data")));
    }

    #[test]
    fn errors_name_the_variable() {
        let variables = [
            ("HOLDFAST_S3", "9000"),
            ("HOLDFAST_ENCRYPT", "maybe"),
            ("HOLDFAST_GC_GRACEE", "1h"),
            ("HOLDFAST_DEVICE", "/a"),
            ("HOLDFAST_REGION", "x"),
            ("HOLDFAST_SECRET_KEY", "not-for-logs"),
            ("HOLDFAST_CLUSTER_SECRET", "not-for-logs"),
        ];
        let error = read("", &variables).expect_err("errors");
        for expected in [
            "the key `data` is missing: set HOLDFAST_DATA",
            "HOLDFAST_S3: \"9000\" is not an IP address and port",
            "HOLDFAST_ENCRYPT: \"maybe\" is not true or false",
            "HOLDFAST_GC_GRACEE: unknown variable: did you mean HOLDFAST_GC_GRACE?",
            "HOLDFAST_DEVICE: list the directories in HOLDFAST_DEVICES",
            "HOLDFAST_REGION: warning: ",
            "HOLDFAST_SECRET_KEY: secret_key needs access_key",
            "HOLDFAST_CLUSTER_SECRET: `cluster_secret` is a key of cluster hosts",
        ] {
            assert!(error.contains(expected), "{expected:?} is missing in {error}");
        }
        assert!(!error.contains("not-for-logs"), "{error}");
    }
}
