//! A real OpenSearch node. This is a long test, and one function, because the node starts slowly.

use crate::conformance::{self, assert_damaged, document, everything, fill, found, put};
use crate::opensearch_node::OpenSearchNode;
use holdfast_gateway_index::{Engine, IndexError, OpenSearchEngine, OpenSearchSettings};
use reqwest::Method;

pub fn settings(url: &str, index: &str) -> OpenSearchSettings {
    OpenSearchSettings {
        url: url.to_owned(),
        index: index.to_owned(),
        username: None,
        password: None,
        ca_pem: None,
    }
}

pub fn client() -> reqwest::Client {
    reqwest::Client::builder().no_proxy().build().expect("an HTTP client")
}

#[tokio::test]
async fn conforms_and_survives_faults() {
    let node = OpenSearchNode::start();
    let client = client();
    let call = async |method, path: &str, body: &'static str| {
        let request = client.request(method, format!("{}/{path}", node.url));
        request.header("content-type", "application/json").body(body).send().await.unwrap().status().as_u16()
    };
    let engine = OpenSearchEngine::new(settings(&node.url, "files"), client.clone());
    conformance::run(&engine).await;

    // A write does not create a deleted index again.
    assert_eq!(call(Method::DELETE, "files", "").await, 200);
    assert_damaged(&engine).await;
    assert_eq!(call(Method::HEAD, "files*?allow_no_indices=false", "").await, 404);

    // An index of another format is replaced.
    assert_eq!(call(Method::PUT, "files", r#"{"mappings":{"_meta":{"holdfast_format":0}}}"#).await, 200);
    assert_damaged(&engine).await;
    fill(&engine, [document("a", "", "")]).await;

    // OpenSearch sets this block when its disk is full.
    let block = r#"{"index.blocks.read_only_allow_delete":true}"#;
    assert_eq!(call(Method::PUT, "files/_settings", block).await, 200);
    let result = engine.commit(vec![put(document("b", "", ""))], Vec::new()).await;
    assert!(matches!(&result, Err(IndexError::Unavailable(cause)) if cause.contains("disk")), "{result:?}");
    let unblock = r#"{"index.blocks.read_only_allow_delete":null}"#;
    assert_eq!(call(Method::PUT, "files/_settings", unblock).await, 200);
    engine.commit(vec![put(document("c", "", ""))], Vec::new()).await.unwrap();
    assert_eq!(found(&engine, &everything()).await, "a c");

    // A compaction also removes a document that was deleted just before.
    engine.commit(vec![put(document("d", "", "")), put(document("d", "", ""))], Vec::new()).await.unwrap();
    engine.compact().await.unwrap();
    let deleted =
        client.get(format!("{}/_cat/segments/files?h=docs.deleted", node.url)).send().await.unwrap();
    let deleted = deleted.text().await.unwrap();
    assert!(!deleted.is_empty() && deleted.lines().all(|count| count.trim() == "0"), "{deleted}");

    // Another program's index is never deleted.
    assert_eq!(call(Method::PUT, "logs", "{}").await, 200);
    for index in ["logs", "*", "_all", "logs,files"] {
        let result = OpenSearchEngine::new(settings(&node.url, index), client.clone()).reset().await;
        assert!(matches!(result, Err(IndexError::Unavailable(_))), "{index}: {result:?}");
    }
    assert_eq!(call(Method::HEAD, "logs", "").await, 200);

    drop(node);
    assert!(matches!(engine.count(&everything()).await, Err(IndexError::Unavailable(_))));
}
