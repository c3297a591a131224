//! Server access logs: who asked what of a bucket, kept as objects of another one ("Amazon S3 server access log format", Amazon S3
//! user guide). As there, delivery is best effort: lines that wait when a process dies are lost.

use crate::{BucketView, auth::requester, logging::Target};
use holdfast_gateway_identity::Who;
use holdfast_meta_raft_machine::{
    ask::LookedUp,
    records::{FileAction, FileBatch, FileEvent, FileOrigin, Via},
};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError},
};
use time::{Date, OffsetDateTime, format_description::parse_borrowed};

/// Bytes of lines that wait, of all targets together: more are dropped, and that is said.
const WAITING_MAX: usize = 32 << 20;

/// Bytes of one of a client's own words in a line.
const WORD_MAX: usize = 2048;

/// What a key keeps as it is.
const KEY: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/').remove(b'-').remove(b'.').remove(b'_');

/// What a host keeps as it is.
const HOST: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b':').remove(b'[').remove(b']');

/// What is learned of a request while it is carried out.
#[derive(Debug, Default)]
pub struct Noted {
    /// Canonical id or ARN; `-` for nobody.
    pub requester: String,
    /// As the log calls it.
    pub key: String,
    /// Of the object that is there.
    pub bytes: Option<u64>,
}

impl Noted {
    pub fn of(who: &Who, key: &str, object: &LookedUp) -> Self {
        let bytes = match object {
            LookedUp::Found(found) if !found.extra.marker => Some(found.version.bytes),
            LookedUp::Found(_) | LookedUp::NotAsked | LookedUp::NoKey | LookedUp::NoVersion => None,
        };
        Self { requester: requester(who), key: key.to_owned(), bytes }
    }
}

/// What became of one of the objects that one request deletes.
#[derive(Debug)]
pub struct Deleted {
    pub key: String,
    pub version_id: Option<String>,
    /// S3's name of the error.
    pub error: Option<String>,
}

/// The object that a copy reads, if its bucket is logged.
pub struct CopySource {
    pub bucket: Arc<BucketView>,
    pub noted: Noted,
    pub version_id: Option<String>,
}

/// Filled by those who judge a request and carry it out, read by whoever answers it. Nothing is in it where nothing is logged.
#[derive(Clone, Default)]
pub struct Note(Arc<Notes>);

#[derive(Default)]
struct Notes {
    request: OnceLock<Noted>,
    deleted: OnceLock<Vec<Deleted>>,
    source: OnceLock<CopySource>,
}

impl Note {
    pub fn take(&self, noted: Noted) {
        // A request is judged once.
        let _first = self.0.request.set(noted);
    }

    pub fn read(&self) -> Option<&Noted> {
        self.0.request.get()
    }

    /// Notes what one request deletes, where that is logged.
    pub fn take_deleted(&self, deleted: impl Iterator<Item = Deleted>) {
        if self.read().is_some() {
            let _first = self.0.deleted.set(deleted.collect());
        }
    }

    pub fn take_source(&self, source: CopySource) {
        // A source that was replaced meanwhile is looked up again, and logged once.
        let _first = self.0.source.set(source);
    }

    pub fn source(&self) -> Option<&CopySource> {
        self.0.source.get()
    }

    pub fn deleted(&self) -> &[Deleted] {
        self.0.deleted.get().map_or(&[], Vec::as_slice)
    }
}

/// One request, as it is logged, or one object that it deletes among others.
#[derive(Clone, Copy)]
pub struct Line<'a> {
    pub is_one_of_many: bool,
    /// It is a copy's read of its source.
    pub is_copy_source: bool,
    /// It came to the bucket's website.
    pub visits: bool,
    pub owner: &'a str,
    pub bucket: &'a str,
    pub address: std::net::IpAddr,
    pub noted: Option<&'a Noted>,
    pub request_id: &'a str,
    pub method: &'a str,
    pub target: &'a str,
    pub version: &'a str,
    pub status: u16,
    pub error: Option<&'a str>,
    pub sent: Option<u64>,
    /// Those of the whole object.
    pub object_bytes: Option<u64>,
    /// The version that was named.
    pub version_id: Option<&'a str>,
    /// It is a copy of something that is there.
    pub copies: bool,
    pub total_ms: u128,
    pub referer: Option<&'a str>,
    pub agent: Option<&'a str>,
    pub host: Option<&'a str>,
    pub signed: Option<&'static str>,
    /// By which version, as `SigV4`.
    pub signature: &'static str,
    /// See [`Peer`](holdfast_gateway_common::Peer).
    pub tls: Option<&'static str>,
}

/// The subresources that operations are named after.
const SUBRESOURCES: [&str; 22] = [
    "renameObject",
    "acl",
    "tagging",
    "policy",
    "versioning",
    "versions",
    "lifecycle",
    "cors",
    "website",
    "logging",
    "notification",
    "encryption",
    "object-lock",
    "retention",
    "legal-hold",
    "uploads",
    "location",
    "replication",
    "publicAccessBlock",
    "ownershipControls",
    "requestPayment",
    "delete",
];

