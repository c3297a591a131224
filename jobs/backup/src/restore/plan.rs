//! Chooses where a restore puts its files, and starts it.

use super::{Opened, RestoreJob, browser::as_folder, job, restricted};
use crate::{BackupError, show_time};
use holdfast_boxed::boxed;
use holdfast_core::ids::{BucketId, NodeId};
use holdfast_gateway_bucket::{
    GatewayError,
    buckets::is_hidden,
    create::{NewBucket, Sender, create_bucket},
    kinds,
    lifecycle::{lifecycle_of, rules::Rule},
    policy,
};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_meta_raft_machine::{
    ask::{LinksOf, LookAt, NamesIn, SharesOf, UploadLinksOf, VersionListing},
    list::{ListRequest, VersionItem},
    query,
    records::{Bucket, BucketConfig, Versioning},
    trash::former_path,
};
use holdfast_meta_raft_server::Meta;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use utoipa::ToSchema;

const MAY_EXPIRE: &str =
    "has a lifecycle rule that expires objects. Restored files keep their dates, so it may delete them again";

/// What file systems allow.
const NAME_BYTES_MAX: usize = 255;

/// Leaves room for the suffix within 63 characters.
const BUCKET_STEM_MAX: usize = 38;

#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewRestore {
    /// From a listing of the bucket.
    pub point: String,
    pub bucket: String,
    /// A file or a folder. Empty for the whole bucket.
    #[serde(default)]
    pub path: String,
    /// `BUCKET` or `BUCKET/PATH`. The default is the original place if that is free, and otherwise a new name beside it.
    pub to: Option<String>,
    /// Make the restored content the newest version of files that exist. The default place is then the original one.
    #[serde(default)]
    pub overwrite: bool,
}

fn refuse<T>(text: impl Into<String>) -> Result<T, BackupError> {
    Err(BackupError::Refused(text.into()))
}

/// Whether a policy withholds access from some names, so that another name could escape it.
fn has_exceptions(policy: &str) -> bool {
    policy.contains("Deny") || policy.contains("NotResource")
}

fn has_denials(config: &BucketConfig) -> bool {
    config.documents.get(policy::DOCUMENT).is_some_and(|text| has_exceptions(text))
}

/// Whether a record has such a policy that can name the bucket. In doubt it has.
fn restricts(record: &str, bucket: &str) -> bool {
    let resources = record.split(":::").skip(1).filter_map(|rest| rest.split(['"', '\\']).next());
    let mut buckets = resources
        .filter(|resource| !["*", "*/*"].contains(resource))
        .filter_map(|resource| resource.split('/').next());
    has_exceptions(record) && buckets.any(|name| name == bucket || name.contains(['*', '?', '$']))
}

async fn is_restricted(meta: &Meta, bucket: &str) -> Result<bool, BackupError> {
    let identities = holdfast_gateway_identity::current(meta).await.map_err(GatewayError::from)?;
    let has_any =
        |prefix: &&str| identities.records.below(prefix).any(|(_, record)| restricts(&record, bucket));
    Ok(["policy/", "user/", "group/", "iam/"].iter().any(has_any))
}

fn has_rule(config: &BucketConfig, matches: fn(&Rule) -> bool) -> bool {
    lifecycle_of(config).iter().any(matches)
}

/// A name beside `path`, or beside the bucket, with the restored time.
fn beside(bucket: &str, path: &str, time_ms: u64) -> (String, String) {
    let time = show_time(time_ms).replace(':', "");
    let (day, clock) = (&time[..10], &time[11..17]);
    if path.is_empty() {
        let stem: String = bucket.chars().take(BUCKET_STEM_MAX).collect();
        return (
            format!("{}-restored-{}-{clock}", stem.trim_end_matches(['.', '-']), day.replace('-', "")),
            String::new(),
        );
    }
    let name_at = path.rfind('/').map_or(0, |at| at + 1);
    let extension_at = path.rfind('.').filter(|at| *at > name_at);
    let (stem, rest) = path.split_at(extension_at.unwrap_or(path.strip_suffix('/').unwrap_or(path).len()));
    let suffix = format!(" (restored {day} {clock}){rest}");
    let room = stem.rfind('/').map_or(0, |at| at + 1) + NAME_BYTES_MAX.saturating_sub(suffix.len());
    (bucket.to_owned(), format!("{}{suffix}", &stem[..stem.floor_char_boundary(room)]))
}

