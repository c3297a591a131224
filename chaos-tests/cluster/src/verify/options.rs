//! The command line of `verify`.

use crate::workload::LARGEST_OBJECT;
use clap::value_parser;
use std::path::PathBuf;
use url::Url;

/// The end of `verify --help`.
pub const AFTER_HELP: &str = "\
Keys come from AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and, if set, AWS_SESSION_TOKEN.
Only one new bucket, holdfast-verify-<random>, is used.

Exit codes:
  0  pass: no data was lost or wrong, and no request failed after its retry
  1  data was lost or wrong, or could not be read back
  2  the check could not be made
  3  outage: all data is intact, but requests failed after their retry";

/// The options of `verify`.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// S3 endpoint, such as https://s3.example.com:9000; repeat it or separate several with commas
    #[arg(long, value_name = "URL", required = true, value_delimiter = ',', value_parser = endpoint)]
    pub(super) endpoint: Vec<Url>,
    /// How long to run [default: until SIGINT or SIGTERM]
    #[arg(long, value_name = "N", value_parser = value_parser!(u64).range(1..))]
    pub(super) seconds: Option<u64>,
    /// Also write the report to this file, as JSON
    #[arg(long, value_name = "FILE")]
    pub(super) report: Option<PathBuf>,
    /// Keep the bucket and its objects
    #[arg(long)]
    pub(super) keep: bool,
    /// Number of concurrent clients
    #[arg(long, value_name = "N", default_value_t = 6, value_parser = value_parser!(u16).range(1..=256))]
    pub(super) clients: u16,
    /// Size of the largest objects, such as 64KiB
    #[arg(long, value_name = "SIZE", default_value_t = LARGEST_OBJECT, value_parser = object_size)]
    pub(super) max_object_size: u64,
    /// After writing this much, write only objects of up to 2 KB
    #[arg(long, value_name = "SIZE", default_value = "1GiB", value_parser = size)]
    pub(super) write_budget: u64,
    /// Fail a request after this many seconds without progress
    #[arg(long, value_name = "SECONDS", default_value_t = 15, value_parser = value_parser!(u64).range(1..=3600))]
    pub(super) timeout: u64,
    /// Wait this many milliseconds before the retry
    #[arg(long, value_name = "MS", default_value_t = 500, value_parser = value_parser!(u64).range(..=60_000))]
    pub(super) retry_pause: u64,
    /// At the end, keep retrying unreadable objects for this many seconds
    #[arg(long, value_name = "SECONDS", default_value_t = 60, value_parser = value_parser!(u64).range(..=86_400))]
    pub(super) settle: u64,
    /// PEM file of the certificate authorities to trust, instead of the system's
    #[arg(long, value_name = "FILE", env = "AWS_CA_BUNDLE")]
    pub(super) ca_bundle: Option<PathBuf>,
}

fn endpoint(text: &str) -> Result<Url, String> {
    let expected = "expected http://HOST[:PORT] or https://HOST[:PORT], without a bucket, path or user";
    let url = Url::parse(text.trim()).map_err(|_| expected)?;
    let bare = url.as_str() == format!("{}/", url.origin().ascii_serialization());
    if bare && matches!(url.scheme(), "http" | "https") { Ok(url) } else { Err(expected.to_owned()) }
}

fn size(text: &str) -> Result<u64, String> {
    holdfast_core::size::parse(text, 1)
}

fn object_size(text: &str) -> Result<u64, String> {
    // Every client holds an object in memory, twice.
    Some(size(text)?)
        .filter(|size| (1..=256 << 20).contains(size))
        .ok_or("expected 1 byte to 256MiB".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoints_and_sizes_are_parsed_or_refused() {
        for good in ["http://a", " https://a:443/", "http://[::1]:9000"] {
            assert!(endpoint(good).is_ok(), "{good}");
        }
        for bad in ["", "a:9000", "ftp://a", "http://a/photos", "http://user:secret@a", "http://a?x"] {
            assert!(endpoint(bad).is_err(), "{bad}");
        }
        assert_eq!(["7", "64KiB", "1.5 MB"].map(size), [Ok(7), Ok(65_536), Ok(1_500_000)]);
        for bad in ["", "0", "-1", "KB", "1XB", "1GiB", "1é"] {
            assert!(object_size(bad).is_err(), "{bad}");
        }
    }
}
