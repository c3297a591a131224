//! Erases purged files before their protection period ends, with the copies of their content in the same space.

use crate::{
    Admin, AdminError, Code,
    buckets::find,
    protection::{find_deleted, require_version},
    submit,
};
use holdfast_core::ids::BucketId;
use holdfast_meta_raft_machine::{
    ask::{HeldEtags, HeldVersions, VersionListing},
    cluster_version::PRIVATE_HISTORY,
    command::{Command, Demand, Precondition, ProtectionChange, Rejection, Request},
    list::{ListRequest, VersionItem, VersionShown},
    protection::Held,
    records::Etag,
};
use holdfast_meta_raft_server::Meta;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use utoipa::ToSchema;

/// Versions in one query, and paths in each list of the result.
const PAGE: usize = 1000;

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Erasure {
    /// A file or folder. Empty for the whole space.
    pub path: String,
    /// Only versions that were saved at or after this time.
    pub since_ms: Option<u64>,
    /// Only counts.
    #[serde(default)]
    pub dry_run: bool,
    /// Also erases the copies that the space still lists: earlier versions, and files in the trash.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub all_copies: bool,
}

#[derive(Default, Serialize, Deserialize, ToSchema)]
pub struct Erased {
    /// The versions at the path, without their copies.
    pub versions: u64,
    pub bytes: u64,
    /// Up to 1,000 paths at which the same content is erased too.
    #[serde(default)]
    pub copies: BTreeSet<String>,
    /// Up to 1,000 paths that still have the content.
    #[serde(default)]
    pub remaining: BTreeSet<String>,
    /// Up to 1,000 paths with a version of the same size that cannot be compared, because one was uploaded in parts.
    #[serde(default)]
    pub possible_copies: BTreeSet<String>,
    /// False for a whole space, and during an upgrade from cluster version 29.
    #[serde(default)]
    pub searched_for_copies: bool,
}

fn note(paths: &mut BTreeSet<String>, key: &[u8]) {
    if paths.len() < PAGE {
        paths.insert(String::from_utf8_lossy(key).into_owned());
    }
}

/// The ETags of the erased versions, by size.
#[derive(Default)]
struct Contents(BTreeMap<u64, Vec<Etag>>);

impl Contents {
    /// `None` if a version may have one of these contents. Empty files reveal nothing, and are no copies.
    fn has(&self, etag: Etag, bytes: u64) -> Option<bool> {
        let Some(etags) = self.0.get(&bytes).filter(|_| bytes > 0) else { return Some(false) };
        let is_comparable = etags.iter().chain([&etag]).all(|etag| matches!(etag, Etag::Md5(_)));
        Some(etags.contains(&etag)).filter(|is_copy| *is_copy || is_comparable)
    }
}

struct Eraser<'a> {
    meta: &'a Meta,
    bucket: BucketId,
    erasure: &'a Erasure,
    contents: Contents,
    erased: Erased,
}

