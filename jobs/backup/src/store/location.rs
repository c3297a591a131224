//! Parses, checks and prints the address of a backup.

use super::{Location, StoreError};
use holdfast_gateway_common::REGION;
use holdfast_meta_raft_machine::records::{BackupTarget, RemoteAccess};
use reqwest::Url;
use std::{
    fmt,
    path::{self, Path},
};

/// S3 keys have at most 1,024 bytes, and the backup's own names need about 100.
const PREFIX_BYTES_MAX: usize = 512;

const FORMS: &str = "use https://HOST[:PORT]/BUCKET[/PREFIX], s3://BUCKET[/PREFIX], file:///PATH or a path";

fn error(text: &str) -> StoreError {
    StoreError(text.to_owned())
}

/// Whether a part of a name means the same in a URL, in a listing and on a disk.
fn is_plain(part: &str) -> bool {
    !["", ".", ".."].contains(&part)
        && part.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
}

/// Returns the prefix without a leading `/`, and with a trailing one unless it is empty.
///
/// # Errors
/// If it is too long, or has an empty part, `.`, `..` or a special character.
pub fn normalize_prefix(prefix: &str) -> Result<String, StoreError> {
    let prefix = prefix.trim_matches('/');
    if prefix.is_empty() {
        Ok(String::new())
    } else if prefix.len() > PREFIX_BYTES_MAX {
        Err(StoreError(format!("the prefix is longer than {PREFIX_BYTES_MAX} bytes: choose a shorter one")))
    } else if prefix.split('/').all(is_plain) {
        Ok(format!("{prefix}/"))
    } else {
        Err(error(
            "the prefix is not valid: use ASCII letters, digits, '-', '_' and '.', with single slashes between the \
             parts. A part cannot be '.' or '..'",
        ))
    }
}

/// The server's address. Errors do not repeat it, because it may hold a secret.
pub(super) fn endpoint(url: &str) -> Result<Url, StoreError> {
    let is_bare = |parsed: &Url| {
        ["http", "https"].contains(&parsed.scheme()) && parsed.path() == "/" && !url.contains(['@', '?', '#'])
    };
    let parsed = Url::parse(url).ok().filter(is_bare);
    parsed.ok_or_else(|| error("the S3 server's address must be https://HOST[:PORT] or http://HOST[:PORT]"))
}

fn s3(access: RemoteAccess, bucket: &str, prefix: &str) -> Result<Location, StoreError> {
    endpoint(&access.url)?;
    if !is_plain(bucket) {
        return Err(error(
            "the bucket's name is missing or not valid: use ASCII letters, digits, '-', '_' and '.'",
        ));
    }
    Ok(Location::S3 { access, bucket: bucket.to_owned(), prefix: normalize_prefix(prefix)? })
}

fn directory(path: &Path) -> Result<Location, StoreError> {
    let absolute = path::absolute(path);
    let absolute =
        absolute.map_err(|cause| StoreError(format!("the backup's path is not valid ({cause}): {FORMS}")))?;
    Ok(Location::Directory(absolute.components().collect()))
}

/// `variable` reads the environment.
pub(super) fn parse(
    url: &str,
    region: Option<&str>,
    variable: &dyn Fn(&str) -> Option<String>,
) -> Result<Location, StoreError> {
    let Some((scheme, rest)) = url.split_once("://") else {
        let first = url.split('/').next().unwrap_or_default();
        if !first.starts_with('.') && first.contains(['.', ':']) && !Path::new(url).exists() {
            return Err(StoreError(format!(
                "the backup's address has no scheme, and is no directory: {FORMS}"
            )));
        }
        return directory(Path::new(url));
    };
    let scheme = scheme.to_ascii_lowercase();
    let malformed = || StoreError(format!("the backup's address is not valid: {FORMS}"));
    if scheme == "file" {
        let parsed = Url::parse(url).ok().filter(|_| !rest.is_empty() && !rest.contains(['?', '#']));
        return directory(&parsed.and_then(|parsed| parsed.to_file_path().ok()).ok_or_else(malformed)?);
    }
    if rest.contains(['@', '?']) {
        return Err(error(
            "the backup's address cannot hold credentials or a query: set AWS_ACCESS_KEY_ID and \
             AWS_SECRET_ACCESS_KEY instead",
        ));
    }
    let variable = |name: &str| variable(name).filter(|value| !value.is_empty());
    let region = region.map(str::to_owned).or_else(|| variable("AWS_REGION"));
    let region = region.or_else(|| variable("AWS_DEFAULT_REGION")).unwrap_or_else(|| REGION.to_owned());
    if !is_plain(&region) {
        return Err(error("the region is not valid: use a name such as us-east-1"));
    }
    let (url, path) = match &*scheme {
        "http" | "https" => {
            let (host, path) = rest.split_once('/').unwrap_or((rest, ""));
            (format!("{scheme}://{host}"), path)
        }
        "s3" => {
            let domain = if region.starts_with("cn-") { "amazonaws.com.cn" } else { "amazonaws.com" };
            let given = variable("AWS_ENDPOINT_URL_S3").or_else(|| variable("AWS_ENDPOINT_URL"));
            (given.unwrap_or_else(|| format!("https://s3.{region}.{domain}")), rest)
        }
        _ => return Err(malformed()),
    };
    if variable("AWS_SESSION_TOKEN").is_some() {
        return Err(error(
            "AWS_SESSION_TOKEN is set, but the cluster stores the backup's credentials and temporary ones expire. \
             Unset it and use a permanent access key",
        ));
    }
    let Some((access_key, secret_key)) = variable("AWS_ACCESS_KEY_ID").zip(variable("AWS_SECRET_ACCESS_KEY"))
    else {
        return Err(error(
            "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY to the credentials of the backup's bucket",
        ));
    };
    let url = endpoint(&url)?.origin().ascii_serialization();
    let (bucket, prefix) = path.split_once('/').unwrap_or((path, ""));
    s3(RemoteAccess { url, region, access_key, secret_key }, bucket, prefix)
}

