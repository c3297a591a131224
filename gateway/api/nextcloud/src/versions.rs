//! The earlier versions of a file: lists, downloads and restores them.
//!
//! A version's name in a listing is `v` and its id. The Android app ignores that name, and sends the version's listed time in
//! seconds instead. Several versions can be saved in one second and some can be pruned, so a time alone does not identify one.
//! What a phone was shown is therefore stored, and a time is looked up there.

use crate::{
    Session, download, empty,
    error::{Answer, Result, fail, not_found, unknown_route, wrong_method},
    item::{Item, file_etag, hash},
    multistatus::{Wanted, escape, http_date, multistatus, seconds, wants_children},
    trash::{charge, require_restore_destination},
    tree::Tree,
};
use holdfast_boxed::boxed;
use holdfast_core::ids::VersionId;
use holdfast_gateway_bucket::admission::Work;
use holdfast_gateway_files::VersionInfo;
use holdfast_gateway_identity::attached::Attached;
use hyper::StatusCode;
use serde::{Deserialize, Serialize};
use std::iter::once;

/// The newest versions that are listed. Their times and ids must fit into one record of 64 KiB.
const VERSIONS_MAX: usize = 1000;

/// Stored listings of one person. A listing replaces any other with the same hash.
const RECORDS: u64 = 16;

const DEFAULT_PROPERTIES: &[&str] =
    &["d:resourcetype", "d:getlastmodified", "d:getetag", "d:getcontentlength", "d:getcontenttype"];

/// `names` follow `/remote.php/dav/versions/USER/`.
#[boxed]
pub(crate) async fn answer(session: &Session, names: &[&str]) -> Answer {
    match (session.request.method(), names) {
        ("PROPFIND", ["versions", id]) => list(session, id).await,
        ("GET" | "HEAD", ["versions", id, name]) => {
            let (item, version) = find_version(session, id, name).await?;
            let file = item.place.space().open_file(&item.place.path, Some(version)).await?;
            download::send(session, &file, item.name()).await
        }
        ("MOVE", ["versions", id, name]) => {
            require_restore_destination(session, "versions")?;
            let (item, version) = find_version(session, id, name).await?;
            item.place.space().restore_version(&item.place.path, Some(version)).await?;
            Ok(empty(StatusCode::NO_CONTENT))
        }
        (_, ["versions", _] | ["versions", _, _]) => wrong_method(),
        _ => unknown_route(),
    }
}

/// The number in an `oc:fileid` or an `oc:id`.
pub(crate) fn parse_file_id(text: &str) -> Result<u64> {
    let digits = text.split_once("oc").map_or(text, |(digits, _)| digits);
    digits.parse().or_else(|_| not_found())
}

/// The file with this `oc:fileid` or `oc:id`, if the caller can reach it.
#[boxed]
pub(crate) async fn file_with_id(session: &Session, id: &str) -> Result<Item> {
    let id = parse_file_id(id)?;
    let item = Tree::open(session).await?.item_with_id(id).await?;
    let Some(item) = item.filter(|item| !item.is_folder()) else { return not_found() };
    charge(session, &item.place.branch).await?;
    Ok(item)
}

/// The versions of one file, as one phone last saw them.
#[derive(PartialEq, Serialize, Deserialize)]
struct ShownVersions {
    device: Option<String>,
    file_id: u64,
    /// Each listed time in seconds, with the id of its version.
    times: Vec<(i64, u64)>,
}

impl ShownVersions {
    fn record(session: &Session, file_id: u64) -> (Attached, String) {
        let device = session.caller.device.as_deref().unwrap_or_default();
        let number = hash(&[device.as_bytes(), file_id.to_le_bytes().as_slice()]) % RECORDS;
        (
            Attached::of_user(session.files.gateway().meta(), &session.caller.user),
            format!("app-versions/{number}"),
        )
    }

