//! Searches names and contents on the server.

use crate::{Api, unexpected};
use holdfast_client_engine::error::{Result, plain};
use holdfast_proto::sync::{Search, SearchResults, call::Call as Asked, failure::Code, reply::Reply};

impl Api {
    /// One page of results.
    ///
    /// # Errors
    /// If the query is invalid, or the server is too old, refuses, or cannot be reached.
    pub async fn search(&self, search: Search) -> Result<SearchResults> {
        match self.call(Asked::Search(search)).await {
            Ok(Reply::SearchResults(results)) => Ok(results),
            Ok(_) => unexpected(),
            Err(error) if error.code() == Some(Code::Malformed) => {
                plain("the server is too old to search: ask your administrator to upgrade it")
            }
            Err(error) => Err(error),
        }
    }
}
