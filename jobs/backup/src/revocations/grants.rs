//! All that grants access in one partition's metadata, and the commands that take it away.

use holdfast_core::{
    ids::BucketId,
    kv::{KvError, View},
};
use holdfast_gateway_bucket::kinds;
use holdfast_gateway_identity::{
    change::Pair,
    revocation::later::{self, Report, Snapshot},
};
use holdfast_meta_raft_machine::{
    ask::{AccessKeys, Question},
    command::{Command, LinkEdit, ShareChange},
    people, query,
    records::{AccessKey, AdminToken, Bucket, BucketConfig, Link},
    trash,
};
use std::collections::BTreeMap;

#[derive(Clone)]
pub(super) struct Grants {
    pub identities: Snapshot,
    founding_keys: Vec<AccessKey>,
    admin_tokens: BTreeMap<[u8; 32], AdminToken>,
    buckets: BTreeMap<BucketId, BucketGrants>,
}

#[derive(Clone)]
struct BucketGrants {
    bucket: Bucket,
    config: BucketConfig,
    links: BTreeMap<[u8; 32], Link>,
    /// By guest.
    shares: BTreeMap<String, Vec<Share>>,
}

#[derive(Clone)]
struct Share {
    path: Vec<u8>,
    writes: bool,
    issuer: Option<String>,
    /// Stays the same in a rename: a file share's number, or when a folder was shared. 0 if that is not known.
    mark: u64,
}

impl Share {
    /// The same share in `then`. It is one of `now`.
    fn among<'a>(&self, now: &[Self], then: &'a [Self]) -> Option<&'a Self> {
        let is_moved = |other: &&Self| {
            (self.mark != 0 && other.mark == self.mark || trash::former_path(&other.path) == Some(&self.path))
                && now.iter().all(|sibling| sibling.path != other.path)
        };
        then.iter().find(|other| other.path == self.path).or_else(|| then.iter().find(is_moved))
    }
}

impl Grants {
    pub fn read(state: &dyn View) -> Result<Self, KvError> {
        let mut buckets = BTreeMap::new();
        for bucket in query::buckets(state)? {
            let (id, mut shares) = (bucket.id, BTreeMap::<String, Vec<Share>>::new());
            for (_, guest, folders) in people::shares(state, Some(id), None)? {
                let folders = folders.0.into_iter();
                let folders = folders.map(|of| Share {
                    path: of.path,
                    writes: of.writes,
                    issuer: of.issuer,
                    mark: of.granted_ms,
                });
                shares.insert(guest, folders.collect());
            }
            for (_, mark, of) in people::file_shares(state, Some(id), None)? {
                shares.entry(of.user).or_default().push(Share {
                    path: of.path,
                    writes: of.writes,
                    issuer: of.issuer,
                    mark,
                });
            }
            buckets.insert(
                id,
                BucketGrants {
                    bucket,
                    config: query::bucket_config(state, id)?,
                    links: BTreeMap::new(),
                    shares,
                },
            );
        }
        let (mut after, mut has_more) = (Vec::new(), true);
        while has_more {
            let page;
            (page, has_more) = people::all_links(state, &after)?;
            for found in page {
                if let Some(bucket) = buckets.get_mut(&found.bucket_id()) {
                    bucket.links.insert(found.id, found.link);
                }
                after = found.position;
            }
        }
        Ok(Self {
            identities: query::identities(state)?.into_iter().collect(),
            founding_keys: AccessKeys {}.answer(state)?,
            admin_tokens: query::admin_tokens(state)?.into_iter().collect(),
            buckets,
        })
    }

    /// Takes away what was revoked between `before` and `after`. Returns the commands for all but the identities.
    pub fn carry_over(&mut self, before: &Self, after: &Self, report: &mut Report) -> Vec<Command> {
        later::carry_over(&mut self.identities, &before.identities, &after.identities, report);
        let mut out = Output { report, commands: Vec::new() };
        if before.founding_keys == self.founding_keys && after.founding_keys != self.founding_keys {
            let Pair { access, secret } = Pair::random();
            let replace = Command::ReplaceFoundingKey { key: AccessKey { access, secret } };
            out.revoke(replace, "the configured root key was changed".to_owned());
        }
        for (&hash, token) in &self.admin_tokens {
            if before.admin_tokens.contains_key(&hash) && !after.admin_tokens.contains_key(&hash) {
                out.revoke(
                    Command::DropAdminToken { hash },
                    format!("admin token {:?} was revoked", token.name),
                );
            }
        }
        for (id, own) in &mut self.buckets {
            match (before.buckets.get(id), after.buckets.get(id)) {
                (Some(before), Some(after)) => {
                    own.carry_links(before, after, &mut out);
                    own.carry_shares(before, after, &mut out);
                    own.carry_settings(before, after, &mut out);
                }
                (Some(_), None) => out.review(format!(
                    "bucket {} was deleted, and returns with its policy, shares and links",
                    own.bucket.name
                )),
                (None, _) => {}
            }
        }
        out.commands
    }
}