impl Eraser<'_> {
    fn since_ms(&self) -> u64 {
        self.erasure.since_ms.unwrap_or(0)
    }

    async fn held(&self, root: &[u8], after: Vec<u8>) -> Result<(Vec<Held>, Option<Vec<u8>>), AdminError> {
        let (bucket, saved_ms) = (self.bucket, self.since_ms()..u64::MAX);
        Ok(self.meta.ask(HeldVersions { bucket, root: root.to_vec(), saved_ms, after }).await?)
    }

    async fn with_etags(&self, held: Vec<Held>) -> Result<Vec<(Held, Etag)>, AdminError> {
        let wanted = held.iter().map(|held| (held.node, held.version)).collect();
        let etags = self.meta.ask(HeldEtags { bucket: self.bucket, wanted }).await?;
        Ok(held.into_iter().zip(etags).filter_map(|(held, etag)| Some((held, etag?))).collect())
    }

    async fn erase(&self, held: &[Held]) -> Result<(), AdminError> {
        if held.is_empty() || self.erasure.dry_run {
            return Ok(());
        }
        let versions = held.iter().map(|held| (held.node, held.version)).collect();
        submit(self.meta, ProtectionChange::Erase(versions).of(self.bucket)).await
    }

    /// Notes a version that may be a copy.
    fn is_copy(&mut self, key: &[u8], etag: Etag, bytes: u64) -> bool {
        self.contents.has(etag, bytes).unwrap_or_else(|| {
            note(&mut self.erased.possible_copies, key);
            false
        })
    }

    /// Erases the copies of what is held at `root`. Those originals stay for now, so that a second attempt finds the rest.
    async fn erase_copies(&mut self, root: &[u8], has_files: bool) -> Result<(), AdminError> {
        let (mut originals, mut next) = (BTreeSet::new(), Some(Vec::new()));
        while let Some(after) = next {
            let found;
            (found, next) = self.held(root, after).await?;
            for (held, etag) in self.with_etags(found).await? {
                self.contents.0.entry(held.bytes).or_default().push(etag);
                originals.insert(held.version);
            }
        }
        if has_files && !originals.is_empty() {
            self.visit_listed_copies().await?;
        }
        let mut next = (!originals.is_empty()).then(Vec::new);
        while let Some(after) = next {
            let (found, mut copies);
            ((found, next), copies) = (self.held(b"", after).await?, Vec::new());
            for (held, etag) in self.with_etags(found).await? {
                if !originals.contains(&held.version) && self.is_copy(&held.key, etag, held.bytes) {
                    note(&mut self.erased.copies, &held.key);
                    copies.push(held);
                }
            }
            self.erase(&copies).await?;
        }
        Ok(())
    }

    /// Notes the copies that the space lists, or purges them on request. The period then holds them.
    async fn visit_listed_copies(&mut self) -> Result<(), AdminError> {
        let (bucket, mut next) = (self.bucket, Some((Vec::new(), None)));
        while let Some((after, marker)) = next.take() {
            let wanted = ListRequest { after, max: PAGE, ..ListRequest::default() };
            let page = self.meta.ask(VersionListing { bucket, wanted, after: marker }).await?;
            for item in page.items {
                let VersionItem::Version(version) = item else { continue };
                next = page.truncated.then(|| (version.key.clone(), Some(version.name)));
                if version.modified_ms >= self.since_ms()
                    && self.is_copy(&version.key, version.etag, version.bytes)
                {
                    let is_purged =
                        self.erasure.all_copies && !version.latest && self.purge(&version).await?;
                    note(
                        if is_purged { &mut self.erased.copies } else { &mut self.erased.remaining },
                        &version.key,
                    );
                }
            }
        }
        Ok(())
    }

    /// False if the version is locked, or has become the current one.
    async fn purge(&self, version: &VersionShown) -> Result<bool, AdminError> {
        if self.erasure.dry_run {
            return Ok(true);
        }
        let purge = Command::DeleteVersion {
            bucket: self.bucket,
            key: version.key.clone(),
            version: Some(version.name),
            precondition: Precondition::default(),
            bypass: false,
            owner: String::new(),
            demand: Demand::Noncurrent(version.id),
        };
        match self.meta.request(Request::idempotent(purge)).await?.accepted() {
            Ok(_) => Ok(true),
            Err(Rejection::Locked | Rejection::PreconditionFailed) => Ok(false),
            Err(rejection) => Err(rejection.into()),
        }
    }
}

impl Admin {
    /// Erases purged and pruned versions before their period ends.
    pub async fn erase_protected(&self, name: String, erasure: Erasure) -> Result<Erased, AdminError> {
        let (meta, is_deleted) = (&self.metadata(), name.contains('@'));
        require_version(meta).await?;
        let (bucket, config) = if is_deleted {
            let deleted = find_deleted(meta, &name).await?;
            (deleted.bucket.id, deleted.config)
        } else {
            let view = find(meta, &name).await?;
            (view.bucket.id, view.config)
        };
        if config.is_on_hold() {
            let text =
                "the space is on a legal hold: nothing can be erased before `holdfast protection release`";
            return Err(AdminError::new(Code::Conflict, text));
        }
        let root = erasure.path.trim_matches('/').as_bytes();
        // Whoever erases everything clears the period, and does not mean the versions that the space still lists.
        let searched_for_copies = !root.is_empty() && meta.has_version(PRIVATE_HISTORY).await?;
        let erased = Erased { searched_for_copies, ..Erased::default() };
        let mut eraser = Eraser { meta, bucket, erasure: &erasure, contents: Contents::default(), erased };
        if searched_for_copies {
            eraser.erase_copies(root, !is_deleted).await?;
        }
        let mut next = Some(Vec::new());
        while let Some(after) = next {
            let found;
            (found, next) = eraser.held(root, after).await?;
            eraser.erase(&found).await?;
            eraser.erased.versions += found.len() as u64;
            eraser.erased.bytes += found.iter().map(|held| held.bytes).sum::<u64>();
        }
        if eraser.erased.versions == 0 {
            let text = "no purged version matches: check the path, and remove the file from the trash first";
            return Err(AdminError::new(Code::NotFound, text));
        }
        Ok(eraser.erased)
    }
}
