//! Search among a million files, or as many as `HOLDFAST_BENCH_FILES` says. A tenth of them have text.
//!
//! The other files are empty, so that the fill is quick. All are in one space, and a guest may read a hundredth of it.
//! The index and the queries are measured at 100,000 files and at the end.

#[path = "../tests/web/client.rs"]
#[allow(dead_code)]
mod client;

use client::{Web, ok};
use holdfast_client_link::Connection;
use holdfast_core::ids::ChunkId;
use holdfast_e2e::{
    SOON, Server, cpu_s,
    devices::World,
    door, memory_mib, noise,
    random::{self, Rng},
};
use holdfast_proto::sync::{ChunkRef, Commit, NameChange, Put, call::Call, name_change::Change};
use serde_json::json;
use std::{
    ops::Range,
    sync::atomic::{AtomicUsize, Ordering},
    thread::park_timeout,
    time::{Duration, Instant},
};

const SPACE: &str = "docs";
const FIRST_STAGE_FILES: usize = 100_000;
const FOLDER_FILES: usize = 100;
const TEXT_EVERY: usize = 10;

/// Top-level folders. The guest may read the first.
const PROJECTS: usize = 100;

/// Changes in one commit, and concurrent commits.
const BATCH: usize = 500;
const COMMITS: usize = 8;

/// A text has about 3 kB. It is joined from prepared sentences, because drawing each word would slow the fill.
const VOCABULARY: f64 = 200_000.0;
const SENTENCES: usize = 100_000;
const SENTENCE_WORDS: usize = 15;
const TEXT_SENTENCES: usize = 32;

/// Queries of each kind for each user, and files that are saved.
const SAMPLES: usize = 20;
const SAVES: usize = 5;

const S3_CLIENTS: usize = 4;
const S3_OBJECT_BYTES: usize = 4096;
const S3_DURATION: Duration = Duration::from_secs(10);

const POLL: Duration = Duration::from_millis(200);
const PROGRESS_EVERY: Duration = Duration::from_secs(20);
const QUIET_WAIT_MAX: Duration = Duration::from_secs(30);

const COMMON_WORDS: [&str; 8] = ["the", "and", "for", "with", "that", "from", "this", "will"];
const SYLLABLES: [&str; 24] = [
    "ba", "con", "de", "er", "fi", "gra", "ho", "in", "ju", "ka", "lo", "men", "nu", "or", "pre", "qui",
    "ra", "sto", "ti", "ul", "ver", "wa", "xe", "zo",
];
const TOPICS: [&str; 11] = [
    "Invoice",
    "Contract",
    "Budget",
    "Proposal",
    "Minutes",
    "Report",
    "Schedule",
    "Drawing",
    "Inventory",
    "Presentation",
    "Übersicht",
];
const STATES: [&str; 4] = ["draft", "final", "signed", "v2"];
const TEXT_EXTENSIONS: [&str; 2] = ["txt", "md"];
const OTHER_EXTENSIONS: [&str; 9] = ["pdf", "jpg", "docx", "xlsx", "jpg", "pdf", "png", "mp4", "zip"];

const QUERY_KINDS: [&str; 7] =
    ["rare word", "typo", "common word", "phrase", "part of a name", "*.pdf", "filter"];

/// The word with this rank, from 1. Rarer words are longer.
fn word(mut rank: usize) -> String {
    if let Some(common) = COMMON_WORDS.get(rank - 1) {
        return (*common).to_owned();
    }
    let mut word = String::new();
    while rank > 0 {
        word.push_str(SYLLABLES[rank % SYLLABLES.len()]);
        rank /= SYLLABLES.len();
    }
    word
}

/// The name and text of each file follow from its number.
struct Corpus {
    sentences: Vec<String>,
    folders: Vec<String>,
}

