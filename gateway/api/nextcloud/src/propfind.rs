//! Lists folders, and describes items by their properties.
//!
//! The desktop app deletes its copy of whatever a listing lacks. So everything is read before the response begins, and any
//! error fails the whole request.

use crate::{
    Session,
    dates_taken::DatesTaken,
    error::{Answer, Result},
    item::{FOLDER_TYPE, Item, hash, unique_id, web_app_path},
    listing::list_whole_folder,
    mounts::{Mount, MountKind},
    multistatus::{Wanted, escape, http_date, seconds, wants_children},
    paging::respond,
    request::encode_path,
    tree::{Branch, Place, Tree, try_again},
};
use futures::future::try_join_all;
use holdfast_boxed::boxed;
use holdfast_core::ids::NodeId;
use holdfast_gateway_bucket::admission::Work;
use holdfast_gateway_files::check_path;
use holdfast_gateway_identity::{groups, shown};
use holdfast_gateway_preview::Previews;
use holdfast_gateway_search::is_photo;
use holdfast_gateway_teamwork::favourite_ids;
use hyper::StatusCode;
use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
};

/// The properties for a request that names none.
pub(crate) const DEFAULT_PROPERTIES: &[&str] = &[
    "d:resourcetype",
    "d:getlastmodified",
    "d:getetag",
    "d:getcontentlength",
    "d:getcontenttype",
    "oc:id",
    "oc:fileid",
    "oc:permissions",
    "oc:size",
    "oc:checksums",
];

/// Values of `quota-available-bytes`.
const QUOTA_UNKNOWN: i64 = -2;
pub(crate) const QUOTA_UNLIMITED: i64 = -3;

/// Without a checksum, the desktop app takes a local and a remote file of equal size and time for the same. It accepts this
/// spelling as a checksum but cannot compute it, so it downloads the file and compares the bytes.
const UNKNOWN_CHECKSUM: &str = "<oc:checksum>adler32:unknown</oc:checksum>";

const DATE_TAKEN: &str = "nc:metadata-photos-original_date_time";

const FOLDERS_AT_ONCE: usize = 16;

/// Types of shares.
pub(crate) const USER: u8 = 0;
pub(crate) const GROUP: u8 = 1;
pub(crate) const LINK: u8 = 3;

#[boxed]
pub(crate) async fn answer(session: &Session, path: &str) -> Answer {
    let is_listing = wants_children(&session.request)?;
    // The root's tag is made from all spaces.
    if is_listing || path.is_empty() {
        session.admit(Work::Listing).await?;
    }
    let wanted = Wanted::of(&session.request, DEFAULT_PROPERTIES)?;
    let mut tree = Tree::open(session).await?;
    if path.is_empty() {
        return root(session, tree, wanted, is_listing).await;
    }
    let place = tree.place(path).await?;
    // The tag is read before the entries, so a change in between makes the app list the folder again.
    let Some(entry) = place.space().stat_preferring_folder(&place.path).await? else {
        return place.missing().await;
    };
    let mut items = vec![Item { place: place.clone(), entry }];
    if is_listing && items[0].is_folder() {
        match children(session, &tree, &place).await {
            Err(failure) if failure.status == StatusCode::NOT_FOUND => return try_again(),
            children => items.extend(children?),
        }
    }
    let mut description = Description::new(session, wanted, &items).await?;
    description.add_quota(&place.branch).await?;
    if description.wanted.has("oc:data-fingerprint") {
        description.fingerprint = Some(fingerprint(session, Some(&place.branch)).await?);
    }
    respond(session, items.into_iter().map(move |item| description.response(&item))).await
}

/// When this changes, the desktop app uploads what the server lacks instead of deleting it, and keeps what it would
/// overwrite. The app reads it from the folder that it syncs, which can be any.
async fn fingerprint(session: &Session, branch: Option<&Arc<Branch>>) -> Result<String> {
    let bucket = branch.map_or(0, |branch| branch.space.bucket().bucket.id.0);
    Ok(format!(
        "{:x}-{bucket:x}",
        holdfast_gateway_identity::history_id::current(session.files.gateway().meta()).await?
    ))
}

