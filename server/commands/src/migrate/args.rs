//! Arguments of `holdfast migrate`.

use std::path::PathBuf;

pub const EXAMPLES: &str = "Examples:
  export HOLDFAST_SOURCE_ACCESS_KEY=... HOLDFAST_SOURCE_SECRET_KEY=... HOLDFAST_ACCESS_KEY=... HOLDFAST_SECRET_KEY=...
  holdfast migrate --from http://minio:9000 --check
  holdfast migrate --from http://minio:9000 --to http://127.0.0.1:9000 --users
  holdfast migrate --from http://minio:9000 --to http://127.0.0.1:9000 --users --mirror
  holdfast migrate --from http://minio:9000 --to http://127.0.0.1:9000 --bucket photos --verify

Exit codes: 0 if everything is carried over, 3 if problems are listed, 1 if the run stopped.";

#[derive(Debug, clap::Args)]
pub struct MigrateArgs {
    /// S3 address of the source, such as http://minio:9000
    #[arg(long, value_name = "URL")]
    pub from: String,
    /// S3 address of Holdfast
    #[arg(long, value_name = "URL", required_unless_present = "check")]
    pub to: Option<String>,
    /// Access key for the source
    #[arg(long, value_name = "A", env = "HOLDFAST_SOURCE_ACCESS_KEY")]
    pub source_access_key: String,
    /// Secret key for the source
    #[arg(long, value_name = "S", env = "HOLDFAST_SOURCE_SECRET_KEY", hide_env_values = true)]
    pub source_secret_key: String,
    /// Session token for the source, if its credentials are temporary
    #[arg(long, value_name = "T", env = "HOLDFAST_SOURCE_SESSION_TOKEN", hide_env_values = true)]
    pub source_session_token: Option<String>,
    /// MinIO's root user, if the source key is another administrator's
    #[arg(long, value_name = "NAME")]
    pub source_root: Option<String>,
    /// Region of the source
    #[arg(long, default_value = "us-east-1")]
    pub region: String,
    /// Holdfast's root access key, or a key of the user who will own the buckets
    #[arg(long, value_name = "A", env = "HOLDFAST_ACCESS_KEY", required_unless_present = "check")]
    pub access_key: Option<String>,
    /// Secret key for --access-key
    #[arg(
        long,
        value_name = "S",
        env = "HOLDFAST_SECRET_KEY",
        hide_env_values = true,
        required_unless_present = "check"
    )]
    pub secret_key: Option<String>,
    /// Migrate only this bucket; can be repeated [default: all]
    #[arg(long = "bucket", value_name = "NAME", value_delimiter = ',')]
    pub buckets: Vec<String>,
    /// Give a bucket another name in Holdfast; can be repeated, and is needed in every run
    #[arg(long = "rename", value_name = "OLD=NEW", value_parser = parse_rename)]
    pub renames: Vec<(String, String)>,
    /// Keep the source's SSE-S3 encryption, or store those objects unencrypted [default: keep]
    #[arg(long, value_name = "CHOICE", value_parser = ["keep", "drop"])]
    pub sse_s3: Option<String>,
    /// Read only the source, and list what would not be carried over
    #[arg(long, conflicts_with_all = ["verify", "dry_run"])]
    pub check: bool,
    /// Also import MinIO's users, groups, policies and keys, from the source or from an IAM export
    #[arg(long, value_name = "FILE")]
    pub users: Option<Option<PathBuf>>,
    /// Remove what the source no longer has, and replace bucket settings that differ
    #[arg(long)]
    pub mirror: bool,
    /// Skip the comparison of tags and locks for versions that are already copied; with --check, read only listings
    #[arg(long, conflicts_with = "verify")]
    pub quick: bool,
    /// Also copy MinIO's event targets and notification rules. Use it in the last run: later copies would send events
    #[arg(long, conflicts_with_all = ["verify", "dry_run", "check"])]
    pub events: bool,
    /// Count what would change, and change nothing
    #[arg(long, conflicts_with = "verify")]
    pub dry_run: bool,
    /// Read every version on both sides, list each difference, and change nothing
    #[arg(long)]
    pub verify: bool,
    /// Number of keys to copy at once
    #[arg(long, value_name = "N", default_value_t = 32, value_parser = clap::value_parser!(u16).range(1..=512))]
    pub transfers: u16,
}

fn parse_rename(text: &str) -> Result<(String, String), &'static str> {
    let names = text.split_once('=').filter(|(old, new)| !old.is_empty() && !new.is_empty());
    names.map(|(old, new)| (old.to_owned(), new.to_owned())).ok_or("give two bucket names, as in OLD=NEW")
}