impl Corpus {
    fn new(files: usize) -> Self {
        let words: Vec<String> = (1..=VOCABULARY as usize).map(word).collect();
        let mut rng = Rng::new(1);
        let sentence = |_: usize| {
            let mut sentence = String::with_capacity(SENTENCE_WORDS * 10);
            for _ in 0..SENTENCE_WORDS {
                // A log-uniform rank follows Zipf's law.
                let rank = VOCABULARY.powf(rng.bits() as f64 / u64::MAX as f64) as usize;
                sentence.push_str(&words[rank - 1]);
                sentence.push(' ');
            }
            sentence.pop();
            sentence + ".\n"
        };
        let folder = |number: usize| {
            let (project, within) = (number % PROJECTS, number / PROJECTS);
            let topic = TOPICS[within % TOPICS.len()];
            format!("Project {project}/{}/{topic} {within}", 2016 + within % 10)
        };
        Self {
            sentences: (0..SENTENCES).map(sentence).collect(),
            folders: (0..files.div_ceil(FOLDER_FILES)).map(folder).collect(),
        }
    }

    fn path(&self, file: usize) -> String {
        let extension = match file % TEXT_EVERY {
            0 => TEXT_EXTENSIONS[file / TEXT_EVERY % TEXT_EXTENSIONS.len()],
            other => OTHER_EXTENSIONS[other - 1],
        };
        let folder = &self.folders[file / FOLDER_FILES];
        if extension == "jpg" {
            return format!("{folder}/IMG_{file:07}.jpg");
        }
        let (topic, state) = (TOPICS[file % TOPICS.len()], STATES[file / 7 % STATES.len()]);
        format!("{folder}/{topic} {file:07} {state}.{extension}")
    }

    fn text(&self, file: usize) -> String {
        let (mut rng, mut text) = (Rng::new(file as u64 + 2), String::with_capacity(4096));
        for _ in 0..TEXT_SENTENCES {
            text.push_str(&self.sentences[rng.below(SENTENCES)]);
        }
        text
    }

    /// One query of each of [`QUERY_KINDS`]. Each finds something in the guest's folder.
    fn queries(&self, files: usize, sample: usize) -> [String; 7] {
        let folder = sample % files.div_ceil(FOLDER_FILES * PROJECTS) * PROJECTS;
        let file = folder * FOLDER_FILES + sample * TEXT_EVERY % FOLDER_FILES;
        let text = self.text(file);
        let sentence = text.lines().nth(sample % TEXT_SENTENCES).expect("a sentence");
        let words: Vec<&str> = sentence.trim_end_matches('.').split(' ').collect();
        let topic: String = TOPICS[file % TOPICS.len()].chars().skip(1).take(5).collect();
        let rare = *words.iter().max_by_key(|word| word.len()).expect("a word");
        [
            rare.to_owned(),
            format!("{}x{}", &rare[..2], &rare[2..]),
            COMMON_WORDS[sample % COMMON_WORDS.len()].to_owned(),
            format!("\"{}\"", words[..3].join(" ")),
            if sample.is_multiple_of(2) { topic } else { format!("{:06}", file / 10) },
            "*.pdf".to_owned(),
            ["type:spreadsheet after:7d", "type:text size:>1kB"][sample % 2].to_owned(),
        ]
    }
}

async fn commit_batches(connection: &Connection, corpus: &Corpus, next: &AtomicUsize, end: usize) {
    loop {
        let from = next.fetch_add(BATCH, Ordering::Relaxed);
        if from >= end {
            return;
        }
        let (mut changes, mut texts) = (Vec::with_capacity(BATCH), Vec::new());
        for file in from..end.min(from + BATCH) {
            let mut put = Put { path: corpus.path(file).into_bytes(), ..Put::default() };
            if file.is_multiple_of(TEXT_EVERY) {
                let text = corpus.text(file);
                let id = ChunkId::of(text.as_bytes()).as_bytes().to_vec();
                put.chunks.push(ChunkRef { id: id.clone(), bytes: text.len() as u32 });
                texts.push((id, text));
            }
            changes.push(NameChange { change: Some(Change::Put(put)), within: None });
        }
        let chunks: Vec<(&[u8], &[u8])> =
            texts.iter().map(|(id, text)| (id.as_slice(), text.as_bytes())).collect();
        door::send(connection, SPACE, &chunks).await.expect("the texts are uploaded");
        let commit = Commit { space: SPACE.into(), changes, more: false };
        door::call(connection, Call::Commit(commit)).await.expect("the files are committed");
        if (from + BATCH).is_multiple_of(FIRST_STAGE_FILES) && from + BATCH < end {
            println!("  committed {} files", from + BATCH);
        }
    }
}