/// The entries of a folder, without those whose names only S3 can express.
async fn children(session: &Session, tree: &Tree, folder: &Place) -> Result<Vec<Item>> {
    let mut items = Vec::new();
    for entry in list_whole_folder(session, folder).await? {
        let Ok(name) = str::from_utf8(&entry.name) else { continue };
        if name.is_empty() || check_path(&entry.name).is_err() {
            continue;
        }
        let place = if folder.shown.is_empty() {
            tree.place_in(&folder.branch, &entry.name)
        } else {
            let separator: &[u8] = if folder.is_top() { b"" } else { b"/" };
            let path = [folder.path.as_slice(), separator, &entry.name].concat();
            Some(Place { branch: folder.branch.clone(), path, shown: format!("{}/{name}", folder.shown) })
        };
        items.extend(place.map(|place| Item { place, entry }));
    }
    Ok(items)
}

/// The folders of all mounts.
pub(crate) async fn mount_items(tree: &mut Tree) -> Result<Vec<Item>> {
    let places: Vec<Place> = tree.mounted().await?.iter().filter_map(|top| tree.place_in(top, b"")).collect();
    let mut items = Vec::new();
    for some in places.chunks(FOLDERS_AT_ONCE) {
        let reads: Vec<_> = some.iter().map(Place::item).collect();
        for item in try_join_all(reads).await? {
            // A mount without its folder was moved or deleted just now.
            items.push(item.map_or_else(try_again, Ok)?);
        }
    }
    Ok(items)
}

#[boxed]
async fn root(session: &Session, mut tree: Tree, wanted: Wanted, is_listing: bool) -> Answer {
    let fingerprint = fingerprint(session, tree.personal()).await?;
    let mounts = mount_items(&mut tree).await?;
    let mut closed = tree.closed_mounts();
    let personal = match tree.personal() {
        Some(_) => Some(tree.place("").await?.existing_item().await?),
        None => None,
    };
    let tops = || personal.iter().chain(&mounts);
    let mut state: Vec<String> =
        tops().map(|top| format!("{}/{}/{}", top.place.shown, top.file_id(), top.etag())).collect();
    state.extend(closed.iter().map(|mount| mount.name.clone()));
    let etag = format!("&quot;{:016x}&quot;", hash(&[fingerprint.as_bytes(), state.join("/").as_bytes()]));
    let modified = http_date(tops().map(Item::modified_ms).max().unwrap_or(0));

    let mut items = Vec::new();
    if is_listing {
        if let Some(personal) = &personal {
            items = children(session, &tree, &personal.place).await?;
        }
        items.extend(mounts);
    } else {
        closed.clear();
    }
    let mut description = Description::new(session, wanted, &items).await?;
    if let Some(personal) = &personal {
        description.add_quota(&personal.place.branch).await?;
    }
    let first = description.wanted.response(&description.href, |name| match (name, &personal) {
        ("d:getetag", _) => Some(etag.clone()),
        ("d:getlastmodified", _) => Some(modified.clone()),
        ("oc:data-fingerprint", _) => Some(fingerprint.clone()),
        (_, Some(personal)) => description.value(personal, name),
        ("d:resourcetype", None) => Some("<d:collection/>".to_owned()),
        ("oc:id" | "oc:fileid" | "oc:size", None) => Some("0".to_owned()),
        ("oc:permissions", None) => Some(if description.is_phone { "G" } else { "GCK" }.to_owned()),
        (_, None) => None,
    });
    let closed: Vec<String> = closed.iter().map(|mount| description.closed_response(mount)).collect();
    let rest = items.into_iter().map(move |item| description.response(&item));
    respond(session, [first].into_iter().chain(rest).chain(closed)).await
}

/// A 207 response with these properties of the items.
pub(crate) async fn describe(session: &Session, wanted: Wanted, items: Vec<Item>) -> Answer {
    let description = Description::new(session, wanted, &items).await?;
    respond(session, items.into_iter().map(move |item| description.response(&item))).await
}

/// Everything besides an item that its properties need.
struct Description {
    wanted: Wanted,
    href: String,
    origin: String,
    user: String,
    is_phone: bool,
    is_sync_engine: bool,
    previews: Previews,
    favourites: BTreeSet<NodeId>,
    dates: DatesTaken,
    fingerprint: Option<String>,
    /// By the branch's top id.
    branches: HashMap<u64, BranchFacts>,
}

