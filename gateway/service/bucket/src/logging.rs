//! Where a bucket's access log goes, and what its objects are called.

use crate::{buckets::region_of, xml::from_xml};
use holdfast_meta_raft_machine::records::BucketConfig;
use s3s::dto::{BucketLoggingStatus, PartitionDateSource, TargetGrant};
use time::{Date, OffsetDateTime, format_description::parse_borrowed};

pub const DOCUMENT: &str = "logging";

/// Where a bucket's log goes.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Target {
    pub bucket: String,
    prefix: String,
    /// Whose the log is, and the bucket that it goes to must be.
    pub owner: String,
    parted: Option<Parted>,
    /// The document that says so.
    text: String,
}

/// The folders of a log that has some: its bucket's, and one for each day.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Parted {
    region: String,
    bucket: String,
    /// A request is logged in the day in which it came, and not in that in which its line is written.
    by_event: bool,
}

impl Target {
    /// Where a bucket wants its log.
    pub fn of(bucket: &str, config: &BucketConfig) -> Option<Self> {
        let text = config.documents.get(DOCUMENT)?.clone();
        let enabled = from_xml::<BucketLoggingStatus>(&text)?.logging_enabled?;
        let parted = enabled.target_object_key_format.and_then(|format| format.partitioned_prefix);
        let parted = parted.map(|parted| Parted {
            region: region_of(config),
            bucket: bucket.to_owned(),
            by_event: parted
                .partition_date_source
                .is_some_and(|source| source.as_str() == PartitionDateSource::EVENT_TIME),
        });
        let (bucket, prefix, owner) = (enabled.target_bucket, enabled.target_prefix, config.owner.clone());
        Some(Self { bucket, prefix, owner, parted, text })
    }

    /// The day whose requests alone an object holds, where there are such days.
    pub fn day(&self, now: OffsetDateTime) -> Option<Date> {
        self.parted.as_ref().is_some_and(|parted| parted.by_event).then(|| now.date())
    }

    /// What an object of the log is called ("Log object key format", Amazon S3 user guide).
    pub fn key(&self, account: &str, day: Option<Date>, now: OffsetDateTime) -> String {
        let time = day.map_or(now, |day| day.midnight().assume_utc());
        let text = |format: &str| {
            let format = parse_borrowed::<2>(format).ok();
            format.and_then(|format| time.format(&format).ok()).unwrap_or_default()
        };
        let folder = self.parted.as_ref().map(|Parted { region, bucket, .. }| {
            format!("{account}/{region}/{bucket}/{}/", text("[year]/[month]/[day]"))
        });
        let (prefix, folder) = (&self.prefix, folder.unwrap_or_default());
        let time = text("[year]-[month]-[day]-[hour]-[minute]-[second]");
        format!("{prefix}{folder}{time}-{:016X}", rand::random::<u64>())
    }

    /// Who may read the log beside its owner.
    pub fn grants(&self) -> Vec<TargetGrant> {
        let enabled = from_xml::<BucketLoggingStatus>(&self.text).and_then(|status| status.logging_enabled);
        enabled.and_then(|enabled| enabled.target_grants).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn objects_of_a_log_are_called_as_s3_calls_them() {
        let named = |format: &str| {
            let text = format!(
                "<BucketLoggingStatus><LoggingEnabled><TargetBucket>logs</TargetBucket>\
                 <TargetPrefix>of/</TargetPrefix>{format}</LoggingEnabled></BucketLoggingStatus>"
            );
            let documents = [(DOCUMENT.to_owned(), text)].into();
            let target = Target::of("box", &BucketConfig { documents, ..BucketConfig::default() });
            let target = target.expect("a target");
            let now = OffsetDateTime::UNIX_EPOCH + time::Duration::seconds(3723);
            let day = target.day(now);
            let name = target.key("123", day, now + time::Duration::DAY);
            let (name, unique) = name.rsplit_once('-').expect("a unique end");
            assert_eq!(unique.len(), 16);
            name.to_owned()
        };
        let parted = |source: &str| {
            named(&format!(
                "<TargetObjectKeyFormat><PartitionedPrefix><PartitionDateSource>{source}</PartitionDateSource>\
                 </PartitionedPrefix></TargetObjectKeyFormat>"
            ))
        };
        assert_eq!(named(""), "of/1970-01-02-01-02-03");
        assert_eq!(parted("DeliveryTime"), "of/123/us-east-1/box/1970/01/02/1970-01-02-01-02-03");
        assert_eq!(parted("EventTime"), "of/123/us-east-1/box/1970/01/01/1970-01-01-00-00-00");
    }
}
