//! Races of many writers for whatever may be demanded of a write: one wins, and what is there is what that one left.

use crate::{common, sdk};
use aws_sdk_s3::{
    Client,
    primitives::{ByteStream, DateTime},
    types::{Delete, ObjectIdentifier},
};
use common::{ACCESS_KEY, SECRET_KEY, Server, cluster::Cluster, noise};
use sdk::{begin, client, code, put};
use tokio::task::JoinSet;

/// Writers of one race.
const RACERS: usize = 12;

/// Runs as many as [`RACERS`] at once, each with its number: how many won, and with what the others were refused.
async fn race<F: Future<Output = Result<(), String>> + Send + 'static>(
    run: impl Fn(usize) -> F,
) -> (usize, Vec<String>) {
    let mut tasks = JoinSet::new();
    (0..RACERS).for_each(|number| drop(tasks.spawn(run(number))));
    let outcomes = tasks.join_all().await;
    let lost = outcomes.iter().filter_map(|outcome| outcome.clone().err()).collect();
    (outcomes.iter().filter(|outcome| outcome.is_ok()).count(), lost)
}

fn one_won(what: &str, (won, lost): (usize, Vec<String>)) {
    assert_eq!(won, 1, "{what}: {lost:?}");
    let known = |code: &String| {
        ["PreconditionFailed", "ConditionalRequestConflict", "NoSuchKey", "NoSuchUpload"]
            .contains(&code.as_str())
    };
    assert!(lost.iter().all(known), "{what}: {lost:?}");
}

async fn races(s3: &Client) {
    let body = |number: usize| ByteStream::from(format!("of {number}").into_bytes());
    let all = |number: usize| (s3.clone(), body(number));
    one_won(
        "creation",
        race(|number| {
            let (s3, body) = all(number);
            async move {
                let put =
                    s3.put_object().bucket("box").key("race").if_none_match("*").body(body).send().await;
                if put.is_ok() { Ok(()) } else { Err(code(put)) }
            }
        })
        .await,
    );
    let tag = || async {
        let head = s3.head_object().bucket("box").key("race").send().await.expect("it is there");
        head.e_tag().expect("a tag").to_owned()
    };
    let now = tag().await;
    one_won(
        "replacement",
        race(|number| {
            // Other bytes than the creation's: whoever wrote the same again would leave the tag as it was for the next.
            let (s3, body, now) = (s3.clone(), body(RACERS + number), now.clone());
            async move {
                let put = s3.put_object().bucket("box").key("race").if_match(now).body(body).send().await;
                if put.is_ok() { Ok(()) } else { Err(code(put)) }
            }
        })
        .await,
    );
    let now = tag().await;
    put(s3, "source", b"of the source").await;
    one_won(
        "a copy over what was read",
        race(|_| {
            let (s3, now) = (s3.clone(), now.clone());
            async move {
                let copy = s3
                    .copy_object()
                    .bucket("box")
                    .key("race")
                    .copy_source("box/source")
                    .if_match(now)
                    .send()
                    .await;
                if copy.is_ok() { Ok(()) } else { Err(code(copy)) }
            }
        })
        .await,
    );
    one_won(
        "a copy to where nothing is",
        race(|_| {
            let s3 = s3.clone();
            async move {
                let copy = s3
                    .copy_object()
                    .bucket("box")
                    .key("new copy")
                    .copy_source("box/source")
                    .if_none_match("*");
                let copy = copy.send().await;
                if copy.is_ok() { Ok(()) } else { Err(code(copy)) }
            }
        })
        .await,
    );
    let mut uploads = Vec::new();
    for _ in 0..RACERS {
        uploads.push(begin(s3, "race of parts", &[noise(9, 10)]).await);
    }
    one_won(
        "a completion",
        race(|number| {
            let (s3, (id, list)) = (s3.clone(), uploads[number].clone());
            async move {
                let done = s3.complete_multipart_upload().bucket("box").key("race of parts").upload_id(id);
                let done = done.multipart_upload(list).if_none_match("*").send().await;
                if done.is_ok() { Ok(()) } else { Err(code(done)) }
            }
        })
        .await,
    );
    let now = s3.head_object().bucket("box").key("race of parts").send().await.expect("it is there");
    let now = now.e_tag().expect("a tag").to_owned();
    let mut uploads = Vec::new();
    for number in 0..RACERS {
        uploads.push(begin(s3, "race of parts", &[noise(number as u64, 11)]).await);
    }
    one_won(
        "a completion over what was read",
        race(|number| {
            let (s3, now, (id, list)) = (s3.clone(), now.clone(), uploads[number].clone());
            async move {
                let done = s3.complete_multipart_upload().bucket("box").key("race of parts").upload_id(id);
                let done = done.multipart_upload(list).if_match(now).send().await;
                if done.is_ok() { Ok(()) } else { Err(code(done)) }
            }
        })
        .await,
    );
}

/// What a deletion demands of the object that it is about.
#[derive(Debug, Clone)]
enum Demand {
    Tag(String),
    Size(i64),
    Date(DateTime),
}

/// Deletes `race` under a demand, alone or as one of a batch.
async fn delete(s3: &Client, demand: Demand, in_batch: bool) -> Result<(), String> {
    let (alone, one) =
        (s3.delete_object().bucket("box").key("race"), ObjectIdentifier::builder().key("race"));
    let (alone, one) = match demand {
        Demand::Tag(tag) => (alone.if_match(&tag), one.e_tag(tag)),
        Demand::Size(size) => (alone.if_match_size(size), one.size(size)),
        Demand::Date(date) => (alone.if_match_last_modified_time(date), one.last_modified_time(date)),
    };
    if !in_batch {
        let gone = alone.send().await;
        return if gone.is_ok() { Ok(()) } else { Err(code(gone)) };
    }
    let batch = Delete::builder().objects(one.build().expect("a key")).build().expect("a list");
    let answer = s3.delete_objects().bucket("box").delete(batch).send().await.expect("an answer");
    answer.errors().first().map_or(Ok(()), |error| Err(error.code().expect("a code").to_owned()))
}