/// A text between quotes, in which nothing ends a line or the quotes.
fn quoted(text: &str) -> String {
    let text: String = text.chars().take(WORD_MAX).collect();
    let plain =
        |c: char| if c == '"' || c.is_control() { format!("%{:02X}", u32::from(c)) } else { c.to_string() };
    format!("\"{}\"", text.chars().map(plain).collect::<String>())
}

/// A text that is a field of its own.
fn field(text: &str, encoded: &'static AsciiSet) -> String {
    let end = text.char_indices().nth(WORD_MAX).map_or(text.len(), |(end, _)| end);
    utf8_percent_encode(&text[..end], encoded).to_string()
}

fn operation(line: &Line<'_>) -> String {
    if line.is_one_of_many {
        return "BATCH.DELETE.OBJECT".to_owned();
    }
    let query = line.target.split_once('?').map_or("", |(_, query)| query);
    let names = || query.split('&').map(|pair| pair.split('=').next().unwrap_or_default());
    let sub = names().find(|name| SUBRESOURCES.contains(name));
    let has_key = line.noted.is_some_and(|noted| !noted.key.is_empty());
    let part = match sub {
        Some("delete") => "MULTI_OBJECT_DELETE".to_owned(),
        Some(sub) => sub.to_ascii_uppercase().replace('-', "_"),
        None if names().any(|name| name == "partNumber") => "PART".to_owned(),
        None if names().any(|name| name == "uploadId") => "UPLOAD".to_owned(),
        None if has_key => "OBJECT".to_owned(),
        None => "BUCKET".to_owned(),
    };
    let door = if line.visits { "WEBSITE" } else { "REST" };
    let read = if line.is_copy_source { "_GET" } else { "" };
    format!("{door}.{}.{part}{read}", if line.copies { "COPY" } else { line.method })
}

fn time_text(time: OffsetDateTime) -> String {
    let format = parse_borrowed::<2>("[day]/[month repr:short]/[year]:[hour]:[minute]:[second] +0000");
    format.ok().and_then(|format| time.format(&format).ok()).unwrap_or_default()
}

/// The line for an entry of the file log. It has the same fields as a request's line.
fn file_line(owner: &str, origin: &FileOrigin, event: &FileEvent, time: OffsetDateTime) -> String {
    let key = |key: &[u8]| field(&String::from_utf8_lossy(key), KEY);
    let verb = match event.action {
        FileAction::Read => "GET",
        FileAction::Write => "PUT",
        FileAction::Copy
        | FileAction::Move
        | FileAction::Delete
        | FileAction::Restore
        | FileAction::Purge => event.action.name(),
    };
    let operation = format!("{}.{verb}.OBJECT", origin.via.name()).to_ascii_uppercase();
    let owner = if owner.is_empty() { "-" } else { owner };
    let requester = if origin.via == Via::Link { "-" } else { origin.user.as_str() };
    let request = event
        .to
        .as_ref()
        .map_or_else(|| "-".to_owned(), |to| format!("MOVE /{}/{} -", origin.bucket, key(to)));
    let status = if event.confirmed { "200" } else { "-" };
    let agent = quoted(format!("{} {}", origin.credential, origin.credential_name).trim());
    let (bucket, time, source, key) = (&origin.bucket, time_text(time), &origin.source, key(&event.key));
    format!(
        "{owner} {bucket} [{time}] {source} {requester} - {operation} {key} \"{request}\" {status} - - - - - \"-\" {agent} - - - - - - - - -\n"
    )
}

impl Line<'_> {
    fn text(&self, now: OffsetDateTime) -> String {
        let time = time_text(now);
        let dash = |text: Option<&str>| text.filter(|text| !text.is_empty()).unwrap_or("-").to_owned();
        // What is said of a request stands in its own line.
        let of_request =
            |text: String| if self.is_one_of_many || self.is_copy_source { "-".to_owned() } else { text };
        let quote = |text: Option<&str>| of_request(text.map_or_else(|| "\"-\"".to_owned(), quoted));
        // Twice encoded, as there: what a key is cannot be taken for the end of a field.
        let key = self.noted.map(|noted| noted.key.as_str()).filter(|key| !key.is_empty());
        let key = key.map(|key| field(key, KEY));
        let requester = self.noted.map(|noted| noted.requester.as_str());
        let total = of_request(self.total_ms.to_string());
        let sent = self.sent.map(|sent| sent.to_string());
        [
            dash(Some(self.owner)),
            self.bucket.to_owned(),
            format!("[{time}]"),
            self.address.to_string(),
            dash(requester),
            self.request_id.to_owned(),
            operation(self),
            dash(key.as_deref()),
            of_request(quoted(&format!("{} {} {}", self.method, self.target, self.version))),
            self.status.to_string(),
            dash(self.error),
            dash(sent.as_deref()),
            dash(self.object_bytes.map(|bytes| bytes.to_string()).as_deref()),
            total.clone(),
            total,
            quote(self.referer),
            quote(self.agent),
            dash(self.version_id.map(|id| field(id, KEY)).as_deref()),
            "-".to_owned(),
            dash(self.signed.map(|_| self.signature)),
            "-".to_owned(),
            dash(self.signed),
            dash(self.host.map(|host| field(host, HOST)).as_deref()),
            self.tls.map_or_else(|| "-".to_owned(), |version| format!("TLSv{version}")),
            "-".to_owned(),
            "-".to_owned(),
        ]
        .join(" ")
            + "\n"
    }
}

