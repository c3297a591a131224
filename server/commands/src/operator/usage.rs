//! `holdfast usage`.

use super::{
    Connection,
    show::{say, say_json},
};
use crate::{args::PageArgs, units::size};
use clap::Args;
use holdfast_server_admin::{
    client::{encoded, with_query},
    contents::{ContentsPage, OLD_UPLOAD_DAYS, Split},
    health::UsagePage,
};
use holdfast_server_node::system::SystemError;
use serde_json::json;
use std::{cmp::Reverse, collections::BTreeMap};

/// The largest folders that are shown.
const FOLDERS_SHOWN: usize = 20;

#[derive(Debug, Args)]
pub struct UsageArgs {
    /// Scan this bucket or folder, and split its usage into current data, old versions and the trash
    #[arg(value_name = "BUCKET[/FOLDER]", conflicts_with = "after")]
    place: Option<String>,
    #[command(flatten)]
    page: PageArgs,
}

fn advise(bucket: &str, old_uploads: u64) {
    if old_uploads > 0 {
        say(format!(
            "\n{bucket} has {old_uploads} unfinished uploads that are more than {OLD_UPLOAD_DAYS} days old. To free their space, give it a \
             lifecycle rule with AbortIncompleteMultipartUpload, in the console or through S3."
        ));
    }
}

impl Connection {
    pub(super) async fn usage(&self, UsageArgs { place, page }: UsageArgs) -> Result<(), SystemError> {
        if let Some(place) = place {
            let (bucket, folder) = place.split_once('/').unwrap_or((&place, ""));
            let folder = folder.trim_end_matches('/');
            return self.contents(bucket, (!folder.is_empty()).then(|| format!("{folder}/"))).await;
        }
        let path = with_query("/v1/usage", &[("limit", Some(page.limit.to_string())), ("after", page.after)]);
        let found: UsagePage = self.client.get(&path).await?;
        let columns = ["bucket", "objects", "size", "uploads", "unfinished", "total"];
        self.show_page(&found, &columns, &found.buckets, found.next.as_deref());
        found
            .buckets
            .iter()
            .filter(|_| !self.json)
            .for_each(|bucket| advise(&bucket.bucket, bucket.totals.old_uploads));
        Ok(())
    }

    async fn contents(&self, bucket: &str, prefix: Option<String>) -> Result<(), SystemError> {
        let (path, mut after) = (format!("/v1/buckets/{}/usage", encoded(bucket)), None);
        let (mut versions, mut folders) = (Split::default(), BTreeMap::<String, Split>::new());
        let totals = loop {
            let page: ContentsPage =
                self.client.get(&with_query(&path, &[("prefix", prefix.clone()), ("after", after)])).await?;
            versions.add(page.versions);
            page.folders.into_iter().for_each(|(name, split)| folders.entry(name).or_default().add(split));
            after = page.next;
            if after.is_none() {
                break page.totals;
            }
        };
        let mut folders = Vec::from_iter(folders);
        folders.sort_by_key(|(_, split)| Reverse(split.sum()));
        let row = |(name, split): &(String, Split)| {
            let Split { current, old_versions, trash } = split;
            json!({"folder": format!("{bucket}/{name}"), "current": current, "old_versions": old_versions, "trash": trash, "total": split.sum()})
        };
        let rows: Vec<_> = folders.iter().take(FOLDERS_SHOWN).map(row).collect();
        // Unfinished uploads are counted only for the whole bucket.
        let whole = prefix.is_none().then_some(totals);
        let total = versions.sum() + whole.map_or(0, |totals| totals.unfinished);
        if self.json {
            say_json(&json!({
                "current": versions.current, "old_versions": versions.old_versions, "trash": versions.trash,
                "unfinished": whole.map(|totals| totals.unfinished), "old_uploads": whole.map(|totals| totals.old_uploads),
                "total": total, "folders": rows,
            }));
            return Ok(());
        }
        let lines = [
            ("current data", versions.current),
            ("old versions", versions.old_versions),
            ("trash", versions.trash),
        ];
        let unfinished = whole.map(|totals| ("unfinished uploads", totals.unfinished));
        for (name, bytes) in lines.into_iter().chain(unfinished).chain([("total", total)]) {
            say(format!("{name:<20}{}", size(bytes)));
        }
        if !rows.is_empty() {
            say("\nThe largest folders:");
            self.print(&["folder", "current", "old_versions", "trash", "total"], rows);
        }
        advise(bucket, whole.map_or(0, |totals| totals.old_uploads));
        Ok(())
    }
}
