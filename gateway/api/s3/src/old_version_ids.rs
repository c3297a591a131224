//! Finds an imported version by the ID that it had in the store that it came from.
//!
//! No index holds these IDs, so the key's versions are searched. A request with a Holdfast ID never searches.

use crate::{S3Door, access::Scene, error};
use holdfast_boxed::boxed;
use holdfast_core::ids::{BucketId, VersionId};
use holdfast_gateway_bucket::{BucketView, settings::Ownership};
use holdfast_gateway_identity::Who;
use holdfast_meta_raft_machine::{
    ask::{DocumentsOf, VersionListing},
    list::{ListRequest, VersionItem},
    records::{IMPORTED, VersionName},
};
use s3s::{S3Result, s3_error};

/// A name that no version has, so that an unknown old ID is authorized and answered like an unknown Holdfast ID.
const NO_VERSION: VersionName = VersionName::Id(VersionId(u64::MAX));

/// The first page is small, because most keys have few versions and other keys fill the rest of a page.
const FIRST_PAGE: usize = 16;
const PAGE: usize = 1000;

/// The search ends after so many versions, which bounds one lookup to 22 metadata reads.
const SEARCHED_MAX: usize = 10_000;

/// The result of a search.
enum Search {
    Found(VersionName),
    Absent,
    /// The key has more versions than are searched.
    CutOff,
}

/// The source's version ID in the ID of an import, `KEYHASH-STATEHASH-VERSIONID`. Its percent-encoding leaves every
/// character of a foreign ID as it is.
fn old_id(import_id: &str) -> Option<&str> {
    import_id.splitn(3, '-').nth(2)
}

impl S3Door {
    /// The version that a client means by an old `id`.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn resolve_version(
        &self,
        who: &Who,
        view: &BucketView,
        key: &str,
        id: &str,
    ) -> S3Result<VersionName> {
        // The search precedes authorization, so a request that is certain to be refused does not get one.
        let ignores_acls = view.block.ignore_public_acls || view.ownership == Ownership::BucketOwnerEnforced;
        if matches!(who, Who::Anonymous) && view.policy.is_none() && ignores_acls {
            return Ok(NO_VERSION);
        }
        Ok(match self.search_old_id(view.bucket.id, key, id).await? {
            Search::Found(name) => name,
            Search::Absent | Search::CutOff => NO_VERSION,
        })
    }

    /// The version that a delete means by an old `id`. `None` if there is none.
    ///
    /// # Errors
    /// If a policy denies the delete under Holdfast's ID. Also if the search was cut off, because
    /// a delete must not succeed while its version remains.
    pub async fn resolve_deleted(&self, scene: &Scene, key: &str, id: &str) -> S3Result<Option<VersionName>> {
        match self.search_old_id(scene.bucket()?.bucket.id, key, id).await? {
            Search::Found(name) if scene.with_version(name).may_delete(key, true) => Ok(Some(name)),
            Search::Found(_) => Err(error::denied()),
            Search::Absent => Ok(None),
            Search::CutOff => Err(s3_error!(
                InvalidArgument,
                "Version IDs of another store work only for a key's newest {SEARCHED_MAX} versions. Use the ID from ListObjectVersions."
            )),
        }
    }

    #[boxed]
    async fn search_old_id(&self, bucket: BucketId, key: &str, id: &str) -> S3Result<Search> {
        let key = key.as_bytes().to_vec();
        let (mut found, mut after, mut searched) = (None, None::<VersionName>, 0);
        while searched < SEARCHED_MAX {
            let (start, max) = if after.is_some() { (key.clone(), PAGE) } else { (Vec::new(), FIRST_PAGE) };
            let wanted = ListRequest { prefix: key.clone(), delimiter: Vec::new(), after: start, max };
            let page = self.ask(VersionListing { bucket, wanted, after }).await?;
            let mut names = Vec::new();
            for item in &page.items {
                if let VersionItem::Version(version) = item
                    && version.key == key
                {
                    names.push(version.name);
                }
            }
            if !names.is_empty() {
                let wanted = names.iter().map(|name| (key.clone(), Some(*name))).collect();
                let imports = self.ask(DocumentsOf { bucket, wanted, name: IMPORTED.to_owned() }).await?;
                // The oldest match is the import. Copies that earlier releases restored have its document too.
                let at = imports.iter().rposition(|import| import.as_deref().and_then(old_id) == Some(id));
                found = at.and_then(|at| names.get(at).copied()).or(found);
            }
            if !page.truncated || names.len() < max {
                return Ok(found.map_or(Search::Absent, Search::Found));
            }
            (after, searched) = (names.last().copied(), searched + names.len());
        }
        Ok(found.map_or(Search::CutOff, Search::Found))
    }
}