/// Lines on their way into objects.
#[derive(Clone, Default)]
pub struct AccessLog(Arc<Mutex<Waiting>>);

#[derive(Default)]
struct Waiting {
    lines: BTreeMap<(Target, Option<Date>), String>,
    bytes: usize,
    dropped: u64,
}

impl AccessLog {
    fn lock(&self) -> MutexGuard<'_, Waiting> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn note(&self, target: &Target, line: &Line<'_>) {
        let now = OffsetDateTime::now_utc();
        self.push(target, now, &line.text(now), line.is_one_of_many);
    }

    /// Adds entries of the file log, if their bucket has an access log.
    pub fn note_file_access(&self, bucket: &BucketView, batch: &FileBatch) {
        let Some(target) = &bucket.logging else { return };
        for event in &batch.events {
            let time = OffsetDateTime::from_unix_timestamp((event.time_ms / 1000) as i64)
                .unwrap_or(OffsetDateTime::UNIX_EPOCH);
            self.push(target, time, &file_line(&bucket.config.owner, &batch.origin, event, time), true);
        }
    }

    fn push(&self, target: &Target, now: OffsetDateTime, text: &str, is_one_of_many: bool) {
        let mut waiting = self.lock();
        // One request may have a thousand of them, and strangers send as many as they like: they leave room for others.
        let room = if is_one_of_many { WAITING_MAX / 2 } else { WAITING_MAX };
        let place = (target.clone(), target.day(now));
        let own = waiting.lines.get(&place).map_or(0, String::len);
        if waiting.bytes + text.len() > room || own + text.len() > WAITING_MAX / 2 {
            waiting.dropped += 1;
            return;
        }
        waiting.bytes += text.len();
        waiting.lines.entry(place).or_default().push_str(text);
    }

    /// Removes the lines that wait, by target and day.
    pub fn take(&self) -> BTreeMap<(Target, Option<Date>), String> {
        let Waiting { lines, dropped, .. } = std::mem::take(&mut *self.lock());
        if dropped > 0 {
            tracing::warn!(dropped, "access log lines dropped: the queue is full");
        }
        lines
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_has_the_fields_of_the_format_and_none_can_be_forged() {
        let noted = Noted { requester: "alice".to_owned(), key: "a b\"\nforged".to_owned(), bytes: None };
        let line = Line {
            is_one_of_many: false,
            is_copy_source: false,
            visits: false,
            owner: "alice",
            bucket: "box",
            address: std::net::IpAddr::from([192, 0, 2, 3]),
            noted: Some(&noted),
            request_id: "00FF",
            method: "GET",
            target: "/box/a%20b?versionId=1",
            version: "HTTP/1.1",
            status: 404,
            error: Some("NoSuchKey"),
            sent: Some(7),
            object_bytes: Some(9),
            version_id: Some("1 -\nforged"),
            copies: false,
            total_ms: 12,
            referer: None,
            agent: Some("x\" 200 -\nalice"),
            host: Some("localhost"),
            signed: Some("AuthHeader"),
            signature: "SigV4",
            tls: None,
        };
        let text = line.text(OffsetDateTime::UNIX_EPOCH);
        assert_eq!(
            text,
            "alice box [01/Jan/1970:00:00:00 +0000] 192.0.2.3 alice 00FF REST.GET.OBJECT a%20b%22%0Aforged \
             \"GET /box/a%20b?versionId=1 HTTP/1.1\" 404 NoSuchKey 7 9 12 12 \"-\" \"x%22 200 -%0Aalice\" 1%20-%0Aforged - SigV4 - AuthHeader \
             localhost - - -\n"
        );
        let one =
            Line { is_one_of_many: true, status: 204, error: None, sent: None, object_bytes: None, ..line };
        assert_eq!(
            one.text(OffsetDateTime::UNIX_EPOCH),
            "alice box [01/Jan/1970:00:00:00 +0000] 192.0.2.3 alice 00FF BATCH.DELETE.OBJECT a%20b%22%0Aforged \
             - 204 - - - - - - - 1%20-%0Aforged - SigV4 - AuthHeader localhost - - -\n"
        );
    }
}
