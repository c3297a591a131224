//! Small utilities that all gateway crates share: time, chunk encryption, rate limits and request facts.

mod base_path;
pub mod budget;
pub mod clock;
pub mod facts;
pub mod guesses;
pub mod manual;
pub mod meter;
pub mod outbound;
pub mod priority;
pub mod proxy;
mod request;
pub mod s3_client;
pub mod seal;
pub mod signing;
pub mod text;
pub mod webdav;

pub use base_path::BasePath;
pub use request::{Endless, Operation, Peer, RequestIds, Tls};

/// The region that every bucket is in.
pub const REGION: &str = "us-east-1";

/// The start of a share link's path. No bucket can have this name. `BUCKET/SECRET` and a path follow.
pub const LINK_PREFIX: &str = "/-/links/";

/// The header of a write that imports a version, and of the response to `HEAD` on an imported one.
/// The prefix `x-amz-` makes signatures cover it. See `docs/formats/import.md`.
pub const IMPORT_HEADER: &str = "x-amz-holdfast-import";

/// The header of CreateBucket that gives the bucket MinIO's defaults, or `none`. See `docs/formats/import.md`.
pub const MINIO_DEFAULTS_HEADER: &str = "x-amz-holdfast-minio-defaults";

/// A response body up to this size has its own buffer and holds none of the shared download memory.
pub const SMALL_BODY: usize = 64 << 10;
