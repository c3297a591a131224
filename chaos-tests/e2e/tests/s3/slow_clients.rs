//! Clients that take their time, on purpose or not: they keep nobody else waiting for long.

use crate::common;
use common::{Client, Server, can, mounted::Mounted, noise, possible, succeeds};
use futures::future::join_all;
use rustix::process::{Resource, getrlimit, setrlimit};
use std::{
    io::{Read, Write},
    net::TcpStream,
    process::{Command, Stdio},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::task::JoinSet;

/// Connections that send requests, and then do a little now and then until this is dropped.
struct Slow {
    ended: Arc<AtomicBool>,
    thread: Option<std::thread::JoinHandle<()>>,
}

impl Slow {
    fn start(
        server: &Server,
        count: usize,
        request: &str,
        pause: Duration,
        little: fn(&mut TcpStream),
    ) -> Self {
        let connect = |_| {
            let mut stream = TcpStream::connect(&server.s3).expect("it listens");
            stream.write_all(request.as_bytes()).expect("it is open");
            stream.set_read_timeout(Some(Duration::from_millis(1))).expect("a socket");
            stream
        };
        let mut all: Vec<TcpStream> = (0..count).map(connect).collect();
        let ended = Arc::<AtomicBool>::default();
        let until = ended.clone();
        let thread = std::thread::spawn(move || {
            while !until.load(Ordering::Acquire) {
                all.iter_mut().for_each(little);
                std::thread::park_timeout(pause);
            }
        });
        Self { ended, thread: Some(thread) }
    }
}

impl Drop for Slow {
    fn drop(&mut self) {
        self.ended.store(true, Ordering::Release);
        let thread = self.thread.take().expect("it is ended once");
        thread.thread().unpark();
        thread.join().expect("it does nothing that fails");
    }
}

/// A server with a bucket that everybody may read and write.
fn open() -> (tempfile::TempDir, Server, Client) {
    open_with(&["--http-connections", "4096"])
}

fn open_with(flags: &[&str]) -> (tempfile::TempDir, Server, Client) {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let server = Server::start(&dir.path().join("data"), flags);
    let client = server.client();
    let made = client.with_headers("PUT", "/open", &[("x-amz-acl", "public-read-write")], b"");
    assert_eq!(made.status, 200, "{}", made.text());
    (dir, server, client)
}

#[test]
fn uploads_that_trickle_keep_no_others_from_theirs() {
    let (_dir, server, client) = open();
    // What has gone already sends nothing more.
    let byte = |stream: &mut TcpStream| drop(stream.write_all(b"x"));
    for (count, length, pause) in [(30, 2_u64 << 30, 500), (140, 1 << 20, 4000)] {
        let request =
            format!("PUT /open/slow HTTP/1.1\r\nhost: {}\r\ncontent-length: {length}\r\n\r\nx", server.s3);
        let slow = Slow::start(&server, count, &request, Duration::from_millis(pause), byte);
        for bytes in [100, 5000, 3 << 20] {
            client.put("/open/other", &noise(1, bytes));
        }
        drop(slow);
    }
}

#[test]
fn long_uploads_that_keep_up_take_turns_at_the_memory() {
    let (_dir, server, client) = open_with(&["--upload-memory", "64MiB"]);
    let request =
        format!("PUT /open/long HTTP/1.1\r\nhost: {}\r\ncontent-length: {}\r\n\r\n", server.s3, 1 << 30);
    let send = |stream: &mut TcpStream| stream.write_all(&vec![7; 200_000]).expect("it is not cut off");
    let _long = [(); 6].map(|()| Slow::start(&server, 1, &request, Duration::from_millis(100), send));
    common::eventually("the uploads run", || server.metric("holdfast_chunk_bytes_total") > 8e6);
    client.put("/open/other", b"small");
}

#[test]
fn waiting_copies_leave_the_download_memory_to_running_ones() {
    let (_dir, _server, client) = open_with(&["--upload-memory", "64MiB", "--download-memory", "64MiB"]);
    client.put("/open/source", &noise(1, 6 << 20));
    let id = client.request("POST", "/open/copy", &[("uploads", "")], b"").elements("UploadId").concat();
    let copy = |part: u32| {
        let query = [("partNumber", &part.to_string()[..]), ("uploadId", &id)];
        let answer = client
            .try_request("PUT", "/open/copy", &query, &[("x-amz-copy-source", "/open/source")], b"")
            .expect("an answer");
        assert_eq!(answer.elements("ETag").len(), 1, "{}", answer.text());
    };
    std::thread::scope(|scope| (1..=60).for_each(|part| drop(scope.spawn(move || copy(part)))));
}

#[test]
fn a_chunk_may_take_longer_than_the_client_timeout() {
    let (_dir, _server, client) = open_with(&["--client-timeout", "4s"]);
    let body = [b"8000\r\n", &noise(1, 0x8000)[..], b"\r\n0\r\n\r\n"].concat();
    let headers = [
        ("x-amz-content-sha256", "STREAMING-UNSIGNED-PAYLOAD-TRAILER"),
        ("x-amz-decoded-content-length", "32768"),
    ];
    let mut stream = client.begin_put("/open/slow", &headers, body.len());
    for piece in body.chunks(1000) {
        stream.write_all(piece).expect("it is not cut off");
        std::thread::park_timeout(Duration::from_millis(200));
    }
    let answer = std::io::read_to_string(stream).expect("an answer");
    assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    assert!(client.get("/open/slow") == noise(1, 0x8000));
}

#[test]
fn large_signed_chunks_are_read_only_with_an_upload_slot() {
    let (_dir, _server, client) = open_with(&["--upload-memory", "64MiB"]);
    let headers = [
        ("x-amz-content-sha256", "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"),
        ("x-amz-decoded-content-length", "16777216"),
    ];
    let unfinished = format!("1000000;chunk-signature={:064}\r\n{}", 0, "x".repeat(15 << 20));
    let send = |seconds| {
        let mut stream = client.begin_put("/open/large", &headers, 17 << 20);
        stream.set_write_timeout(Some(Duration::from_secs(seconds)))?;
        stream.write_all(unfinished.as_bytes()).map(|()| stream)
    };
    let _with_slots = [30; 32].map(|seconds| send(seconds).expect("a slot is free"));
    assert_eq!(send(1).expect_err("no slot is free").kind(), std::io::ErrorKind::WouldBlock);
}

#[test]
fn forms_that_never_come_keep_no_others_from_theirs() {
    let (_dir, server, client) = open();
    let (form, query) = ("multipart/form-data; boundary=b", "application/x-www-form-urlencoded");
    let begin = |path: &str, kind: &str| {
        let request = format!(
            "POST {path} HTTP/1.1\r\nhost: {}\r\ncontent-type: {kind}\r\ncontent-length: 1000\r\n\r\n",
            server.s3
        );
        Slow::start(&server, 300, &request, Duration::from_secs(5), |_silent| {})
    };
    let silent = [begin("/open", form), begin("/", query)];
    let field = |rest: &str, value: &str| {
        format!("--b\r\nContent-Disposition: form-data; name=\"{rest}\r\n\r\n{value}\r\n")
    };
    let body = field("key\"", "formed") + &field("file\"; filename=\"f\"", "bytes") + "--b--\r\n";
    let answer = client.with_headers("POST", "/open", &[("content-type", form)], body.as_bytes());
    assert_eq!(answer.status, 204, "{}", answer.text());
    assert_eq!(client.get("/open/formed"), b"bytes");
    let asked = b"Action=GetCallerIdentity&Version=2011-06-15";
    let answer = client.with_headers("POST", "/", &[("content-type", query)], asked);
    assert!((400..500).contains(&answer.status), "nobody signed it: {}", answer.text());
    drop(silent);
}

/// The same with a large object that everybody may read, and another one.
fn open_with_objects() -> (tempfile::TempDir, Server, Client) {
    with_objects(open())
}

fn with_objects(
    (dir, server, client): (tempfile::TempDir, Server, Client),
) -> (tempfile::TempDir, Server, Client) {
    let readable = [("x-amz-acl", "public-read")];
    assert_eq!(client.with_headers("PUT", "/open/large", &readable, &noise(1, 32 << 20)).status, 200);
    client.put("/open/other", &noise(2, 200_000));
    (dir, server, client)
}

#[test]
fn downloads_that_trickle_keep_no_others_from_theirs() {
    let (_dir, server, client) = open_with_objects();
    let few = |stream: &mut TcpStream| drop(stream.read(&mut [0; 2048]));
    let request = format!("GET /open/large HTTP/1.1\r\nhost: {}\r\n\r\n", server.s3);
    let _slow = Slow::start(&server, 270, &request, Duration::from_secs(5), few);
    for _ in 0..3 {
        assert_eq!(client.get("/open/other").len(), 200_000);
    }
}

/// Reads the large object with curl: slowly for `seconds`, and then at once.
fn download_slowly(server: &Server, protocol: &str, seconds: u32) {
    let mut curl = Command::new("curl");
    curl.args(["--silent", "--noproxy", "*", protocol, &format!("http://{}/open/large", server.s3)]);
    let mut curl = curl.stdout(Stdio::piped()).spawn().expect("curl is installed");
    let (mut pipe, mut body) = (curl.stdout.take().expect("a pipe"), Vec::new());
    for _ in 0..seconds {
        pipe.by_ref().take(8 << 10).read_to_end(&mut body).expect("a pipe");
        std::thread::park_timeout(Duration::from_secs(1));
    }
    pipe.read_to_end(&mut body).expect("a pipe");
    assert!(curl.wait().expect("it ends").success() && body == noise(1, 32 << 20), "{protocol}");
}

#[test]
fn a_slow_http2_download_outlasts_the_idle_timeout_and_a_late_answer_to_a_ping() {
    let (_dir, server, _client) = with_objects(open_with(&["--idle-timeout", "1s"]));
    download_slowly(&server, "--http2-prior-knowledge", 50);
}

#[tokio::test]
async fn an_idle_http2_connection_is_closed() {
    let (_dir, server, _client) = open_with(&["--idle-timeout", "3s"]);
    let (sender, connection) = h2::client::handshake(connect_from(1, &server).await).await.expect("HTTP/2");
    let (closed, mut sender) = (tokio::spawn(connection), sender.ready().await.expect("a place"));
    let request = hyper::Request::head(format!("http://{}/open", server.s3)).body(()).expect("a request");
    assert_eq!(sender.send_request(request, true).expect("sent").0.await.expect("an answer").status(), 200);
    assert!(tokio::time::timeout(common::SOON, closed).await.is_ok());
}

#[test]
fn the_root_keys_queue_of_slow_downloads_delays_no_other_caller() {
    let (_dir, server, client) = with_objects(open_with(&["--download-memory", "64MiB"]));
    let _unread: Vec<_> = (0..800).map(|_| client.open("/open/large").expect("it listens")).collect();
    let request = format!("GET /open/large HTTP/1.1\r\nhost: {}\r\nrange: bytes=0-99999\r\n\r\n", server.s3);
    let answer = common::client::exchange(&server.s3, request.as_bytes(), b"", false).expect("an answer");
    assert_eq!(answer.body.len(), 100_000);
    let begun = server.metric("holdfast_s3_body_bytes_out_total") / f64::from(32 << 20);
    assert!(begun < 750.0, "the other caller waited for {begun} downloads");
}

#[test]
fn slow_downloads_finish_without_room_in_the_spool() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let Some(_disk) = possible("a small disk", Mounted::small(dir.path().to_owned(), 380)) else { return };
    let server = Server::start(&dir.path().join("data"), &["--download-memory", "64MiB"]);
    for (path, body) in [("/open", Vec::new()), ("/open/large", noise(1, 32 << 20))] {
        assert_eq!(
            server.client().with_headers("PUT", path, &[("x-amz-acl", "public-read")], &body).status,
            200
        );
    }
    std::thread::scope(|scope| {
        (0..20).for_each(|_| drop(scope.spawn(|| download_slowly(&server, "--http1.1", 5))))
    });
    assert!(server.log().contains("downloads are read repeatedly"));
}