async fn live_bucket(meta: &Meta, name: &str) -> Result<Option<(BucketId, BucketConfig)>, BackupError> {
    let look = meta.ask(LookAt { bucket: name.to_owned(), seen: None, key: None }).await?;
    Ok(look.bucket.filter(|_| !is_hidden(name)).map(|bucket| (bucket.id, look.config.unwrap_or_default())))
}

/// The folder that has a path in the running site. The path is empty or ends in `/`.
pub(super) async fn live_folder(
    meta: &Meta,
    bucket: BucketId,
    path: &[u8],
) -> Result<Option<NodeId>, BackupError> {
    Ok(meta.ask(NamesIn { bucket, base: path.to_vec(), after: Vec::new(), limit: 1 }).await?.base)
}

/// The first folder on `path` that is not the one of the backup. It may be shared with other people.
async fn replaced_folder<'a>(
    meta: &Meta,
    opened: &Opened,
    bucket: BucketId,
    path: &'a str,
) -> Result<Option<&'a str>, BackupError> {
    for (end, _) in path.match_indices('/') {
        let (folder, now) = (&path[..=end], live_folder(meta, bucket, &path.as_bytes()[..=end]).await?);
        if now.is_some() && now != opened.folder_node(bucket, folder.as_bytes())? {
            return Ok(Some(folder));
        }
    }
    Ok(None)
}

/// Whether a file or a folder has the path, also in the trash.
async fn is_taken(meta: &Meta, bucket: BucketId, path: &str) -> Result<bool, BackupError> {
    for prefix in [as_folder(path), path.trim_end_matches('/').to_owned()] {
        let wanted = ListRequest { prefix: prefix.clone().into_bytes(), max: 1, ..ListRequest::default() };
        let first = meta.ask(VersionListing { bucket, wanted, after: None }).await?.items.pop();
        if matches!(first, Some(VersionItem::Version(found)) if prefix == as_folder(path) || found.key == prefix.as_bytes())
        {
            return Ok(true);
        }
    }
    Ok(!path.is_empty() && live_folder(meta, bucket, as_folder(path).as_bytes()).await?.is_some())
}

async fn default_place(
    meta: &Meta,
    opened: &Opened,
    job: &RestoreJob,
    source: &Bucket,
) -> Result<(String, String), BackupError> {
    let original = (job.bucket.clone(), job.path.clone());
    let Some((id, now)) = live_bucket(meta, &job.bucket).await? else { return Ok(original) };
    if id != source.id {
        return refuse(format!(
            "the name {} now belongs to another bucket, which other people may read: choose a destination with --to",
            job.bucket
        ));
    }
    let stays = job.overwrite || !is_taken(meta, id, &job.path).await?;
    let entered = if stays { &job.path } else { job.path.trim_end_matches('/') };
    let mut checked = Vec::from_iter((!now.owner.is_empty()).then(|| entered.to_owned()));
    // Files would also enter each shared folder below the path that the backup has under the same name.
    for path in shared_paths(meta, id).await?.into_iter().filter_map(|path| String::from_utf8(path).ok()) {
        if stays
            && path.ends_with('/')
            && path.starts_with(&as_folder(&job.path))
            && opened.folder_node(id, path.as_bytes())?.is_some()
        {
            checked.push(path);
        }
    }
    for path in &checked {
        if let Some(folder) = replaced_folder(meta, opened, id, path).await? {
            return refuse(format!(
                "{folder:?} is now another folder, which other people may read: choose a destination with --to"
            ));
        }
    }
    if has_rule(&now, Rule::expires_current) && (stays || !job.path.is_empty()) {
        return refuse(format!(
            "the bucket {MAY_EXPIRE}: remove the rule, or choose a destination with --to"
        ));
    }
    if stays {
        return Ok(original);
    }
    if has_denials(&now) || is_restricted(meta, &job.bucket).await? {
        return refuse(
            "a policy withholds some access to this bucket, and might not cover a new name: choose a destination with --to",
        );
    }
    let (bucket, path) = beside(&job.bucket, &job.path, job.time_ms);
    let exists = if path.is_empty() {
        live_bucket(meta, &bucket).await?.is_some()
    } else {
        is_taken(meta, id, &path).await?
    };
    if exists {
        return refuse(format!(
            "{:?} exists, and other people may read it: name it or another destination with --to",
            format!("{bucket}/{path}")
        ));
    }
    Ok((bucket, path))
}