impl Location {
    /// The location in a cluster's settings.
    ///
    /// # Errors
    /// If the address is not valid, or an S3 target has no `access`.
    pub fn of(target: &BackupTarget, access: Option<&RemoteAccess>) -> Result<Self, StoreError> {
        match (target, access) {
            (BackupTarget::S3 { bucket, prefix, .. }, Some(access)) => s3(access.clone(), bucket, prefix),
            (BackupTarget::S3 { remote, .. }, None) => Err(StoreError(format!(
                "the backup has no credentials for the remote {remote}: add the remote and enable the backup again"
            ))),
            (BackupTarget::Directory { path }, _) if Path::new(path).is_absolute() => {
                directory(Path::new(path))
            }
            (BackupTarget::Directory { path }, _) => Err(StoreError(format!(
                "the backup's directory must be an absolute path, and {path:?} is not"
            ))),
        }
    }

    /// The location that a user names. The credentials come from the `AWS_*` environment variables.
    ///
    /// # Errors
    /// If the address is not valid, or the credentials are missing, temporary or in the address.
    pub fn parse(url: &str, region: Option<&str>) -> Result<Self, StoreError> {
        parse(url, region, &|name| std::env::var(name).ok())
    }
}

/// The URL that [`Location::parse`] takes.
impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::S3 { access, bucket, prefix } => {
                let server =
                    endpoint(&access.url).map(|url| url.origin().ascii_serialization()).unwrap_or_default();
                f.write_str(format!("{server}/{bucket}/{prefix}").trim_end_matches('/'))
            }
            Self::Directory(root) => match Url::from_file_path(root) {
                Ok(url) => f.write_str(url.as_str()),
                Err(()) => write!(f, "{}", root.display()),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{RngExt, SeedableRng, rngs::StdRng};

    fn parse_with(url: &str, variables: &[(&str, &str)]) -> Result<Location, StoreError> {
        let credentials = [("AWS_ACCESS_KEY_ID", "key"), ("AWS_SECRET_ACCESS_KEY", "hunter2")];
        parse(url, None, &|name| {
            let found = variables.iter().chain(&credentials).find(|(given, _)| *given == name);
            found.map(|(_, value)| (*value).to_owned())
        })
    }

    #[test]
    fn addresses_are_normalized() {
        let none = ("", "");
        for (url, variable, expected) in [
            ("https://far.example:9000/box/a/b/", none, "https://far.example:9000/box/a/b"),
            ("HTTP://far.example:80/box/", none, "http://far.example/box"),
            ("s3://box/a", none, "https://s3.us-east-1.amazonaws.com/box/a"),
            ("s3://box", ("AWS_DEFAULT_REGION", "eu-west-1"), "https://s3.eu-west-1.amazonaws.com/box"),
            ("s3://box/a", ("AWS_ENDPOINT_URL", "http://far.example/"), "http://far.example/box/a"),
            ("file:///mnt/my%20disk/", none, "file:///mnt/my%20disk"),
            ("/mnt/my disk", ("AWS_SESSION_TOKEN", "token"), "file:///mnt/my%20disk"),
        ] {
            assert_eq!(parse_with(url, &[variable]).unwrap().to_string(), expected);
        }
        let relative = Location::Directory(std::env::current_dir().unwrap().join("disk"));
        assert_eq!(parse_with("./disk", &[]).unwrap(), relative);
    }

    #[test]
    fn bad_addresses_are_refused_without_their_secrets() {
        let none = ("", "");
        for (url, variable, expected) in [
            ("https://key:hunter2@far.example/box", none, "cannot hold credentials"),
            ("s3://key:hunter2/x@box", none, "cannot hold credentials"),
            ("s3://box", ("AWS_ENDPOINT_URL", "http://key:hunter2@far.example"), "server's address"),
            ("s3://box", ("AWS_SESSION_TOKEN", "hunter2"), "permanent access key"),
            ("s3://box", ("AWS_ACCESS_KEY_ID", ""), "set AWS_ACCESS_KEY_ID"),
            ("s3://box", ("AWS_REGION", "a/b"), "region"),
            ("https://far.example", none, "bucket's name"),
            ("https://far.example/box/a/../b", none, "prefix"),
            ("https://far.example/box/a//b", none, "prefix"),
            ("far.example:9000/box", none, "no scheme"),
            ("ftp://far.example/box", none, "file:///PATH"),
            ("file://mnt/disk", none, "file:///PATH"),
            ("", none, "file:///PATH"),
        ] {
            let StoreError(text) = parse_with(url, &[variable]).unwrap_err();
            assert!(text.contains(expected) && !text.contains("hunter2"), "{url}: {text}");
        }
    }

    #[test]
    fn a_printed_location_parses_to_itself() {
        let starts = ["https://far.example/", "http://", "s3://", "file:///", "/"];
        let parts = ["a", "b.c", "box", "/", "/", "-", "%20", " ", "@", "?", "#", "\u{fc}"];
        let mut random = StdRng::seed_from_u64(1);
        for _ in 0..2000 {
            let mut url = starts[random.random_range(0..starts.len())].to_owned();
            for _ in 0..random.random_range(0..6) {
                url.push_str(parts[random.random_range(0..parts.len())]);
            }
            if let Ok(location) = parse_with(&url, &[]) {
                assert_eq!(parse_with(&location.to_string(), &[]).ok(), Some(location), "{url}");
            }
        }
    }
}
