//! Downloads of many small files in one call.

use crate::common::door::{Door, PATIENCE, call, commit, send};
use holdfast_client_link::Connection;
use holdfast_core::ids::ChunkId;
use holdfast_proto::sync::{
    Call, ChunkRef, FetchFiles, MakeSpace, NamedVersion, Put, call::Call as Request, failure::Code,
    name_change::Change, reply::Reply,
};

async fn put(connection: &Connection, path: &str, data: &[u8]) {
    let id = ChunkId::of(data);
    send(connection, "docs", &[(id.as_bytes(), data)]).await.expect("it is stored");
    let chunks = vec![ChunkRef { id: id.as_bytes().to_vec(), bytes: data.len() as u32 }];
    let put = Put { path: path.as_bytes().to_vec(), chunks, ..Put::default() };
    call(connection, commit("docs", Change::Put(put))).await.expect("it is committed");
}

/// The files that arrive, as text, and the failure that ends the call.
async fn fetch(connection: &Connection, paths: &[&str]) -> (Vec<String>, Option<Code>) {
    let files: Vec<NamedVersion> = paths
        .iter()
        .map(|path| NamedVersion { path: path.as_bytes().to_vec(), of: None, near: None })
        .collect();
    let request = Request::FetchFiles(FetchFiles { space: "docs".into(), files });
    let mut stream = connection.stream().await.expect("a stream");
    stream.send(&Call { call: Some(request) }).await.expect("it is sent");
    stream.finish().await.expect("it is sent");
    let mut arrived = Vec::new();
    loop {
        match stream.reply(PATIENCE).await {
            Ok(Some(Reply::Chunk(chunk))) => arrived.push(String::from_utf8_lossy(&chunk.data).into_owned()),
            Ok(Some(other)) => panic!("{other:?}"),
            Ok(None) => return (arrived, None),
            Err(error) => return (arrived, Some(error.code().expect("the server refuses"))),
        }
    }
}

#[tokio::test]
async fn a_batch_arrives_in_order_and_ends_at_the_first_file_that_cannot_be_delivered() {
    let door = Door::open(&["alice"]);
    let alice = door.signed_in("alice").await;
    let make = MakeSpace { name: "docs".into(), versions: 3, ..MakeSpace::default() };
    call(&alice, Request::MakeSpace(make)).await.expect("it is made");
    let largest = "x".repeat(64 << 10);
    put(&alice, "a", b"first").await;
    put(&alice, "b", b"second").await;
    put(&alice, "largest", largest.as_bytes()).await;
    put(&alice, "too-large", format!("{largest}x").as_bytes()).await;

    let (arrived, failure) = fetch(&alice, &["b", "a"].repeat(256)).await;
    assert_eq!(failure, None);
    assert_eq!(arrived, ["second", "first"].repeat(256));
    assert_eq!(fetch(&alice, &["a", "missing", "b"]).await, (vec!["first".to_owned()], Some(Code::NotFound)));
    assert_eq!(fetch(&alice, &["largest", "too-large"]).await, (vec![largest], Some(Code::Malformed)));
    assert_eq!(fetch(&alice, &["a"; 513]).await, (Vec::new(), Some(Code::Malformed)));
}