fn fill(world: &World, corpus: &Corpus, files: Range<usize>) {
    tokio::runtime::Runtime::new().expect("a runtime").block_on(async {
        let connection = Connection::open(&world.sync, None, None).await.expect("a connection");
        door::sign_in(&connection, door::pair(&connection, "alice").await).await;
        let next = AtomicUsize::new(files.start);
        let writers = (0..COMMITS).map(|_| commit_batches(&connection, corpus, &next, files.end));
        futures::future::join_all(writers).await;
    });
}

fn report(what: &str, value: f64, budget: &str) {
    println!("{what:<58} {value:>10.1} {budget:>9}");
}

/// The numbers of indexed files and texts.
fn indexed(server: &Server) -> [usize; 2] {
    ["holdfast_search_files", "holdfast_search_files_with_text"].map(|name| server.metric(name) as usize)
}

fn is_indexed([names, texts]: [usize; 2], files: usize) -> bool {
    names >= files && texts >= files.div_ceil(TEXT_EVERY)
}

fn wait_for_index(server: &Server, files: usize) {
    let (mut before, mut advanced, mut printed) = ([0, 0], Instant::now(), Instant::now());
    loop {
        let counts = indexed(server);
        if is_indexed(counts, files) {
            return;
        }
        if counts != before {
            (before, advanced) = (counts, Instant::now());
        }
        assert!(advanced.elapsed() < SOON, "indexing has stopped at {counts:?} files and texts");
        if printed.elapsed() >= PROGRESS_EVERY {
            println!("  indexed {} files, {} with text", counts[0], counts[1]);
            printed = Instant::now();
        }
        park_timeout(Duration::from_secs(1));
    }
}

/// Waits for compactions and merges to end, which would distort the comparison.
fn wait_until_quiet(server: &Server) {
    let start = Instant::now();
    while start.elapsed() < QUIET_WAIT_MAX {
        let before = cpu_s(server.pid());
        park_timeout(Duration::from_secs(2));
        if cpu_s(server.pid()) - before < 0.2 {
            return;
        }
    }
    println!("  the server is still busy, so the idle rates may be too low");
}

fn report_sizes(server: &Server) {
    report("index, MiB", server.metric("holdfast_search_index_bytes") / f64::from(1 << 20), "-");
    for (what, field) in
        [("resident", "VmRSS"), ("resident without mapped files", "RssAnon"), ("peak resident", "VmHWM")]
    {
        report(&format!("server memory, {what}, MiB"), memory_mib(server.pid(), field), "-");
    }
}

fn finds(web: &Web, query: &str) -> bool {
    !ok(web.get("/search/files", &[("q", query)]))["results"].as_array().expect("results").is_empty()
}

fn report_times(what: &str, times: &mut [f64]) {
    times.sort_by(f64::total_cmp);
    let [median, p95] = [50, 95].map(|percent: usize| times[(times.len() * percent).div_ceil(100) - 1]);
    println!("{what:<47} {median:>10.1} {p95:>10.1} {:>9}", 200);
}

fn measure_queries(user: &str, web: &Web, queries: &[[String; 7]]) {
    let mut all = Vec::new();
    for (index, kind) in QUERY_KINDS.into_iter().enumerate() {
        let mut times = Vec::new();
        for query in queries.iter().map(|kinds| kinds[index].as_str()) {
            let start = Instant::now();
            let response = web.get("/search/files", &[("q", query)]);
            times.push(start.elapsed().as_secs_f64() * 1000.0);
            let page = ok(response);
            assert!(page["results"][0].is_object(), "the {user} finds nothing for {query}: {page}");
        }
        report_times(&format!("{user}: {kind}"), &mut times);
        all.extend(times);
    }
    report_times(&format!("{user}: all queries"), &mut all);
}

fn measure_saves(owner: &Web) {
    for save in 0..SAVES {
        let word = format!("kingfisher{save}");
        owner.put(SPACE, &format!("Project 0/Note {save}.txt"), format!("A note on the {word}.").as_bytes());
        let start = Instant::now();
        while !finds(owner, &word) {
            assert!(start.elapsed() < SOON, "the saved file is not found");
            park_timeout(POLL);
        }
        report("a saved file is found after, s", start.elapsed().as_secs_f64(), "10");
    }
}

