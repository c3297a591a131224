//! Answers that a healthy OpenSearch does not give, from a mock server.

use crate::conformance::{document, everything, put};
use crate::opensearch::{client, settings};
use holdfast_gateway_index::{Engine, IndexError, OpenSearchEngine, OpenSearchSettings, Order};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::thread::JoinHandle;
use std::time::Duration;

/// Answers one request, and then refuses connections.
fn answer_once(answer: String) -> (String, JoinHandle<()>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let url = format!("http://user:hunter2@{}", listener.local_addr().expect("an address"));
    let server = std::thread::spawn(move || {
        let mut stream = BufReader::new(listener.accept().expect("a connection").0);
        let headers: Vec<_> =
            (&mut stream).lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
        let length = headers.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
        stream.read_exact(&mut vec![0; length.unwrap_or(0)]).expect("the body");
        stream.get_mut().write_all(answer.as_bytes()).expect("the answer");
    });
    (url, server)
}

#[tokio::test]
async fn a_failed_request_ends_the_commit_with_its_cause_and_no_secret() {
    let client = client();
    for (status, body, expected) in [
        (401, "Unauthorized", "user name and password"),
        (403, r#"{"error":{"type":"security_exception","reason":"no permissions"}}"#, "all permissions"),
        (502, "<html>", "502"),
        (404, "<html>", "404"),
        (200, "<html>", "not from OpenSearch"),
        (200, "{}", "not from OpenSearch"),
        (
            200,
            r#"{"errors":true,"items":[{"index":{"error":{"type":"rejected","reason":"hunter2"}}}]}"#,
            "rejected",
        ),
        (200, r#"{"errors":false,"timed_out":true}"#, "only a part"),
        (200, r#"{"errors":false,"_shards":{"failed":1}}"#, "only a part"),
        (200, r#"{"failures":[{"cause":{"type":"version_conflict"}}]}"#, "version_conflict"),
        (0, "", "does not answer"),
    ] {
        let (url, server) = answer_once(format!("HTTP/1.1 {status} X\r\nconnection: close\r\n\r\n{body}"));
        let (username, password) = (Some("user".to_owned()), Some("hunter2".to_owned()));
        let settings = OpenSearchSettings { username, password, ..settings(&url, "files") };
        assert!(!format!("{settings:?}").contains("hunter2"));
        let engine = OpenSearchEngine::new(settings, client.clone());
        let result =
            engine.commit(vec![put(document("a", "", ""))], vec![put(document("state", "", ""))]).await;
        let Err(IndexError::Unavailable(cause)) = result else { panic!("{body}: {result:?}") };
        assert!(cause.contains(expected) && !cause.contains("hunter2"), "{body}: {cause}");
        server.join().unwrap();
    }
}

/// OpenSearch cancels a search when its connection closes.
#[tokio::test]
async fn an_abandoned_search_closes_its_connection() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let (engine, query) = (OpenSearchEngine::new(settings(&url, "files"), client()), everything());
    let accept = tokio::task::spawn_blocking(move || {
        let mut stream = listener.accept().unwrap().0;
        stream.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        stream.read_exact(&mut [0]).unwrap();
        stream
    });
    let mut stream = tokio::select! {
        result = engine.search(&query, Order::Relevance, 0, 1) => panic!("nobody answered: {result:?}"),
        stream = accept => stream.unwrap(),
    };
    let rest = tokio::task::spawn_blocking(move || stream.read_to_end(&mut Vec::new()));
    rest.await.unwrap().expect("the connection is closed");
}