#[derive(Default)]
struct BranchFacts {
    owner: String,
    owner_name: String,
    /// The type and the guest of the shares of each key. A link has no guest.
    shares: HashMap<Vec<u8>, BTreeSet<(u8, String)>>,
    available_bytes: Option<i64>,
}

impl Description {
    async fn new(session: &Session, wanted: Wanted, items: &[Item]) -> Result<Self> {
        let mut favourites = BTreeSet::new();
        if wanted.has("oc:favorite") {
            favourites
                .extend(favourite_ids(&session.files, &session.caller).await?.iter().map(|(id, _)| *id));
        }
        let mut dates = DatesTaken::default();
        if wanted.has(DATE_TAKEN) {
            for some in items.chunk_by(|one, next| Arc::ptr_eq(&one.place.branch, &next.place.branch)) {
                dates
                    .add(session, some[0].place.space(), some.iter().map(|item| &item.entry).collect())
                    .await?;
            }
        }
        let with_shares = wanted.has("oc:share-types") || wanted.has("nc:sharees");
        let mut branches = HashMap::new();
        let mut previous: Option<&Arc<Branch>> = None;
        for branch in items.iter().map(|item| &item.place.branch) {
            let is_same = previous.replace(branch).is_some_and(|previous| Arc::ptr_eq(previous, branch));
            if !is_same && !branches.contains_key(&branch.top_id()) {
                let facts = BranchFacts::read(session, branch, with_shares).await?;
                branches.insert(branch.top_id(), facts);
            }
        }
        Ok(Self {
            wanted,
            href: session.files_href(),
            origin: session.request.origin(),
            user: session.caller.user.clone(),
            is_phone: session.request.is_phone(),
            is_sync_engine: session.request.is_sync_engine(),
            previews: session.previews.clone(),
            favourites,
            dates,
            fingerprint: None,
            branches,
        })
    }

    /// Reads the quota of the listed space. That of other spaces is reported as unknown, because each costs several reads.
    async fn add_quota(&mut self, branch: &Branch) -> Result<()> {
        if self.wanted.has("d:quota-available-bytes") {
            let available =
                branch.space.shown_quota().await?.map(|(used, quota)| available_bytes(used, quota));
            let owner = || BranchFacts { owner: self.user.clone(), ..BranchFacts::default() };
            self.branches.entry(branch.top_id()).or_insert_with(owner).available_bytes = available;
        }
        Ok(())
    }

    fn response(&self, item: &Item) -> String {
        let slash = if item.is_folder() && !item.place.shown.is_empty() { "/" } else { "" };
        let href = format!("{}{}{slash}", self.href, encode_path(&item.place.shown));
        self.wanted.response(&href, |name| self.value(item, name))
    }

    fn closed_response(&self, mount: &Mount) -> String {
        let (id, gone_ms) = (mount.file_id(), mount.gone_ms.unwrap_or_default());
        self.wanted.response(&format!("{}{}/", self.href, encode_path(&mount.name)), |name| {
            Some(match name {
                "d:resourcetype" => "<d:collection/>".to_owned(),
                "d:getetag" => format!("&quot;{gone_ms:x}&quot;"),
                "d:getlastmodified" => http_date(gone_ms.cast_signed()),
                "oc:id" => unique_id(id, id),
                "oc:fileid" => id.to_string(),
                "oc:size" => "0".to_owned(),
                "oc:permissions" => if self.is_phone { "GD" } else { "GDCK" }.to_owned(),
                _ => return None,
            })
        })
    }

