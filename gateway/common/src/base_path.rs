//! The path under which a proxy offers the web port, such as `/holdfast`.

use std::{fmt, str::FromStr, sync::Arc};

/// It is repeated in every cookie, page and WebDAV entry.
const MAX_LENGTH: usize = 128;

/// First segments that the web port serves itself. Programs use them with or without the base.
const RESERVED: [&str; 5] = ["-", "api", "assets", "dav", "scim"];

/// Empty, or a path such as `/holdfast`. It needs no escaping in URLs, HTML or headers.
///
/// Every request on the web port has it as an extension, and a URI without it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BasePath(Arc<str>);

impl BasePath {
    /// A slash at the end is dropped, so `/` is the root.
    ///
    /// # Errors
    /// Says why `path` cannot be used.
    pub fn new(path: &str) -> Result<Self, String> {
        let path = path.strip_suffix('/').unwrap_or(path);
        if path.is_empty() {
            return Ok(Self::default());
        }
        let Some(segments) = path.strip_prefix('/') else {
            return Err("write a path that begins with a slash, such as /holdfast".to_owned());
        };
        if path.len() > MAX_LENGTH {
            return Err(format!("the path can have at most {MAX_LENGTH} characters"));
        }
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.~".contains(&byte);
        if segments.split('/').any(|part| ["", ".", ".."].contains(&part) || !part.bytes().all(is_plain)) {
            return Err("write names of letters, digits and - _ . ~ between single slashes".to_owned());
        }
        match segments.split('/').next().filter(|first| RESERVED.contains(first)) {
            Some(first) => Err(format!("the web port uses /{first} itself: choose another path")),
            None => Ok(Self(path.into())),
        }
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The rest of `path` if its first segments are the base. The rest is empty or begins with a slash.
    pub fn strip<'a>(&self, path: &'a str) -> Option<&'a str> {
        path.strip_prefix(self.as_str()).filter(|rest| rest.is_empty() || rest.starts_with('/'))
    }
}

impl FromStr for BasePath {
    type Err = String;

    fn from_str(path: &str) -> Result<Self, String> {
        Self::new(path)
    }
}

impl fmt::Display for BasePath {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_plain_paths_are_accepted() {
        for (path, stored) in [("", ""), ("/", ""), ("/files/", "/files"), ("/a/b-1.x", "/a/b-1.x")] {
            assert_eq!(BasePath::new(path).unwrap().as_str(), stored);
        }
        let long = "/a".repeat(MAX_LENGTH);
        for path in
            ["a", "//", "//a", "/a//b", "/a/..", "/a b", "/a\"", "/a;b", "/ä", "/api", "/dav/x", &long]
        {
            assert!(BasePath::new(path).is_err(), "{path}");
        }
    }

    #[test]
    fn only_whole_segments_are_stripped() {
        let base = BasePath::new("/files").unwrap();
        let cases = [("/files", Some("")), ("/files/files", Some("/files")), ("/files2", None), ("/", None)];
        for (path, rest) in cases {
            assert_eq!(base.strip(path), rest);
        }
    }
}
