//! PUT, MKCOL, DELETE, COPY and MOVE among a person's files.

use crate::{
    Session, empty,
    error::{Answer, Failure, Result, fail},
    item::Item,
    request::Incoming,
    set_header,
    tree::{Place, Tree},
};
use holdfast_boxed::boxed;
use holdfast_core::ids::NodeId;
use holdfast_gateway_bucket::admission::Work;
use holdfast_gateway_common::webdav::parse_mtime_ns;
use holdfast_gateway_files::{
    Change, Checksum, ErrorKind, GatewayError, OnConflict, Placed, Placement, WriteOptions,
};
use hyper::{Response, StatusCode};

const CHANGED: &str = "the file has changed on the server";

/// What the headers of a PUT, or of the MOVE that ends a chunked upload, say about the file.
pub(crate) struct FileHeaders {
    pub placement: Placement,
    pub mtime_ns: Option<i64>,
    pub checksum: Option<Checksum>,
}

fn is_set(request: &Incoming, header: &str) -> bool {
    request.header(header).is_some_and(|value| value == "1" || value.eq_ignore_ascii_case("true"))
}

fn forbids_overwriting(request: &Incoming) -> bool {
    request.header("overwrite").is_some_and(|value| value.eq_ignore_ascii_case("F"))
}

/// Linux can hold two names that differ only in their Unicode form, and the second would replace the first here. `renamed`
/// is the node that is being given the name.
async fn require_same_spelling(place: &Place, renamed: Option<NodeId>) -> Result<()> {
    let name = place.path.rsplit(|byte| *byte == b'/').next().unwrap_or_default();
    let is_twin = |item: Item| item.entry.name != name && Some(item.entry.node) != renamed;
    if !name.is_ascii() && place.item().await?.is_some_and(is_twin) {
        let message = "another file or folder has this name in a different Unicode form: rename one of them";
        return fail(StatusCode::CONFLICT, message);
    }
    Ok(())
}

impl FileHeaders {
    /// The headers for a file at `place`, which must not be the root or a mount.
    pub async fn of(request: &Incoming, place: &Place) -> Result<Self> {
        if place.is_top() {
            return fail(StatusCode::METHOD_NOT_ALLOWED, "a folder has this name: choose another");
        }
        // A chunked upload states its condition as `If: <URL> (["TAG"])`.
        let in_if = request.header("if").and_then(|text| text.rsplit_once("([")?.1.split_once("])"));
        let expected = match request.header("if-match").or(in_if.map(|(tag, _)| tag)) {
            None => None,
            Some(tag) => {
                let is_met = |item: &Item| tag == "*" || item.has_etag(tag);
                let version = place.item().await?.filter(is_met).and_then(|item| item.version());
                Some(version.ok_or_else(|| Failure::new(StatusCode::PRECONDITION_FAILED, CHANGED))?)
            }
        };
        if expected.is_none() {
            require_same_spelling(place, None).await?;
        }
        // The sync engine states no condition for a file that it takes to be new. After a 412 it sees the conflict.
        let must_be_new = request.header("if-none-match") == Some("*")
            || forbids_overwriting(request)
            || (expected.is_none() && request.is_sync_engine());
        let placement = Placement {
            on_conflict: if must_be_new { OnConflict::Fail } else { OnConflict::Replace },
            create_parents: is_set(request, "x-nc-webdav-auto-mkcol")
                || is_set(request, "x-nc-webdav-automkcol"),
            expected,
        };
        let mtime_ns = request.header("x-oc-mtime").and_then(parse_mtime_ns);
        let checksum = request.header("oc-checksum").and_then(|all| all.split(' ').find_map(Checksum::parse));
        Ok(Self { placement, mtime_ns, checksum })
    }

    /// The answer to the write, with the headers from which an app learns the file's id and tag.
    pub fn answer(&self, place: &Place, written: std::result::Result<Placed, GatewayError>) -> Answer {
        let placed = written.map_err(|error| {
            let is_unmet = error.kind() == ErrorKind::Conflict && self.placement.expected.is_some()
                || error.kind() == ErrorKind::Exists && self.placement.on_conflict == OnConflict::Fail;
            if is_unmet {
                Failure::new(StatusCode::PRECONDITION_FAILED, error.to_string())
            } else {
                error.into()
            }
        })?;
        let mut response = placed_at(place, placed);
        if self.mtime_ns.is_some() {
            set_header(&mut response, "x-oc-mtime", "accepted");
        }
        Ok(response)
    }
}

fn placed_at(place: &Place, placed: Placed) -> Response<s3s::Body> {
    let mut response = empty(if placed.replaced { StatusCode::NO_CONTENT } else { StatusCode::CREATED });
    let item = Item { place: place.clone(), entry: placed.entry };
    set_header(&mut response, "oc-fileid", &item.unique_id());
    if !item.is_folder() {
        let etag = format!("\"{}\"", item.etag());
        set_header(&mut response, "etag", &etag);
        set_header(&mut response, "oc-etag", &etag);
    }
    response
}