/// The paths of a bucket's folder shares and links.
async fn shared_paths(meta: &Meta, bucket: BucketId) -> Result<BTreeSet<Vec<u8>>, BackupError> {
    let shares = meta.ask(SharesOf { bucket: Some(bucket), user: None }).await?;
    let links = [meta.ask(LinksOf { bucket }).await?, meta.ask(UploadLinksOf { bucket }).await?].concat();
    let shares = shares.into_iter().flat_map(|(_, _, shares)| shares.0).map(|share| share.path);
    Ok(shares.chain(links.into_iter().map(|(_, link)| link.path)).collect())
}

/// Refuses to create a folder in place of one in the trash, whose suspended shares and links would end.
async fn check_suspended(
    meta: &Meta,
    opened: &Opened,
    job: &RestoreJob,
    from: BucketId,
    to: BucketId,
) -> Result<(), BackupError> {
    let paths = shared_paths(meta, to).await?;
    for path in paths.iter().filter_map(|path| former_path(path)) {
        for folder in
            Vec::from_iter((1..=path.len()).map(|end| &path[..end]).filter(|folder| folder.ends_with(b"/")))
        {
            let is_restored = match folder.strip_prefix(job.to_path.as_bytes()) {
                Some(rest) => {
                    !job.is_single_file()
                        && opened.folder_node(from, &[job.path.as_bytes(), rest].concat())?.is_some()
                }
                None => job.to_path.as_bytes().starts_with(folder),
            };
            if is_restored && live_folder(meta, to, folder).await?.is_none() {
                return refuse(format!(
                    "{:?} is in the trash with shares or links, which this would end: restore it from the trash first, or \
                     choose another destination with --to",
                    String::from_utf8_lossy(folder)
                ));
            }
        }
    }
    Ok(())
}

async fn create_like(
    meta: &Meta,
    job: &mut RestoreJob,
    source: &Bucket,
    then: &BucketConfig,
) -> Result<(), BackupError> {
    // The bucket may have been handed over since.
    let now =
        live_bucket(meta, &job.bucket).await?.filter(|(id, _)| *id == source.id).map(|(_, config)| config);
    let owner = now.as_ref().unwrap_or(then).owner.clone();
    let identities = holdfast_gateway_identity::current(meta).await.map_err(GatewayError::from)?;
    // The new bucket has no list of members, so the owning group would manage it.
    let is_managed =
        holdfast_gateway_identity::teams::managers(&identities, source.id, &owner).contains(&owner);
    let keeps_owner =
        identities.is_subject(&owner) && is_managed && !has_denials(now.as_ref().unwrap_or(then));
    let mut config = BucketConfig {
        number: 0,
        owner: if keeps_owner { owner } else { String::new() },
        default_retention: None,
        ..then.clone()
    };
    config.documents.retain(|name, _| {
        kinds::of_key(name).is_some_and(|kind| kind.is_copied)
            || (name == kinds::DISPLAY_NAME && job.to_bucket == job.bucket)
    });
    job.notes.push(format!(
        "Created the bucket {} for {}. It has no policy, members, shares, links, quota, default retention or rules.",
        job.to_bucket,
        if keeps_owner { &config.owner } else { "the root account" }
    ));
    let new = NewBucket { name: job.to_bucket.clone(), chunker: source.chunker, config };
    create_bucket(meta, new, Sender::Administrator)
        .await
        .or_else(|error| refuse(format!("cannot create {:?}: {error}", job.to_bucket)))
}

/// What the destination does not keep as it was.
fn warnings(then: &BucketConfig, now: &BucketConfig) -> Vec<String> {
    let may_expire = format!("The destination {MAY_EXPIRE}.");
    let all = [
        (
            true,
            "Everyone with access to the destination can read the files. Shares and links are not restored.",
        ),
        (
            then.versioning != Versioning::Off && now.versioning == Versioning::Off,
            "The destination keeps no versions, so only the current ones are restored.",
        ),
        (
            then.object_lock && !now.object_lock,
            "The destination has no Object Lock, so holds and retention are left out.",
        ),
        (has_rule(now, Rule::expires_current), &may_expire),
        (
            has_rule(now, Rule::expires_noncurrent),
            "The destination expires older versions by their original dates. To keep them all, restore to a new bucket.",
        ),
    ];
    all.into_iter().filter(|(applies, _)| *applies).map(|(_, text)| text.to_owned()).collect()
}