/// Writes an object: the date that it gets.
async fn modified(s3: &Client, key: &str) -> DateTime {
    put(s3, key, b"").await;
    let head = s3.head_object().bucket("box").key(key).send().await.expect("it is there");
    *head.last_modified().expect("a date")
}

/// Deletions whose demand does not hold delete nothing.
async fn deletions_that_come_too_late(s3: &Client) {
    let before = DateTime::from_secs(modified(s3, "race").await.secs() - 1);
    for demand in [Demand::Tag(format!("\"{}\"", "0".repeat(32))), Demand::Size(1), Demand::Date(before)] {
        for in_batch in [false, true] {
            let refused = delete(s3, demand.clone(), in_batch).await;
            assert_eq!(refused, Err("PreconditionFailed".to_owned()), "{demand:?}");
        }
    }
    s3.head_object().bucket("box").key("race").send().await.expect("it is still there");
}

/// Deletions under a demand, against writes of who read the same object.
async fn deletions_against_writes(s3: &Client) {
    for (which, in_batch) in (0..3).flat_map(|which| [(which, false), (which, true)]) {
        put(s3, "race", b"the last").await;
        let head = s3.head_object().bucket("box").key("race").send().await.expect("it is there");
        let now = head.e_tag().expect("a tag").to_owned();
        let demand = match which {
            0 => Demand::Tag(now.clone()),
            1 => Demand::Size(head.content_length().expect("a length")),
            _ => Demand::Date(*head.last_modified().expect("a date")),
        };
        // A date is told to the second, and who writes within it changes nothing that a deletion by date could see.
        while modified(s3, "clock").await <= *head.last_modified().expect("a date") {}
        let (won, lost) = race(|number| {
            let (s3, demand, now) = (s3.clone(), demand.clone(), now.clone());
            async move {
                if number % 2 == 0 {
                    delete(&s3, demand, in_batch).await
                } else {
                    let body = ByteStream::from(format!("of writer {number}").into_bytes());
                    let put = s3.put_object().bucket("box").key("race").if_match(now).body(body).send().await;
                    if put.is_ok() { Ok(()) } else { Err(code(put)) }
                }
            }
        })
        .await;
        let known = |code: &String| ["PreconditionFailed", "NoSuchKey"].contains(&code.as_str());
        assert!(lost.iter().all(known), "{demand:?}: {lost:?}");
        let left = s3.get_object().bucket("box").key("race").send().await;
        match left {
            // Somebody wrote first, and nobody could delete it; the other writers had read what was no more.
            Ok(found) => {
                let bytes = found.body.collect().await.expect("bytes").to_vec();
                assert!(bytes.starts_with(b"of writer"), "{demand:?}");
                assert!(won == 1, "{demand:?}: {won} won, {lost:?}");
            }
            Err(_) if matches!(demand, Demand::Tag(_)) => assert_eq!(won, 1, "{demand:?}: {lost:?}"),
            // Without a tag, a deletion that found nothing did what was asked; every writer came too late.
            Err(_) => assert!(lost.len() >= RACERS / 2, "{demand:?}: {lost:?}"),
        }
    }
}

/// Completions of an upload against those who give it up: the object is there whole, or not at all.
async fn completions_against_aborts(s3: &Client) {
    for round in 0..4 {
        let (key, bytes) = (format!("half done {round}"), noise(round, 100_000));
        let (id, list) = begin(s3, &key, std::slice::from_ref(&bytes)).await;
        let (_, lost) = race(|number| {
            let (s3, key, id, list) = (s3.clone(), key.clone(), id.clone(), list.clone());
            async move {
                if number % 2 == 0 {
                    let done = s3.complete_multipart_upload().bucket("box").key(key).upload_id(id);
                    let done = done.multipart_upload(list).send().await;
                    if done.is_ok() { Ok(()) } else { Err("completion ".to_owned() + &code(done)) }
                } else {
                    let gone = s3.abort_multipart_upload().bucket("box").key(key).upload_id(id).send().await;
                    if gone.is_ok() { Ok(()) } else { Err("abort ".to_owned() + &code(gone)) }
                }
            }
        })
        .await;
        assert!(lost.iter().all(|code| code.ends_with("NoSuchUpload")), "{lost:?}");
        let completions_lost = lost.iter().filter(|code| code.starts_with("completion")).count();
        match s3.get_object().bucket("box").key(&key).send().await {
            Ok(found) => {
                assert_eq!(found.body.collect().await.expect("bytes").to_vec(), bytes);
                assert_eq!(completions_lost, 0, "one was carried out, and the others are told the same");
            }
            Err(_) => assert_eq!(completions_lost, RACERS / 2, "{lost:?}"),
        }
    }
}

async fn all(address: &str, access: &str, secret: &str) {
    let s3 = client(address, access, secret);
    s3.create_bucket().bucket("box").send().await.expect("a bucket");
    races(&s3).await;
    deletions_that_come_too_late(&s3).await;
    deletions_against_writes(&s3).await;
    completions_against_aborts(&s3).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn of_many_writers_one_wins_at_one_process() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let server = Server::start(&dir.path().join("data"), &[]);
    all(&server.s3, ACCESS_KEY, SECRET_KEY).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn of_many_writers_one_wins_in_a_cluster() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let cluster = Cluster::up(&dir.path().join("c"), &["--gateways", "1"]);
    let (access, secret) = cluster.keys();
    all(&cluster.gateways[0], access, secret).await;
}
