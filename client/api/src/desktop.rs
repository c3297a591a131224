//! The calls for thumbnails and installers. An older server has neither.

use crate::{Api, unexpected};
use holdfast_client_engine::error::Result;
use holdfast_proto::sync::{
    ListClientPackages, ReadThumbnail, call::Call as Asked, failure::Code, reply::Reply,
};

impl Api {
    /// A JPEG or a PNG of at most 256 pixels a side. `None` if the file has no thumbnail.
    ///
    /// # Errors
    /// If the server refuses, or cannot be reached.
    pub async fn thumbnail(&self, space: String, path: Vec<u8>, version: u64) -> Result<Option<Vec<u8>>> {
        match self.call(Asked::ReadThumbnail(ReadThumbnail { space, path, version })).await {
            Ok(Reply::Thumbnail(thumbnail)) => Ok(Some(thumbnail.picture)),
            Ok(_) => unexpected(),
            Err(error) if matches!(error.code(), Some(Code::Malformed | Code::Invalid)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// The file names of the installers that the server offers.
    ///
    /// # Errors
    /// If the server refuses, or cannot be reached.
    pub async fn client_packages(&self) -> Result<Vec<String>> {
        match self.call(Asked::ListClientPackages(ListClientPackages {})).await {
            Ok(Reply::ClientPackages(packages)) => Ok(packages.names),
            Ok(_) => unexpected(),
            Err(error) if error.code() == Some(Code::Malformed) => Ok(Vec::new()),
            Err(error) => Err(error),
        }
    }
}