/// Checks a request, creates its bucket if needed, and stores the job.
///
/// # Errors
/// If the backup lacks the path, or the destination is unsuitable.
#[boxed]
pub async fn start(meta: &Meta, opened: &Opened, new: NewRestore) -> Result<RestoreJob, BackupError> {
    let NewRestore { bucket, mut path, to, overwrite, .. } = new;
    let (state, source) = (opened.state(), opened.bucket(&bucket)?);
    let is_folder = opened.folder_node(source.id, as_folder(&path).as_bytes())?.is_some();
    let file =
        if path == as_folder(&path) { None } else { query::object(state, source.id, path.as_bytes())? };
    let mut notes = Vec::new();
    match (file.map(|file| file.bytes), is_folder) {
        (None, false) => return Err(opened.lacks(&format!("file or folder {path:?}"))),
        // Some programs mark a folder with an empty object of its name.
        (None | Some(0), true) => path = as_folder(&path),
        (Some(_), true) => notes
            .push("This restores a file. For the folder of the same name, end the path with /.".to_owned()),
        (Some(_), false) => {}
    }
    let (point, time_ms, then) =
        (opened.point.to_string(), opened.time_ms(), query::bucket_config(state, source.id)?);
    let mut job = RestoreJob {
        started_ms: unix_ms(),
        point,
        time_ms,
        bucket,
        path,
        overwrite,
        notes,
        ..RestoreJob::default()
    };
    (job.to_bucket, job.to_path) = match to.as_deref().map(|to| to.split_once('/').unwrap_or((to, ""))) {
        None => {
            let (bucket, path) = default_place(meta, opened, &job, &source).await?;
            if (&bucket, &path) != (&job.bucket, &job.path) {
                let note = "The original path is in use or in the trash, so the files get a new one. To restore to the \
                            original path, name it with --to.";
                job.notes.push(note.to_owned());
            }
            (bucket, path)
        }
        Some((_, path))
            if path != job.path && path.split_terminator('/').any(|name| ["", ".", ".."].contains(&name)) =>
        {
            return refuse(
                "the destination has an empty name, \".\" or \"..\": write it as BUCKET or BUCKET/FOLDER",
            );
        }
        Some((bucket, path)) if !job.is_single_file() => (bucket.to_owned(), as_folder(path)),
        Some((bucket, path)) => {
            let is_folder = match live_bucket(meta, bucket).await? {
                Some((id, _)) if path != job.path => {
                    live_folder(meta, id, as_folder(path).as_bytes()).await?.is_some()
                }
                Some(_) | None => false,
            };
            let name = job.path.rsplit('/').next().filter(|_| is_folder || path == as_folder(path));
            (bucket.to_owned(), name.map_or(path.to_owned(), |name| as_folder(path) + name))
        }
    };
    let is_new = live_bucket(meta, &job.to_bucket).await?.is_none();
    if is_new {
        create_like(meta, &mut job, &source, &then).await?;
    }
    let Some((id, now)) = live_bucket(meta, &job.to_bucket).await? else {
        return refuse("the destination was deleted");
    };
    if overwrite && !is_new && now.versioning != Versioning::Enabled {
        return refuse(
            "--overwrite would destroy the present content: enable versioning on the bucket, or restore to another place",
        );
    }
    check_suspended(meta, opened, &job, source.id, id).await?;
    let exists = live_bucket(meta, &job.bucket).await?.is_some_and(|(live, _)| live == source.id);
    restricted::restrict(meta, opened, &mut job, (source.id, exists), id).await?;
    job.to_bucket_id = format!("{:x}", id.0);
    job.notes.extend(warnings(&then, &now));
    job::add(meta, job).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_exceptions_that_can_name_the_bucket_restrict_it() {
        for (word, resource, expected) in [
            ("Deny", "box/private/*", true),
            ("NotResource", "b*/private/*", true),
            ("Deny", "box", true),
            ("Deny", "*", false),
            ("Deny", "boxes/*", false),
            ("Allow", "box/*", false),
        ] {
            let record = serde_json::json!({ "policy": serde_json::json!([word, format!("arn:aws:s3:::{resource}")]).to_string() });
            assert_eq!(restricts(&record.to_string(), "box"), expected, "{record}");
        }
    }

    #[test]
    fn a_new_name_keeps_the_folder_and_the_extension() {
        for (path, expected) in
            [("a/b.c/", "a/b.c*/"), ("a.b/c", "a.b/c*"), ("a/b.tar.gz", "a/b.tar*.gz"), (".rc", ".rc*")]
        {
            assert_eq!(beside("box", path, 61_000).1, expected.replace('*', " (restored 1970-01-01 000101)"));
        }
        assert_eq!(beside("box", &format!("a/{}", "é".repeat(127)), 0).1.len(), 2 + 255);
        assert_eq!(beside("box", "", 61_000).0, "box-restored-19700101-000101");
        assert_eq!(beside(&"a".repeat(63), "", 0).0.len(), 63);
    }
}