#[boxed]
pub(crate) async fn put(session: &Session, path: &str, body: s3s::Body) -> Answer {
    let request = &session.request;
    if request.header("content-range").is_some() || request.header("oc-chunked").is_some() {
        return fail(StatusCode::BAD_REQUEST, "send a whole file, or its chunks to /remote.php/dav/uploads/");
    }
    let length = request.number_header("content-length")?.or(request.number_header("oc-total-length")?);
    session.admit(Work::Upload(length.unwrap_or(u64::MAX))).await?;
    let place = Tree::open(session).await?.place(path).await?;
    let headers = FileHeaders::of(request, &place).await?;
    let FileHeaders { placement, mtime_ns, checksum } = headers;
    let options = WriteOptions { length, mtime_ns, placement, checksum };
    headers.answer(&place, place.space().write_file(&place.path, options, body).await)
}

#[boxed]
pub(crate) async fn create_folder(session: &Session, path: &str) -> Answer {
    let place = Tree::open(session).await?.place(path).await?;
    if place.is_top() {
        return fail(StatusCode::METHOD_NOT_ALLOWED, "this folder already exists");
    }
    // Other clients create every parent before an upload, and mean the folder that exists.
    if session.request.is_desktop() {
        require_same_spelling(&place, None).await?;
    }
    let entry = place.space().create_folder(&place.path, false).await?;
    Ok(placed_at(&place, Placed { path: place.path.clone(), entry, replaced: false }))
}

/// The item that a request changes, if it meets the request's condition.
async fn source(session: &Session, place: &Place) -> Result<Item> {
    let item = place.existing_item().await?;
    let is_met = |tag: &str| tag == "*" || item.has_etag(tag);
    if !session.request.header("if-match").is_none_or(|tags| tags.split(',').map(str::trim).any(is_met)) {
        return fail(StatusCode::PRECONDITION_FAILED, CHANGED);
    }
    Ok(item)
}

#[boxed]
pub(crate) async fn delete(session: &Session, path: &str) -> Answer {
    let mut tree = Tree::open(session).await?;
    if tree.dismiss_closed_mount(path).await? {
        return Ok(empty(StatusCode::NO_CONTENT));
    }
    let place = tree.place(path).await?;
    if place.is_top() {
        let message = "this folder is a space or a share, and cannot be deleted in an app: \
                       stop syncing it, or remove it in the web app";
        return fail(StatusCode::FORBIDDEN, message);
    }
    source(session, &place).await?;
    place.space().require_unambiguous(&place.path).await?;
    place.space().delete(std::slice::from_ref(&place.path)).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}

#[boxed]
pub(crate) async fn copy_or_move(session: &Session, path: &str) -> Answer {
    let Some(destination) = session.destination_path()? else {
        return fail(StatusCode::BAD_REQUEST, "the request needs a Destination header");
    };
    let (mut tree, is_move) = (Tree::open(session).await?, session.request.method() == "MOVE");
    let from = tree.place(path).await?;
    if from.is_top() {
        let is_rename = is_move && !destination.is_empty() && !destination.contains('/');
        let Some(mount) = from.branch.mount.as_ref().filter(|_| is_rename) else {
            let message =
                "this folder is a space or a share: you can rename it, or move and copy what is in it";
            return fail(StatusCode::FORBIDDEN, message);
        };
        tree.rename_mount(mount, &destination).await?;
        let mut response = empty(StatusCode::CREATED);
        set_header(&mut response, "oc-fileid", &from.branch.unique_id(mount.file_id()));
        return Ok(response);
    }
    let to = tree.place(&destination).await?;
    if to.is_top() {
        return fail(StatusCode::FORBIDDEN, "a space or a share has this name: choose another");
    }
    let item = source(session, &from).await?;
    from.space().require_unambiguous(&from.path).await?;
    require_same_spelling(&to, is_move.then_some(item.entry.node)).await?;
    let existing = to.item().await?;
    // The desktop app sends no header, and does not mean to replace what a colleague has just made.
    let keeps_existing = forbids_overwriting(&session.request)
        || session.request.header("overwrite").is_none()
            && (session.request.is_sync_engine() || existing.as_ref().is_some_and(Item::is_folder));
    let on_conflict = if keeps_existing { OnConflict::Fail } else { OnConflict::Replace };
    let placement = Placement { on_conflict, ..Placement::default() };
    let placed = match is_move {
        true => from.space().move_to(&from.path, to.space(), &to.path, placement).await,
        false => from.space().copy_to(&from.path, to.space(), &to.path, placement).await,
    };
    if item.is_folder() && placed.as_ref().is_err_and(|error| error.kind() == ErrorKind::Quota) {
        // The folder stays if a part of the content has arrived. The client needs to hear of the quota either way.
        let _either = remove_new_empty_folder(&to, existing.map(|old| old.entry.node)).await;
    }
    let placed = placed.map_err(|error| match error.kind() == ErrorKind::Exists {
        true => Failure::new(StatusCode::PRECONDITION_FAILED, error.to_string()),
        false => error.into(),
    })?;
    Ok(placed_at(&to, placed))
}

/// Removes the folder at `place` if it is empty and is not `former`, which was there before the request.
#[boxed]
async fn remove_new_empty_folder(place: &Place, former: Option<NodeId>) -> Result<()> {
    let space = place.space();
    let Some(entry) = space.stat(&place.path).await? else { return Ok(()) };
    if entry.file.is_none() && Some(entry.node) != former {
        let change =
            Change::RemoveDirectory { node: entry.node, path: [place.path.as_slice(), b"/"].concat() };
        let change = space.authorize_change(change).await?;
        space.commit(vec![change]).await?;
    }
    Ok(())
}
