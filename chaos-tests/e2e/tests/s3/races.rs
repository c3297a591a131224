//! Concurrent conditional writes: exactly one writer wins, and the object is what that writer left.

use crate::common::{Client, Server, client::Response, cluster::Cluster, noise};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use sha2::{Digest, Sha256};
use std::{sync::Barrier, thread, time::Duration};

/// Writers in one race.
const RACERS: usize = 12;

const IF_ABSENT: (&str, &str) = ("if-none-match", "*");

/// Success, or S3's error code.
type Outcome = Result<(), String>;

/// A copy, a completion and a batch deletion can report an error in the body of a 200 response.
fn outcome(response: &Response) -> Outcome {
    let code = response.elements("Code").pop();
    assert!(code.is_some() || response.status < 300, "{response:?}");
    code.map_or(Ok(()), Err)
}

/// Runs [`RACERS`] requests at once. Returns the number of successes and the errors of the others.
fn race(run: impl Fn(usize) -> Outcome + Sync) -> (usize, Vec<String>) {
    let start = Barrier::new(RACERS);
    let racer = |number| {
        start.wait();
        run(number)
    };
    let lost: Vec<String> = thread::scope(|scope| {
        let threads: Vec<_> = (0..RACERS).map(|number| scope.spawn(move || racer(number))).collect();
        threads.into_iter().filter_map(|thread| thread.join().expect("a racer finishes").err()).collect()
    });
    (RACERS - lost.len(), lost)
}

fn assert_one_wins(what: &str, run: impl Fn(usize) -> Outcome + Sync) {
    let (won, lost) = race(run);
    assert_eq!(won, 1, "{what}: {lost:?}");
    let known = [
        "PreconditionFailed",
        "ConditionalRequestConflict",
        "NoSuchKey",
        "NoSuchUpload",
        "InvalidWriteOffset",
    ];
    assert!(lost.iter().all(|code| known.contains(&code.as_str())), "{what}: {lost:?}");
}

/// A header of an object that must exist.
fn header_of(s3: &Client, path: &str, name: &str) -> String {
    let head = s3.request("HEAD", path, &[], b"");
    assert_eq!(head.status, 200, "{path}");
    head.headers[name].clone()
}

fn put_if(s3: &Client, condition: (&str, &str), body: &str) -> Outcome {
    outcome(&s3.with_headers("PUT", "/box/race", &[condition], body.as_bytes()))
}

/// A multipart upload with one part, ready to be completed.
struct Upload {
    path: String,
    id: String,
    parts: String,
}

impl Upload {
    fn begin(s3: &Client, path: &str, part: &[u8]) -> Self {
        let id = s3.request("POST", path, &[("uploads", "")], b"").elements("UploadId").remove(0);
        let etag = &s3.request("PUT", path, &[("partNumber", "1"), ("uploadId", &id)], part).headers["etag"];
        let parts = format!(
            "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part></CompleteMultipartUpload>"
        );
        Self { path: path.to_owned(), id, parts }
    }

    fn complete(&self, s3: &Client, conditions: &[(&str, &str)]) -> Outcome {
        let query = [("uploadId", self.id.as_str())];
        let response = s3.try_request("POST", &self.path, &query, conditions, self.parts.as_bytes());
        outcome(&response.expect("the server answers"))
    }

    fn abort(&self, s3: &Client) -> Outcome {
        outcome(&s3.request("DELETE", &self.path, &[("uploadId", &self.id)], b""))
    }
}

fn conditional_writes(s3: &Client) {
    assert_one_wins("creation", |number| put_if(s3, IF_ABSENT, &format!("first {number}")));
    // The bodies differ from the first ones. The same body would keep the ETag, and a second writer could win.
    let etag = header_of(s3, "/box/race", "etag");
    assert_one_wins("replacement", |number| put_if(s3, ("if-match", &etag), &format!("second {number}")));

    let etag = header_of(s3, "/box/race", "etag");
    s3.put("/box/source", b"of the source");
    let copy = |path, condition| {
        outcome(&s3.with_headers("PUT", path, &[("x-amz-copy-source", "box/source"), condition], b""))
    };
    assert_one_wins("a copy over an object", |_| copy("/box/race", ("if-match", &etag)));
    assert_one_wins("a copy to a new key", |_| copy("/box/new copy", IF_ABSENT));

    let path = "/box/race of parts";
    let uploads: Vec<_> = (0..RACERS).map(|_| Upload::begin(s3, path, &noise(9, 10))).collect();
    assert_one_wins("a completion", |number| uploads[number].complete(s3, &[IF_ABSENT]));
    let etag = header_of(s3, path, "etag");
    let uploads: Vec<_> = (0..RACERS as u64).map(|seed| Upload::begin(s3, path, &noise(seed, 11))).collect();
    assert_one_wins("a completion over an object", |number| {
        uploads[number].complete(s3, &[("if-match", &etag)])
    });
}

/// A property of an object that a deletion can require, by its names in three places.
struct Property {
    response_header: &'static str,
    request_header: &'static str,
    batch_element: &'static str,
}

const ETAG: Property =
    Property { response_header: "etag", request_header: "if-match", batch_element: "ETag" };
const SIZE: Property = Property {
    response_header: "content-length",
    request_header: "x-amz-if-match-size",
    batch_element: "Size",
};
const DATE: Property = Property {
    response_header: "last-modified",
    request_header: "x-amz-if-match-last-modified-time",
    batch_element: "LastModifiedTime",
};