struct Output<'a> {
    report: &'a mut Report,
    commands: Vec<Command>,
}

impl Output<'_> {
    fn revoke(&mut self, command: Command, sentence: String) {
        self.commands.push(command);
        self.report.revoked.insert(sentence);
    }

    fn review(&mut self, sentence: String) {
        self.report.to_review.insert(sentence);
    }
}

fn show(bucket: &Bucket, path: &[u8]) -> String {
    format!("{:?}", format!("{}/{}", bucket.name, String::from_utf8_lossy(&trash::labelled_path(path))))
}

impl BucketGrants {
    fn carry_links(&mut self, before: &Self, after: &Self, out: &mut Output<'_>) {
        let bucket = self.bucket.id;
        for (&id, own) in &mut self.links {
            let Some(old) = before.links.get(&id) else { continue };
            let what = format!("a link of {} to {}", own.creator, show(&self.bucket, &own.path));
            let is_replaced =
                |new: &Link| own.password.is_some() && new.password.is_some() && new.password != old.password;
            let Some(new) = after.links.get(&id).filter(|new| !is_replaced(new)) else {
                out.revoke(
                    Command::RemoveLink { bucket, id },
                    format!("{what} was removed, or got another password"),
                );
                continue;
            };
            let lower = |a: Option<u64>, b: Option<u64>| a.into_iter().chain(b).min();
            let (password, until_ms, downloads) = (
                own.password.clone().or(new.password.clone()),
                lower(own.until_ms, new.until_ms),
                lower(own.downloads, new.downloads),
            );
            if (&password, until_ms, downloads) != (&own.password, own.until_ms, own.downloads) {
                (own.password, own.until_ms, own.downloads) = (password.clone(), until_ms, downloads);
                let edit = LinkEdit {
                    bucket,
                    id,
                    password: Some(password),
                    until_ms: Some(until_ms),
                    downloads: Some(downloads),
                };
                out.revoke(
                    Command::EditLink(Box::new(edit)),
                    format!("{what} got a password or a lower limit"),
                );
            }
        }
    }

    fn carry_shares(&mut self, before: &Self, after: &Self, out: &mut Output<'_>) {
        let command = |change| Command::ChangeShares { bucket: self.bucket.id, change };
        for (guest, shares) in &mut self.shares {
            let [before, after] =
                [before, after].map(|of| of.shares.get(guest).map_or(&[][..], Vec::as_slice));
            let all = shares.clone();
            shares.retain_mut(|own| {
                let Some(old) = own.among(&all, before) else { return true };
                let new = old.among(before, after);
                if new.is_some_and(|new| new.writes || !old.writes || !own.writes) {
                    return true;
                }
                let (path, guest) = (own.path.clone(), guest.clone());
                let what = format!("the share of {} with {guest}", show(&self.bucket, &path));
                // A share of a file in the trash can be removed, but not changed.
                let remove = command(ShareChange::Remove { path: path.clone(), guest: guest.clone() });
                if new.is_none() || trash::is_suspended(&path) {
                    out.revoke(remove, format!("{what} was removed"));
                    return false;
                }
                out.revoke(remove, format!("{what} became read-only"));
                own.writes = false;
                let issuer = own.issuer.clone().unwrap_or_else(|| self.config.owner.clone());
                out.commands.push(command(ShareChange::Issue { path, guest, writes: false, issuer }));
                true
            });
        }
    }

    fn carry_settings(&mut self, before: &Self, after: &Self, out: &mut Output<'_>) {
        let (bucket, later) = (self.bucket.id, [&before.config, &after.config]);
        let changes = kinds::carry_over(&self.bucket.name, &mut self.config, later, out.report);
        out.commands.extend(changes.into_iter().map(|change| Command::ConfigureBucket { bucket, change }));
    }
}
