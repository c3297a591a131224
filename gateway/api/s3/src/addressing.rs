//! Which bucket a request's host names: virtual-hosted style, websites, and domains that are buckets' own.

use holdfast_gateway_common::{Peer, text::PATH};
use hyper::{HeaderMap, header::HOST};
use percent_encoding::utf8_percent_encode;
use s3s::{
    S3Result,
    host::{S3Host, VirtualHost},
};
use std::{future::Future, sync::Arc};

/// What a host is beyond the address of the whole service.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Named<'a> {
    /// The service: the path names the bucket.
    Nothing,
    /// A bucket, for programs.
    Bucket(&'a str),
    /// A bucket's website, for browsers.
    Website(&'a str),
    /// A domain of somebody's own, which may be a bucket's name.
    Foreign(&'a str),
}

/// The domains under which buckets are hosts.
#[derive(Debug, Clone, Default)]
pub struct Domains {
    under: Arc<[String]>,
    /// Another name of the service, which no bucket gets by being called so.
    own: Option<Arc<str>>,
}

tokio::task_local! {
    /// The bucket whose own domain the request of this task came to, as was found before it is read.
    static FOREIGN: Option<String>;
}

/// Carries a request out whose host is `bucket`'s own domain, where it is one.
pub async fn with_foreign<F: Future>(bucket: Option<String>, carried: F) -> F::Output {
    FOREIGN.scope(bucket, carried).await
}

/// A host's name as it is compared: in lower case, without its port and the dot that may end it.
pub fn host_name(host: &str) -> String {
    let name = match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => name,
        Some(_) | None => host,
    };
    name.strip_suffix('.').unwrap_or(name).to_ascii_lowercase()
}

/// Where an object is found, in the words in which the request with these headers found its bucket.
pub fn address_of(headers: &HeaderMap, peer: Option<Peer>, bucket: &str, key: &str) -> String {
    let host = headers.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    let scheme = if peer.is_some_and(|peer| peer.is_secure()) { "https" } else { "http" };
    let key = utf8_percent_encode(key, PATH);
    match host_name(host).starts_with(&format!("{bucket}.")) || host_name(host) == bucket {
        true => format!("{scheme}://{host}/{key}"),
        false => format!("{scheme}://{host}/{bucket}/{key}"),
    }
}

impl Domains {
    /// # Errors
    /// Which of them is no domain.
    pub fn new(domains: &[String]) -> Result<Self, String> {
        let good = |domain: &String| {
            let plain =
                |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b".-".contains(&byte);
            !domain.is_empty() && !domain.starts_with('.') && domain.bytes().all(plain)
        };
        match domains.iter().find(|domain| !good(domain)) {
            Some(bad) => Err(format!(
                "{bad:?} is not a valid domain: it must be in lower case, without a port or a leading dot"
            )),
            None => {
                // The longest first: one may lie in another.
                let mut domains = domains.to_vec();
                domains.sort_by_key(|domain| std::cmp::Reverse(domain.len()));
                Ok(Self { under: domains.into(), own: None })
            }
        }
    }

    /// The same for a service that people know by an address of its own.
    #[must_use]
    pub fn known_at(self, url: &str) -> Self {
        let host = url.split_once("://").map_or(url, |(_, rest)| rest);
        let host = host.split(['/', '?', '#']).next().unwrap_or_default();
        Self { own: Some(host_name(host).into()), ..self }
    }

    /// The first label of a host name outside the configured domains, which a client may have meant as a bucket.
    pub fn possible_bucket<'a>(&self, name: &'a str) -> Option<&'a str> {
        let is_own = self.own.as_deref() == Some(name) || self.under.iter().any(|domain| domain == name);
        let is_address = name.parse::<std::net::IpAddr>().is_ok();
        name.split_once('.').map(|(label, _)| label).filter(|_| !is_own && !is_address)
    }

    /// What a host names, as [`host_name`] gives it.
    pub fn named<'a>(&self, name: &'a str) -> Named<'a> {
        if name.is_empty()
            || self.own.as_deref() == Some(name)
            || name.starts_with('[')
            || name.parse::<std::net::IpAddr>().is_ok()
        {
            return Named::Nothing;
        }
        for domain in self.under.iter() {
            let Some(rest) = name.strip_suffix(domain.as_str()) else { continue };
            if rest.is_empty() {
                return Named::Nothing;
            }
            let Some(bucket) = rest.strip_suffix('.') else { continue };
            // BUCKET.s3-website.DOMAIN, or with a region behind a dash or a dot as AWS has them.
            let website = bucket.find(".s3-website").filter(|at| {
                let rest = &bucket[at + ".s3-website".len()..];
                rest.is_empty() || (rest.starts_with(['.', '-']) && !rest[1..].contains('.'))
            });
            return match website {
                Some(at) => Named::Website(&bucket[..at]),
                None => Named::Bucket(bucket),
            };
        }
        // Without domains of its own the service has no other names to be told from.
        if self.under.is_empty() || !name.contains('.') { Named::Nothing } else { Named::Foreign(name) }
    }
}

/// Domains as s3s asks for them.
pub struct Hosts(pub Domains);

impl S3Host for Hosts {
    fn parse_host_header<'a>(&'a self, host: &'a str) -> S3Result<VirtualHost<'a>> {
        let name = host_name(host);
        let foreign =
            |name: &str| FOREIGN.try_with(|bucket| bucket.as_deref() == Some(name)).unwrap_or(false);
        Ok(match self.0.named(&name) {
            Named::Bucket(bucket) => VirtualHost::new(host).with_bucket(bucket.to_owned()),
            Named::Foreign(name) if foreign(name) => VirtualHost::new(host).with_bucket(name.to_owned()),
            Named::Nothing | Named::Website(_) | Named::Foreign(_) => VirtualHost::new(host),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_name_buckets_under_the_domains_alone() {
        let domains = Domains::new(&["s3.example.com", "localhost", "eu.s3.example.com"].map(str::to_owned))
            .expect("domains");
        for (host, expected) in [
            ("s3.example.com", Named::Nothing),
            ("s3.example.com:9000", Named::Nothing),
            ("b.s3.example.com:9000", Named::Bucket("b")),
            ("a.b.s3.example.com", Named::Bucket("a.b")),
            ("b.localhost:80", Named::Bucket("b")),
            ("b.s3-website.localhost", Named::Website("b")),
            ("b.c.s3-website-us-east-1.s3.example.com", Named::Website("b.c")),
            ("b.s3-website.us-east-1.s3.example.com", Named::Website("b")),
            ("xs3.example.com", Named::Foreign("xs3.example.com")),
            ("www.example.org:9000", Named::Foreign("www.example.org")),
            ("storage", Named::Nothing),
            ("127.0.0.1:9000", Named::Nothing),
            ("[::1]:9000", Named::Nothing),
            ("", Named::Nothing),
            ("B.S3.Example.COM.:9000", Named::Bucket("b")),
            ("b.eu.s3.example.com", Named::Bucket("b")),
        ] {
            assert_eq!(domains.named(&host_name(host)), expected, "{host}");
        }
        assert_eq!(Domains::default().named("b.s3.example.com"), Named::Nothing);
        let known = domains.known_at("https://files.example.org:8443/");
        assert_eq!(known.named("files.example.org"), Named::Nothing, "no bucket takes the service's name");
        assert_eq!(known.named("www.files.example.org"), Named::Foreign("www.files.example.org"));
        assert!(Domains::new(&["Example.com".to_owned()]).is_err());
    }
}
