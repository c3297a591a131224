//! `mkdir /data/NAME && minio server /data` makes a bucket in MinIO, so a server that is started in that way does it too.

use holdfast_gateway_bucket::{
    buckets::{is_reserved, is_valid_name},
    create::{CreateError, NewBucket, Sender, create_bucket},
    minio_defaults::MINIO_DEFAULTS,
};
use holdfast_meta_raft_machine::records::BucketConfig;
use holdfast_meta_raft_server::Meta;
use holdfast_server_config::Config;
use std::{fs, path::Path};

/// The server's own directories, which can be empty.
const OWN: [&str; 9] = [
    "backup-scratch",
    "cache",
    "converter-scratch",
    "devices",
    "holdfast-read-cache",
    "meta",
    "operator",
    "preview-cache",
    "search-index",
];

/// With this file the directory is no longer empty, so a bucket that is deleted later stays deleted.
const MARKER: &str = "README.txt";
const MARKER_TEXT: &str =
    "Holdfast has created a bucket with this directory's name. Its objects are not stored here.\n";

fn is_candidate(config: &Config, dir: &Path, name: &str) -> bool {
    is_valid_name(name)
        && !is_reserved(name)
        && !OWN.contains(&name)
        && !name.starts_with("meta.")
        && !config.devices.iter().any(|device| device.dir.starts_with(dir))
        && fs::read_dir(dir).is_ok_and(|mut entries| entries.next().is_none())
}

/// Creates a bucket for each empty directory in the data directory. A failure is logged, and the next start tries again.
pub(super) async fn create(config: &Config, meta: &Meta) {
    let Some(defaults) = &config.door.minio_defaults else { return };
    for entry in fs::read_dir(&config.data).into_iter().flatten().flatten() {
        let (dir, name) = (entry.path(), entry.file_name().to_string_lossy().into_owned());
        if !is_candidate(config, &dir, &name) {
            continue;
        }
        let documents = [(MINIO_DEFAULTS.to_owned(), defaults.document())].into();
        let new = NewBucket::new(name.clone(), BucketConfig { documents, ..BucketConfig::default() });
        match create_bucket(meta, new, Sender::Administrator).await {
            Ok(()) => tracing::info!(bucket = name, "created a bucket for an empty directory"),
            Err(CreateError::Exists(_)) => {}
            Err(error) => {
                tracing::warn!(bucket = name, %error, "cannot create a bucket for an empty directory");
                continue;
            }
        }
        if let Err(error) = fs::write(dir.join(MARKER), MARKER_TEXT) {
            tracing::warn!(bucket = name, %error, "cannot mark the directory, so each start creates its bucket again");
        }
    }
}
