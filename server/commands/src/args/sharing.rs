//! The arguments of `holdfast share` and `holdfast link`.

use clap::{Args, Subcommand};

#[derive(Debug, Args)]
pub struct ShareArgs {
    /// Bucket of the share
    pub bucket: String,
    /// User or group:NAME that has the share
    pub guest: String,
    /// File, or folder with a slash at its end; omit it for the whole bucket
    pub path: Option<String>,
}

#[derive(Debug, Subcommand)]
pub enum ShareCommand {
    /// List shares with their issuers
    List {
        /// Only the shares of this bucket
        #[arg(long)]
        bucket: Option<String>,
        /// Only the shares that this user gave
        #[arg(long, value_name = "USER")]
        issuer: Option<String>,
        /// Only the shares with this user or group:NAME
        #[arg(long, value_name = "USER")]
        guest: Option<String>,
    },
    /// Give a share a new issuer, which ends its suspension
    Adopt {
        #[command(flatten)]
        share: ShareArgs,
        /// Team member who becomes the issuer [default: the bucket's owner or team]
        #[arg(long, value_name = "USER")]
        issuer: Option<String>,
    },
    /// Remove a share
    Remove(ShareArgs),
}

#[derive(Debug, Subcommand)]
pub enum LinkCommand {
    /// List public links
    List {
        /// Only the links of this bucket
        #[arg(long)]
        bucket: Option<String>,
        /// Only the links that this user created
        #[arg(long, value_name = "USER")]
        creator: Option<String>,
    },
    /// Remove a public link
    Remove {
        /// Bucket of the link
        bucket: String,
        /// Link ID, from "holdfast link list"
        id: String,
    },
    /// Show or change the rules for public links; existing links that break them end permanently
    Policy {
        /// Bucket whose rules to show or change [default: the cluster's rules]
        #[arg(long)]
        bucket: Option<String>,
        /// Allow public links
        #[arg(long, value_name = "BOOL")]
        enabled: Option<bool>,
        /// Require a password for every link
        #[arg(long, value_name = "BOOL")]
        require_password: Option<bool>,
        /// Longest lifetime of a link, such as 30d; at least 1h, or none
        #[arg(long, value_name = "DURATION", value_parser = holdfast_server_config::values::link_lifetime)]
        max_lifetime: Option<u64>,
        /// Remove the longest lifetime
        #[arg(long, conflicts_with = "max_lifetime")]
        no_max_lifetime: bool,
    },
}