    async fn load(session: &Session, file_id: u64) -> Result<Option<Self>> {
        let (records, name) = Self::record(session, file_id);
        let stored = records.get::<Self>(&name).await?;
        Ok(stored.filter(|stored| stored.file_id == file_id && stored.device == session.caller.device))
    }

    async fn store(&self, session: &Session) -> Result<()> {
        if !self.times.is_empty() && Self::load(session, self.file_id).await?.as_ref() != Some(self) {
            let (records, name) = Self::record(session, self.file_id);
            records.put(&name, self).await?;
        }
        Ok(())
    }
}

/// Seconds for times in milliseconds, newest first. A time is moved to a later second if an older one has taken its own.
fn distinct_seconds(times_ms: &[u64]) -> Vec<i64> {
    let mut times: Vec<i64> = times_ms.iter().map(|ms| seconds(ms.cast_signed())).collect();
    let mut older = 0;
    for time in times.iter_mut().rev() {
        *time = (*time).max(older + 1);
        older = *time;
    }
    times
}

#[boxed]
async fn list(session: &Session, id: &str) -> Answer {
    let wanted = Wanted::of(&session.request, DEFAULT_PROPERTIES)?;
    let item = file_with_id(session, id).await?;
    let mut versions: Vec<VersionInfo> = Vec::new();
    if wants_children(&session.request)? {
        session.admit(Work::Listing).await?;
        let all = item.place.space().list_versions(&item.place.path).await?;
        versions.extend(all.into_iter().filter(|info| !info.latest && !info.deleted).take(VERSIONS_MAX));
    }
    let times = distinct_seconds(&versions.iter().map(|info| info.modified_ms).collect::<Vec<_>>());
    if session.request.is_phone() {
        let shown = ShownVersions {
            device: session.caller.device.clone(),
            file_id: item.file_id(),
            times: times.iter().zip(&versions).map(|(time, info)| (*time, info.version.0)).collect(),
        };
        shown.store(session).await?;
    }
    let href = format!("{}versions/{}/", session.href_of("versions"), item.file_id());
    // nc-py-api would take a collection with an entity tag or an id for a version.
    let first =
        wanted.response(&href, |name| (name == "d:resourcetype").then(|| "<d:collection/>".to_owned()));
    let media_type = item.media_type();
    let rest = versions.into_iter().zip(times).map(move |(info, time)| {
        wanted.response(&format!("{href}v{}", info.version.0), |name| {
            Some(match name {
                "d:resourcetype" => String::new(),
                "d:getlastmodified" => http_date(time * 1000),
                "d:getetag" => format!("&quot;{}&quot;", file_etag((info.node, info.version))),
                "d:getcontentlength" | "oc:size" => info.bytes.to_string(),
                "d:getcontenttype" => media_type.to_owned(),
                "nc:version-label" => escape(info.name.as_deref()?),
                _ => return None,
            })
        })
    });
    Ok(multistatus(once(first).chain(rest)))
}

/// The file, and the id that `name` stands for. The file service checks that the file has this version.
async fn find_version(session: &Session, id: &str, name: &str) -> Result<(Item, VersionId)> {
    let item = file_with_id(session, id).await?;
    let version: Option<u64> = match name.strip_prefix('v') {
        Some(number) => number.parse().ok(),
        None => {
            let (shown, wanted) =
                (ShownVersions::load(session, item.file_id()).await?, name.parse::<i64>().ok());
            let mut times = shown.into_iter().flat_map(|shown| shown.times);
            times.find(|(time, _)| Some(*time) == wanted).map(|(_, version)| version)
        }
    };
    match version {
        Some(version) => Ok((item, VersionId(version))),
        None => fail(StatusCode::NOT_FOUND, "this version is not known: list the file's versions again"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_of_one_second_get_distinct_times_in_order() {
        assert_eq!(distinct_seconds(&[60_000, 11_000, 10_900, 10_100, 0, 0]), [60, 12, 11, 10, 2, 1]);
    }
}
