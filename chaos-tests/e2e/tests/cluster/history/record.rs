//! The test's own record of what the site has acknowledged.

use super::site::{BUCKETS, Site};
use crate::common::{Client, eventually, hosts::Host, noise, random::Rng};
use std::time::Duration;

struct Object {
    path: String,
    seed: u64,
    size: usize,
}

#[derive(Default)]
pub struct Record {
    objects: Vec<Object>,
    /// Access keys with their secrets. The first `revoked` of them are deleted.
    keys: Vec<(String, String)>,
    revoked: usize,
}

/// The status of an answer, or `None` if the host gives none soon.
fn status(client: Client, path: &str) -> Option<u16> {
    let answer = client.with_patience(Duration::from_millis(300)).try_request("GET", path, &[], &[], b"");
    answer.ok().map(|answer| answer.status)
}

impl Record {
    /// Writes to each partition an object that lives in the metadata, and one that has shards.
    pub fn write(&mut self, site: &Site, rng: &mut Rng) {
        let running = Vec::from_iter(site.hosts.iter().filter(|host| host.process().is_some()));
        for (bucket, size) in BUCKETS.iter().flat_map(|bucket| [(bucket, 100), (bucket, 150_000)]) {
            let object = Object { path: format!("/{bucket}/{}", self.objects.len()), seed: rng.bits(), size };
            let client = site.operator.client(rng.pick(&running).expect("a running host"));
            // S3 clients repeat a request after 503, which an election can cause.
            eventually("a write is acknowledged", || {
                let status = client.request("PUT", &object.path, &[], &noise(object.seed, size)).status;
                assert!([200, 503].contains(&status), "{}: {status}", object.path);
                status == 200
            });
            self.objects.push(object);
        }
    }

    pub fn create_key(&mut self, site: &Site) {
        let key = site.operator.json(&["key", "create", "--user", "leaver"]);
        let field = |name: &str| key[name].as_str().expect("a key").to_owned();
        self.keys.push((field("access_key"), field("secret_key")));
        eventually("the key works", || self.use_key(&site.hosts[0], self.keys.len() - 1) == Some(200));
    }

    pub fn revoke_key(&mut self, site: &Site) {
        site.operator.order(&["key", "delete", &self.keys[self.revoked].0]);
        self.revoked += 1;
    }

    fn use_key(&self, host: &Host, key: usize) -> Option<u16> {
        status(Client::with_keys(&host.s3, &self.keys[key].0, &self.keys[key].1), "/")
    }

    /// The host may refuse to serve, but it must not serve an older state.
    pub fn check_not_outdated(&self, site: &Site, host: &Host) {
        for object in self.objects.iter().rev().take(2 * BUCKETS.len()).filter(|object| object.size < 1000) {
            let status = status(site.operator.client(host), &object.path);
            assert_ne!(status, Some(404), "{} says that {} does not exist", host.name, object.path);
        }
        if let Some(key) = self.revoked.checked_sub(1) {
            assert_ne!(self.use_key(host, key), Some(200), "{} accepts the revoked key {key}", host.name);
        }
    }

    /// The host must serve all that was acknowledged.
    pub fn check(&self, site: &Site, host: &Host) {
        for Object { path, seed, size } in &self.objects {
            let answer = site.operator.client(host).request("GET", path, &[], b"");
            assert_eq!(answer.status, 200, "{path} on {}: {}", host.name, answer.text());
            assert!(answer.body == noise(*seed, *size), "{path} differs on {}", host.name);
        }
        for (access_key, secret_key) in &self.keys[..self.revoked] {
            let answer = Client::with_keys(&host.s3, access_key, secret_key).request("GET", "/", &[], b"");
            assert_eq!(answer.status, 403, "{} accepts a revoked key", host.name);
        }
    }
}