/// Asks for the same very often over a few connections, and takes no more than the heads of the answers, as long as this lives.
async fn ask_and_take_nothing(server: &Server, range: &str, window: u32) -> JoinSet<()> {
    let mut connections = JoinSet::new();
    for _ in 0..3 {
        let stream = tokio::net::TcpStream::connect(&server.s3).await.expect("it listens");
        let builder =
            h2::client::Builder::new().initial_window_size(window).handshake::<_, bytes::Bytes>(stream);
        let (mut sender, connection) = builder.await.expect("HTTP/2");
        let mut answers = Vec::new();
        let asked = async {
            for _ in 0..100 {
                sender = sender.clone().ready().await.expect("a place");
                let request =
                    hyper::Request::get(format!("http://{}/open/large", server.s3)).header("range", range);
                answers
                    .push(sender.send_request(request.body(()).expect("a request"), true).expect("sent").0);
            }
        };
        let mut connection = Box::pin(connection);
        tokio::select! {
            () = asked => {}
            ended = &mut connection => panic!("it ended: {ended:?}"),
        }
        connections.spawn(async move {
            let _untaken = futures::join!(join_all(answers), connection);
        });
    }
    connections
}

#[tokio::test(flavor = "multi_thread")]
async fn http2_streams_with_open_windows_buffer_little_behind_a_slow_socket() {
    let (_dir, server, client) = open_with(&["--download-memory", "64MiB", "--read-cache", "0"]);
    let readable = [("x-amz-acl", "public-read")];
    assert_eq!(client.with_headers("PUT", "/open/large", &readable, &noise(1, 2 << 20)).status, 200);
    let (before, mut unread) = (server.peak_memory(), Vec::new());
    for _ in 0..6 {
        let (responses, requests) = connect_from(1, &server).await.into_split();
        let (silence, never_written) = tokio::io::duplex(1);
        let mut builder = h2::client::Builder::new();
        builder.initial_window_size(1 << 30).initial_connection_window_size(1 << 30);
        let shaken = builder.handshake::<_, bytes::Bytes>(tokio::io::join(silence, requests)).await;
        let (mut sender, connection) = shaken.expect("HTTP/2");
        tokio::spawn(connection);
        let mut answers = Vec::new();
        for _ in 0..100 {
            let request = hyper::Request::get(format!("http://{}/open/large", server.s3));
            sender = sender.ready().await.expect("a place");
            answers.push(sender.send_request(request.body(()).expect("a request"), true).expect("sent"));
        }
        unread.push((responses, never_written, answers));
    }
    let begun = || server.metric("holdfast_s3_body_bytes_out_total") / f64::from(2 << 20);
    common::eventually("all downloads have begun", || begun() >= 600.0);
    let grown_mib = (server.peak_memory() - before) >> 20;
    assert!(grown_mib < 250, "600 streams took {grown_mib} MiB");
}