/// Deletes `race` if the property has this value, alone or in a batch.
fn delete_if(s3: &Client, property: &Property, value: &str, in_batch: bool) -> Outcome {
    if !in_batch {
        return outcome(&s3.with_headers("DELETE", "/box/race", &[(property.request_header, value)], b""));
    }
    let element = property.batch_element;
    let body = format!("<Delete><Object><Key>race</Key><{element}>{value}</{element}></Object></Delete>");
    let checksum = BASE64_STANDARD.encode(Sha256::digest(&body));
    let headers = [("x-amz-checksum-sha256", checksum.as_str())];
    let response = s3.try_request("POST", "/box", &[("delete", "")], &headers, body.as_bytes());
    let response = response.expect("the server answers");
    assert_eq!(response.status, 200, "{}", response.text());
    outcome(&response)
}

/// Writes an empty object and returns its `Last-Modified`.
fn touch(s3: &Client, path: &str) -> String {
    s3.put(path, b"");
    header_of(s3, path, "last-modified")
}

fn deletions_with_false_conditions(s3: &Client) {
    let written = httpdate::parse_http_date(&touch(s3, "/box/race")).expect("a date");
    let earlier = httpdate::fmt_http_date(written - Duration::from_secs(1));
    for (property, value) in [(ETAG, format!("\"{}\"", "0".repeat(32))), (SIZE, "1".into()), (DATE, earlier)]
    {
        for in_batch in [false, true] {
            let refused = delete_if(s3, &property, &value, in_batch);
            assert_eq!(refused, Err("PreconditionFailed".to_owned()), "{value}");
        }
    }
    assert_eq!(s3.get("/box/race"), b"");
}

/// Conditional deletions race with conditional writes of the same object.
fn deletions_against_writes(s3: &Client) {
    for (property, in_batch) in [ETAG, SIZE, DATE].iter().flat_map(|one| [(one, false), (one, true)]) {
        s3.put("/box/race", b"the last");
        let [etag, date, value] =
            ["etag", "last-modified", property.response_header].map(|name| header_of(s3, "/box/race", name));
        // Dates have whole seconds, so a deletion by date cannot notice a write in the same second.
        while touch(s3, "/box/clock") == date {}
        let (won, lost) = race(|number| match number % 2 {
            0 => delete_if(s3, property, &value, in_batch),
            _ => put_if(s3, ("if-match", &etag), &format!("of writer {number}")),
        });
        let known = |code: &String| ["PreconditionFailed", "NoSuchKey"].contains(&code.as_str());
        assert!(lost.iter().all(known), "{value}: {lost:?}");
        let left = s3.request("GET", "/box/race", &[], b"");
        assert!(left.status == 404 || left.body.starts_with(b"of writer"), "{value}: {}", left.text());
        if left.status == 200 || value == etag {
            assert_eq!(won, 1, "{value}: {lost:?}");
        } else {
            // A deletion by size or date also succeeds if the object is gone. Every writer lost.
            assert!(lost.len() >= RACERS / 2, "{value}: {lost:?}");
        }
    }
}

/// Completions race with aborts of the same upload: the object is whole or absent.
fn completions_against_aborts(s3: &Client) {
    for round in 0..4 {
        let (path, bytes) = (format!("/box/half done {round}"), noise(round, 100_000));
        let upload = Upload::begin(s3, &path, &bytes);
        let (_, lost) = race(|number| match number % 2 {
            0 => upload.complete(s3, &[]).map_err(|code| format!("completion {code}")),
            _ => upload.abort(s3).map_err(|code| format!("abort {code}")),
        });
        assert!(lost.iter().all(|code| code.ends_with("NoSuchUpload")), "{lost:?}");
        let completions_lost = lost.iter().filter(|code| code.starts_with("completion")).count();
        let object = s3.request("GET", &path, &[], b"");
        if object.status == 200 {
            assert_eq!(object.body, bytes);
            assert_eq!(completions_lost, 0, "a repeated completion gets the same answer");
        } else {
            assert_eq!((object.status, completions_lost), (404, RACERS / 2), "{lost:?}");
        }
    }
}

fn appends_and_renames(s3: &Client) {
    for (round, bytes) in [10, 100_000, 10].into_iter().enumerate() {
        let before = if round == 0 { Vec::new() } else { s3.get("/box/log") };
        let winner = std::sync::OnceLock::new();
        assert_one_wins("an append", |racer| {
            let body = noise(racer as u64, bytes);
            outcome(&s3.append("/box/log", before.len(), &[], &body)).map(|()| drop(winner.set(body)))
        });
        assert!(s3.get("/box/log") == [before, winner.into_inner().expect("a winner")].concat());
    }
    assert_one_wins("a rename of one source", |racer| {
        outcome(&s3.rename("log", &format!("/box/logs/{racer}"), &[]))
    });
    assert_eq!(s3.list("box", "log").len(), 1);
    (0..RACERS).for_each(|racer| s3.put(&format!("/box/drafts/{racer}"), b"draft"));
    assert_one_wins("a rename to one destination", |racer| {
        outcome(&s3.rename(&format!("drafts/{racer}"), "/box/final", &[IF_ABSENT]))
    });
    assert_eq!(s3.list("box", "drafts/").len(), RACERS - 1);
}

fn all_races(s3: &Client) {
    s3.create_bucket("box");
    conditional_writes(s3);
    deletions_with_false_conditions(s3);
    deletions_against_writes(s3);
    completions_against_aborts(s3);
    appends_and_renames(s3);
}

#[test]
fn of_many_writers_one_wins_at_one_process() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let server = Server::start(&dir.path().join("data"), &[]);
    all_races(&server.client());
}

#[test]
fn of_many_writers_one_wins_in_a_cluster() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let cluster = Cluster::up(&dir.path().join("c"), &["--gateways", "1"]);
    all_races(&cluster.client(0));
}
