//! What MinIO does for every bucket without a bucket setting. A bucket has these defaults only if it was given them.

use holdfast_meta_raft_machine::records::BucketConfig;
use s3s::dto::{CORSConfiguration, CORSRule};
use serde::{Deserialize, Serialize};

/// The bucket's document with a [`MinioDefaults`] as JSON.
pub const MINIO_DEFAULTS: &str = "minio-defaults";

pub const CORS_VARIABLE: &str = "MINIO_API_CORS_ALLOW_ORIGIN";
pub const EXPIRY_VARIABLE: &str = "MINIO_API_STALE_UPLOADS_EXPIRY";
pub const ENCRYPTION_VARIABLE: &str = "MINIO_KMS_AUTO_ENCRYPTION";

const UPLOAD_DAYS_MAX: u64 = 36_500;

/// A `*` exposes nothing to a page that sends credentials, so the headers that clients need are named too.
const EXPOSED_HEADERS: [&str; 8] = [
    "ETag",
    "Accept-Ranges",
    "Content-Disposition",
    "Content-Encoding",
    "Content-Range",
    "x-amz-request-id",
    "x-amz-version-id",
    "*",
];

/// A stored format. Besides these settings, such a bucket ignores slashes at the start of a key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MinioDefaults {
    /// The origins that browsers may send from, unless the bucket has a CORS configuration.
    pub cors_origins: Vec<String>,
    /// Days after which an unfinished upload is aborted, unless a lifecycle rule covers it.
    pub upload_days: u64,
    /// Whether new objects get SSE-S3, unless the bucket has a default encryption.
    pub encrypt: bool,
}

impl Default for MinioDefaults {
    fn default() -> Self {
        Self { cors_origins: vec!["*".to_owned()], upload_days: 1, encrypt: false }
    }
}

impl MinioDefaults {
    /// The defaults of a MinIO server whose settings `get` returns, by the names of their variables.
    ///
    /// # Errors
    /// If a value is malformed.
    pub fn from_settings(mut get: impl FnMut(&str) -> Option<String>) -> Result<Self, String> {
        let mut defaults = Self::default();
        if let Some(origins) = get(CORS_VARIABLE) {
            defaults.cors_origins = origins.split(',').map(|origin| origin.trim().to_owned()).collect();
        }
        if let Some(text) = get(EXPIRY_VARIABLE) {
            let expiry = humantime::parse_duration(text.trim())
                .map_err(|_| format!("{EXPIRY_VARIABLE}: {text:?} is not a duration, such as 48h"))?;
            defaults.upload_days = expiry.as_secs().div_ceil(24 * 60 * 60).clamp(1, UPLOAD_DAYS_MAX);
        }
        if let Some(text) = get(ENCRYPTION_VARIABLE) {
            defaults.encrypt = match text.trim().to_ascii_lowercase().as_str() {
                "on" | "true" | "enabled" => true,
                "off" | "false" | "disabled" => false,
                _ => return Err(format!("{ENCRYPTION_VARIABLE}: {text:?} must be on or off")),
            };
        }
        Ok(defaults)
    }

    /// `None` if the text is malformed.
    pub fn parse(text: &str) -> Option<Self> {
        serde_json::from_str(text)
            .ok()
            .filter(|defaults: &Self| (1..=UPLOAD_DAYS_MAX).contains(&defaults.upload_days))
    }

    pub fn of(config: &BucketConfig) -> Option<Self> {
        Self::parse(config.documents.get(MINIO_DEFAULTS)?)
    }

    pub fn document(&self) -> String {
        serde_json::to_string(self).expect("it has only text and numbers")
    }

    pub(crate) fn cors(&self) -> CORSConfiguration {
        let texts = |texts: &[&str]| texts.iter().map(|text| (*text).to_owned()).collect::<Vec<_>>();
        let rule = CORSRule {
            allowed_headers: Some(texts(&["*"])),
            allowed_methods: texts(&["GET", "PUT", "HEAD", "POST", "DELETE"]),
            allowed_origins: self.cors_origins.clone(),
            expose_headers: Some(texts(&EXPOSED_HEADERS)),
            id: None,
            max_age_seconds: None,
        };
        CORSConfiguration { cors_rules: vec![rule] }
    }
}

/// The key that a bucket with MinIO's defaults means by `key`. A key of only slashes stays, because an empty one would name the bucket.
pub fn without_leading_slashes(key: &str) -> &str {
    Some(key.trim_start_matches('/')).filter(|rest| !rest.is_empty()).unwrap_or(key)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_read_or_refused() {
        let read = |name: &str, value: &str| {
            MinioDefaults::from_settings(|wanted| (wanted == name).then(|| value.to_owned()))
        };
        assert_eq!(read("", ""), Ok(MinioDefaults::default()));
        assert_eq!(
            read(CORS_VARIABLE, "https://a, https://b").unwrap().cors_origins,
            ["https://a", "https://b"]
        );
        for (text, days) in [("8s", 1), ("24h", 1), ("24h0m0s", 1), ("25h", 2), ("168h", 7)] {
            assert_eq!(read(EXPIRY_VARIABLE, text).unwrap().upload_days, days, "{text}");
        }
        assert!(read(ENCRYPTION_VARIABLE, "ON").unwrap().encrypt);
        assert!(read(ENCRYPTION_VARIABLE, "yes please").is_err() && read(EXPIRY_VARIABLE, "soon").is_err());
        assert_eq!(MinioDefaults::parse(r#"{"upload_days":0}"#), None);
    }
}
