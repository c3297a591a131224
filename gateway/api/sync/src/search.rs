//! The call that searches names and contents.

use crate::{Answer, Session, say};
use holdfast_client_link::Stream;
use holdfast_gateway_search::{self as search, SearchRequest};
use holdfast_proto::sync::{PassagePart, Search, SearchResult, SearchResults, reply::Reply};

fn encode(result: search::SearchResult) -> SearchResult {
    let search::SearchResult { space, space_name, path, entry, passage, .. } = result;
    let file_bytes = entry.file.as_ref().map(|file| file.bytes);
    let encode_part = |search::PassagePart { text, is_match }| PassagePart { text, is_match };
    SearchResult {
        node: entry.node.0,
        space,
        space_name,
        path,
        is_folder: entry.file.is_none(),
        bytes: file_bytes.or(entry.folder.map(|folder| folder.bytes)).unwrap_or(0),
        modified_ms: entry.modified_ms().and_then(|ms| u64::try_from(ms).ok()).unwrap_or(0),
        passage: passage.into_iter().map(encode_part).collect(),
    }
}

impl Session {
    pub(super) async fn search(&self, stream: &mut Stream, call: Search) -> Answer {
        let (_, caller) = self.caller()?;
        let Search { query, space, folder, after, limit, utc_offset_minutes } = call;
        let request = SearchRequest {
            text: query,
            space: Some(space).filter(|space| !space.is_empty()),
            folder,
            utc_offset_minutes,
            after: Some(after).filter(|after| !after.is_empty()),
            limit: Some(limit).filter(|limit| *limit > 0),
            ..SearchRequest::default()
        };
        let page = self.door.search.find(&caller, request).await?;
        let results = SearchResults {
            results: page.results.into_iter().map(encode).collect(),
            next: page.next.unwrap_or_default(),
            incomplete: page.incomplete,
        };
        say(stream, Reply::SearchResults(results)).await
    }
}
