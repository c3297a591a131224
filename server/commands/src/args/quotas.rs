//! The arguments of `holdfast quota`.

use clap::Subcommand;
use holdfast_server_config::flags::{Quota, object_quota, quota};

#[derive(Debug, Subcommand)]
pub enum QuotaCommand {
    /// Show or change the quota of a bucket or space
    Bucket {
        /// Bucket name
        bucket: String,
        /// Size of all versions and unfinished uploads, such as 500GB, or "none"
        #[arg(long, value_parser = quota)]
        size: Option<Quota>,
        /// Number of versions and delete markers, or "none"
        #[arg(long, value_name = "N", value_parser = object_quota)]
        objects: Option<Quota>,
    },
    /// Show or change the caps on an owner's metadata; the defaults grow with the owner's quota
    Caps {
        /// User or group:NAME
        owner: String,
        /// Number of buckets and spaces
        #[arg(long, value_name = "N")]
        buckets: Option<u64>,
        /// Number of unfinished uploads
        #[arg(long, value_name = "N")]
        uploads: Option<u64>,
        /// Number of versions, delete markers and parts of unfinished uploads
        #[arg(long, value_name = "N")]
        objects: Option<u64>,
        /// Size of all WebDAV properties, such as 100MB
        #[arg(long, value_name = "SIZE", value_parser = |text: &str| holdfast_core::size::parse(text, 1))]
        property_bytes: Option<u64>,
        /// Return the caps that are not given to their defaults
        #[arg(long)]
        reset: bool,
    },
}