#[test]
fn answers_that_nobody_takes_keep_no_others_from_theirs() {
    let (_dir, server, client) = open_with_objects();
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    for (range, window) in [("bytes=0-1", 0), ("bytes=0-65536", 1), ("bytes=0-", 0)] {
        let _asked = runtime.block_on(ask_and_take_nothing(&server, range, window));
        for _ in 0..3 {
            assert_eq!(client.get("/open/other").len(), 200_000);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_read_ahead_for_nobody_keeps_no_turn_at_a_slow_disk() {
    if !can("slowing reads with strace", || succeeds("strace", &["-qq", "true"])) {
        return;
    }
    let dir = tempfile::tempdir().expect("a temporary directory");
    let data = dir.path().join("data");
    let plain = common::command(&data, &["--ec", "2+1", "--devices", "3"]);
    let slow = common::under_strace(&plain, &["-etrace=pread64", "-einject=pread64:delay_enter=100ms"]);
    let server = Server::spawn(slow, &data);
    let (client, large) = (server.client(), noise(1, 8 << 20));
    for (path, body) in [("/open", &[][..]), ("/open/large", &large)] {
        assert_eq!(client.with_headers("PUT", path, &[("x-amz-acl", "public-read")], body).status, 200);
    }
    // Too few to be short of memory; but more reads than the disks have turns, which wait when the first have been answered.
    let builder = h2::client::Builder::new().initial_window_size(0).clone();
    let shaken = builder.handshake::<_, bytes::Bytes>(connect_from(1, &server).await).await;
    let (sender, connection) = shaken.expect("HTTP/2");
    tokio::spawn(connection);
    let ask = async || {
        let request = hyper::Request::get(format!("http://{}/open/large", server.s3));
        let mut sender = sender.clone().ready().await.expect("a place");
        let (answer, _) =
            sender.send_request(request.body(()).expect("a request"), true).expect("it is sent");
        answer.await.expect("an answer")
    };
    let untaken = join_all((0..50).map(|_| ask())).await;
    assert!(untaken.iter().all(|answer| answer.status() == 200));
    assert!(tokio::task::block_in_place(|| client.get("/open/large")) == large);
}

#[tokio::test]
async fn answers_that_nobody_takes_are_not_without_number() {
    let (_dir, server, _client) = open_with_objects();
    let mut connections = JoinSet::new();
    let mut connect = async |from: u8| {
        let stream = connect_from(from, &server).await;
        let shaken = h2::client::Builder::new().initial_window_size(1).handshake::<_, bytes::Bytes>(stream);
        let (sender, connection) = shaken.await.expect("HTTP/2");
        connections.spawn(connection);
        sender
    };
    let ask = async |sender: &h2::client::SendRequest<bytes::Bytes>| {
        let request = hyper::Request::get(format!("http://{}/open/large", server.s3));
        let request = request.header("range", "bytes=0-99").body(()).expect("a request");
        let mut sender = sender.clone().ready().await.expect("a place");
        sender.send_request(request, true).expect("it is sent").0.await.expect("an answer")
    };
    let mut untaken = Vec::new();
    for _ in 0..32 {
        let sender = connect(1).await;
        untaken.extend(join_all((0..100).map(|_| ask(&sender))).await);
    }
    assert_eq!(untaken.iter().filter(|answer| answer.status() == 206).count(), 3072);
    let last = untaken.last().expect("there are some");
    assert!(last.status() == 503 && last.headers().contains_key("retry-after"));
    assert_eq!(ask(&connect(2).await).await.status(), 206, "another address has its own");
    let sender = connect(1).await;
    let ended = tokio::time::timeout(common::SOON, connections.join_next()).await;
    assert!(ended.is_ok(), "a connection ends that is in the way");
    let again = async { while ask(&sender).await.status() != 206 {} };
    tokio::time::timeout(common::SOON, again).await.expect("its places are free");
}

/// A connection from one of this host's addresses.
async fn connect_from(host: u8, server: &Server) -> tokio::net::TcpStream {
    let socket = tokio::net::TcpSocket::new_v4().expect("a socket");
    socket.bind(([127, 0, 0, host], 0).into()).expect("an address of this host");
    socket.connect(server.s3.parse().expect("an address")).await.expect("it listens")
}

/// Requests that do not end, from as many addresses as it takes; `None` where the system lets nobody have so many files open.
fn hold(server: &Server, count: u16) -> Option<Vec<TcpStream>> {
    let mut files = getrlimit(Resource::Nofile);
    files.current = files.maximum;
    let enough = files.maximum.is_none_or(|files| files > 2 * u64::from(count));
    (enough && setrlimit(Resource::Nofile, files).is_ok()).then_some(())?;
    let to = &server.s3;
    let kind = "application/x-www-form-urlencoded";
    let request =
        format!("POST / HTTP/1.1\r\nhost: {to}\r\ncontent-type: {kind}\r\ncontent-length: 100\r\n\r\nx");
    let one = async |n: u16| {
        let mut stream = connect_from(1 + (n / 1000) as u8, server).await;
        tokio::io::AsyncWriteExt::write_all(&mut stream, request.as_bytes()).await.expect("it is open");
        stream.into_std().expect("a socket")
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build().expect("a runtime");
    Some(runtime.block_on(async {
        let mut held = Vec::new();
        for n in 0..count {
            held.push(one(n).await);
        }
        held
    }))
}

#[test]
fn past_its_limits_the_server_asks_clients_to_come_again() {
    let (_dir, server, _client) = open();
    let Some(held) = possible("many open files", hold(&server, 4000)) else { return };
    // No further request asks: it would have a place for a moment, which is free for ever after the others were refused.
    let is_refused = |stream: &TcpStream| {
        let mut answer = [0; 2048];
        let read = stream.peek(&mut answer).unwrap_or_default();
        let answer = String::from_utf8_lossy(&answer[..read]).to_ascii_lowercase();
        answer.starts_with("http/1.1 503") && answer.contains("retry-after: 1")
    };
    common::eventually("some are asked to come again", || held.iter().any(is_refused));
}