    fn value(&self, item: &Item, name: &str) -> Option<String> {
        let (file, branch) = (item.entry.file.as_ref(), &item.place.branch);
        let facts = || self.branches.get(&branch.top_id());
        let owner = || facts().map_or(&self.user, |facts| &facts.owner);
        let shares = || facts().and_then(|facts| facts.shares.get(&item.key())).into_iter().flatten();
        Some(match name {
            "d:resourcetype" => if item.is_folder() { "<d:collection/>" } else { "" }.to_owned(),
            "d:getetag" => format!("&quot;{}&quot;", item.etag()),
            "d:getlastmodified" => http_date(item.modified_ms()),
            "d:getcontentlength" => file?.bytes.to_string(),
            "d:getcontenttype" => Some(item.media_type()).filter(|known| *known != FOLDER_TYPE)?.to_owned(),
            "d:displayname" => escape(item.name()),
            "d:quota-used-bytes" if item.is_folder() => item.bytes().to_string(),
            "d:quota-available-bytes" if item.is_folder() => {
                facts().and_then(|facts| facts.available_bytes).unwrap_or(QUOTA_UNKNOWN).to_string()
            }
            "oc:id" => item.unique_id(),
            "oc:fileid" => item.file_id().to_string(),
            "oc:data-fingerprint" if item.is_folder() => self.fingerprint.clone()?,
            "oc:size" => item.bytes().to_string(),
            "oc:permissions" => item.permissions(self.is_phone),
            "x1:share-permissions" => item.permission_bits().to_string(),
            "oc:checksums" if self.is_sync_engine && file?.properties.checksum.is_none() => {
                UNKNOWN_CHECKSUM.to_owned()
            }
            "oc:checksums" => format!("<oc:checksum>{}</oc:checksum>", file?.properties.checksum?),
            "oc:favorite" => u8::from(self.favourites.contains(&item.entry.node)).to_string(),
            "oc:owner-id" => escape(owner()),
            "oc:owner-display-name" => escape(
                facts().map(|facts| &facts.owner_name).filter(|name| !name.is_empty()).unwrap_or(owner()),
            ),
            "oc:share-types" => {
                let types: BTreeSet<u8> = shares().map(|(number, _)| *number).collect();
                types
                    .iter()
                    .map(|number| format!("<oc:share-type>{number}</oc:share-type>"))
                    .collect::<Vec<_>>()
                    .concat()
            }
            "nc:sharees" => shares().map(|(number, name)| sharee(*number, name)).collect(),
            "oc:privatelink" => escape(&format!("{}{}", self.origin, web_app_path(item.file_id()))),
            "nc:has-preview" => {
                file.is_some_and(|file| self.previews.has_thumbnail(item.name(), file.bytes)).to_string()
            }
            DATE_TAKEN if file.is_some() && is_photo(item.name()) => self.dates.seconds(item).to_string(),
            "nc:upload_time" => seconds(file?.modified_ms.cast_signed()).to_string(),
            "nc:mount-type" => match branch.kind() {
                MountKind::Own => String::new(),
                MountKind::Team => "group".to_owned(),
                MountKind::Shared => "shared".to_owned(),
            },
            _ => return None,
        })
    }
}

fn sharee(share_type: u8, name: &str) -> String {
    let name = escape(if name.is_empty() { "Link" } else { name });
    format!(
        "<nc:sharee><nc:id>{name}</nc:id><nc:display-name>{name}</nc:display-name>\
         <nc:type>{share_type}</nc:type></nc:sharee>"
    )
}

pub(crate) fn available_bytes(used: u64, quota: Option<u64>) -> i64 {
    quota.map_or(QUOTA_UNLIMITED, |quota| i64::try_from(quota.saturating_sub(used)).unwrap_or(i64::MAX))
}

impl BranchFacts {
    async fn read(session: &Session, branch: &Branch, with_shares: bool) -> Result<Self> {
        let space = &branch.space;
        // The apps offer sharing only on the person's own files, and every member may share a team's.
        let owner =
            if space.is_owned_by_caller() { &session.caller.user } else { &space.bucket().config.owner };
        let identities = session.files.gateway().identities.directory.now();
        let owner_name = identities.user(owner).map(|known| known.user.display_name.clone());
        let mut facts = Self {
            owner: shown(owner).to_owned(),
            owner_name: owner_name.unwrap_or_default(),
            ..Self::default()
        };
        if with_shares && branch.kind() != MountKind::Shared && space.may_share() {
            for share in space.visible_shares().await? {
                let (number, name) =
                    groups::name_of(&share.subject).map_or((USER, &*share.subject), |name| (GROUP, name));
                facts.shares.entry(share.key).or_default().insert((number, name.to_owned()));
            }
            for link in space.list_links().await?.into_iter().filter(|link| link.active) {
                facts.shares.entry(space.to_key(&link.path)).or_default().insert((LINK, String::new()));
            }
        }
        Ok(facts)
    }
}
