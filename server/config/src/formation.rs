//! The settings of a cluster that forms itself from a shared secret.

use super::{file::File, from_str};
use holdfast_core::profile::Profile;
use std::fmt;

/// A server that a joining host reaches can guess the secret offline, so it must be long and random.
const SECRET_MIN: usize = 32;

/// The keys that only a host with a cluster secret has.
const KEYS: [&str; 5] = ["initial_hosts", "ec", "access_key", "secret_key", "secret_key_file"];

#[derive(Clone)]
pub struct Formation {
    /// Derived from the cluster secret.
    pub key: [u8; 32],
    /// The first pool is created when this many hosts have joined.
    pub initial_hosts: usize,
    pub profile: Option<Profile>,
    /// Generated if it is not given.
    pub root_key: Option<(String, String)>,
}

impl fmt::Debug for Formation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Formation").field("initial_hosts", &self.initial_hosts).finish_non_exhaustive()
    }
}

impl File<'_> {
    pub fn has_cluster_secret(&self) -> bool {
        self.has("cluster_secret") || self.has("cluster_secret_file")
    }

    /// Reads the cluster secret and the keys that go with it.
    pub fn formation(&mut self, members: &[String]) -> Option<Formation> {
        let has_secret = self.has_cluster_secret();
        let key =
            if self.variable("cluster_secret").is_some() { "cluster_secret" } else { "cluster_secret_file" };
        let secret = self.secret("cluster_secret", "cluster_secret_file");
        if !has_secret {
            for key in KEYS {
                let fix = match key {
                    "initial_hosts" | "ec" => "use \"holdfast pool create\"",
                    _ => "\"holdfast cluster init\" creates the root key",
                };
                self.reject(
                    key,
                    &format!("`{key}` is for a single host or needs `cluster_secret_file`: {fix}"),
                );
            }
            return None;
        }
        if secret.as_ref().is_some_and(|secret| secret.len() < SECRET_MIN) {
            let text = format!(
                "the cluster secret must have at least {SECRET_MIN} characters: generate one with \
                 \"openssl rand -hex 32\""
            );
            self.error(key, &text);
        }
        if members.is_empty() {
            self.error(key, "a cluster secret needs the addresses of the metadata members in `members`");
        }
        if let Some((_, twice)) =
            members.iter().enumerate().find(|(at, member)| members[..*at].contains(member))
        {
            self.error("members", &format!("{twice} is listed twice"));
        }
        Some(Formation {
            key: blake3::derive_key("holdfast 2026-12 cluster secret", secret.unwrap_or_default().as_bytes()),
            initial_hosts: self.number("initial_hosts").map_or(members.len(), |hosts| hosts as usize),
            profile: self.parsed("ec", from_str),
            root_key: self.root_key(),
        })
    }
}

/// The machine's name, without its domain.
pub fn machine_name() -> String {
    let name = rustix::system::uname().nodename().to_string_lossy().into_owned();
    name.split('.').next().unwrap_or_default().to_owned()
}

/// The member whose DNS name is `name`, with or without a domain.
pub fn member_named<'m>(members: &'m [String], name: &str) -> Option<&'m String> {
    let is_named = |member: &&String| {
        let host = member.rsplit_once(':').map_or(member.as_str(), |(host, _)| host);
        [Some(host), host.split('.').next()].into_iter().flatten().any(|part| part.eq_ignore_ascii_case(name))
    };
    members.iter().find(is_named)
}