/// PUTs and GETs per second in a new plain bucket.
fn measure_s3(server: &Server, bucket: &str, seed: u64) -> [f64; 2] {
    server.client().create_bucket(bucket);
    let stored = AtomicUsize::new(0);
    ["PUT", "GET"].map(|method| {
        let (start, requests) = (Instant::now(), AtomicUsize::new(0));
        let keys = stored.load(Ordering::Relaxed).max(1);
        std::thread::scope(|scope| {
            for _ in 0..S3_CLIENTS {
                let mut connection = server.client().connect().expect("a connection");
                let requests = &requests;
                scope.spawn(move || {
                    let mut object = noise(seed, S3_OBJECT_BYTES);
                    while start.elapsed() < S3_DURATION {
                        let number = requests.fetch_add(1, Ordering::Relaxed);
                        // Distinct contents keep deduplication out of the measurement.
                        object[..8].copy_from_slice(&(number as u64).to_le_bytes());
                        let (key, body) = if method == "PUT" {
                            (number, &object[..])
                        } else {
                            (number % keys, &object[..0])
                        };
                        let response = connection.request(method, &format!("/{bucket}/{key}"), &[], body);
                        assert_eq!(response.expect("a response").status, 200);
                    }
                });
            }
        });
        let requests = requests.into_inner();
        stored.store(requests, Ordering::Relaxed);
        let rate = requests as f64 / start.elapsed().as_secs_f64();
        report(&format!("S3 {method} per second, {bucket}"), rate, "-");
        rate
    })
}

fn measure_rebuild(server: &Server, files: usize) {
    wait_until_quiet(server);
    let idle = measure_s3(server, "idle", 1);
    let rebuilds = server.metric("holdfast_search_rebuilds_total");
    server.order(&["search", "rebuild"]);
    holdfast_e2e::eventually("the rebuild starts", || {
        server.metric("holdfast_search_rebuilds_total") > rebuilds
    });
    let rebuilding = measure_s3(server, "rebuilding", 2);
    for (index, method) in ["PUT", "GET"].into_iter().enumerate() {
        let loss = 100.0 * (1.0 - rebuilding[index] / idle[index]);
        report(&format!("S3 {method} loss during the rebuild, %"), loss, "10");
    }
    let counts = indexed(server);
    println!("  the rebuild has reached {} files, {} with text", counts[0], counts[1]);
    if is_indexed(counts, files) {
        println!("  the rebuild ended early, so the loss is too low: use more files");
    }
}

fn main() {
    let files = random::number("HOLDFAST_BENCH_FILES", 1_000_000) as usize;
    let round = FOLDER_FILES * PROJECTS;
    assert!(files > 0 && files.is_multiple_of(round), "HOLDFAST_BENCH_FILES must be a multiple of {round}");
    let corpus = Corpus::new(files);
    let world = World::new();
    let server = world.server.as_ref().expect("a running server");
    let (owner, guest) = (Web::alice(&world), Web::new_user(&world, "guest"));
    let mut filled = 0;
    for stage in [files.min(FIRST_STAGE_FILES), files] {
        if stage == filled {
            break;
        }
        println!("{:<58} {:>10} {:>9}", format!("From {filled} to {stage} files"), "measured", "budget");
        let start = Instant::now();
        fill(&world, &corpus, filled..stage);
        report("filled after, s", start.elapsed().as_secs_f64(), "-");
        if filled == 0 {
            let share = json!({ "space": SPACE, "path": "Project 0", "user": "guest", "role": "viewer" });
            ok(owner.json("PUT", "/shares", share));
        }
        wait_for_index(server, stage);
        report("filled and indexed after, s", start.elapsed().as_secs_f64(), "-");
        report_sizes(server);
        println!("{:<47} {:>10} {:>10} {:>9}", "first page, ms", "median", "p95", "budget");
        let queries: Vec<[String; 7]> = (0..SAMPLES).map(|sample| corpus.queries(stage, sample)).collect();
        measure_queries("owner", &owner, &queries);
        measure_queries("guest", &guest, &queries);
        report("server memory, resident after the queries, MiB", memory_mib(server.pid(), "VmRSS"), "-");
        filled = stage;
    }
    measure_saves(&owner);
    measure_rebuild(server, files);
}
