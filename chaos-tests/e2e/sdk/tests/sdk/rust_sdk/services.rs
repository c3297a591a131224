//! What leaves a bucket by itself: events to webhooks, and copies to other buckets.

use super::{common::hook::Hook, sdk::put};
use aws_sdk_s3::{
    Client,
    types::{
        BucketVersioningStatus, DeleteMarkerReplication, DeleteMarkerReplicationStatus, Destination, Event,
        NotificationConfiguration, QueueConfiguration, ReplicationConfiguration, ReplicationRule,
        ReplicationRuleFilter, ReplicationRuleStatus, ReplicationStatus, VersioningConfiguration,
    },
};
use std::time::Duration;

/// Waits until something has come about, which it does within seconds.
async fn eventually(what: &str, mut check: impl AsyncFnMut() -> bool) {
    for _ in 0..1200 {
        if check().await {
            return;
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    panic!("it never came about that {what}");
}

pub async fn events(s3: &Client) {
    let hook = Hook::start("127.0.0.1:0");
    let queue = QueueConfiguration::builder()
        .id("sdk")
        .queue_arn(format!("http://{}", hook.address))
        .events(Event::S3ObjectCreatedPut)
        .events(Event::S3ObjectRemoved);
    let told = NotificationConfiguration::builder().queue_configurations(queue.build().expect("a queue"));
    s3.put_bucket_notification_configuration()
        .bucket("box")
        .notification_configuration(told.build())
        .send()
        .await
        .expect("a subscription");
    let kept = s3.get_bucket_notification_configuration().bucket("box").send().await.expect("it is kept");
    assert_eq!(kept.queue_configurations().len(), 1);
    put(s3, "told", b"of this").await;
    s3.delete_object().bucket("box").key("told").send().await.expect("a deletion");
    eventually("both events came", async || hook.events().len() >= 2).await;
    let told = |name: &str| (name.to_owned(), "told".to_owned());
    assert_eq!(hook.events(), [told("ObjectCreated:Put"), told("ObjectRemoved:Delete")]);
    let nobody = NotificationConfiguration::builder().build();
    s3.put_bucket_notification_configuration()
        .bucket("box")
        .notification_configuration(nobody)
        .send()
        .await
        .expect("it ends");
}

/// Copies to a bucket of the same system, which it knows as the remote `itself`.
pub async fn copies(s3: &Client) {
    for bucket in ["copied", "copies"] {
        s3.create_bucket().bucket(bucket).send().await.expect("a bucket");
        let enabled = VersioningConfiguration::builder().status(BucketVersioningStatus::Enabled).build();
        s3.put_bucket_versioning()
            .bucket(bucket)
            .versioning_configuration(enabled)
            .send()
            .await
            .expect("versions");
    }
    let markers = DeleteMarkerReplication::builder().status(DeleteMarkerReplicationStatus::Enabled).build();
    let there = Destination::builder().bucket("arn:aws:s3:itself::copies").build().expect("a bucket");
    let rule = ReplicationRule::builder()
        .id("all")
        .priority(1)
        .status(ReplicationRuleStatus::Enabled)
        .filter(ReplicationRuleFilter::builder().prefix("in/").build())
        .delete_marker_replication(markers)
        .destination(there);
    let rules = ReplicationConfiguration::builder()
        .role("arn:aws:iam::000000000000:role/any")
        .rules(rule.build().expect("a rule"));
    s3.put_bucket_replication()
        .bucket("copied")
        .replication_configuration(rules.build().expect("rules"))
        .send()
        .await
        .expect("replication");
    let body = aws_sdk_s3::primitives::ByteStream::from_static(b"everywhere");
    s3.put_object().bucket("copied").key("in/k").body(body).send().await.expect("a put");
    let status = async || {
        let head = s3.head_object().bucket("copied").key("in/k").send().await.expect("an object");
        head.replication_status().cloned()
    };
    eventually("it is copied", async || status().await == Some(ReplicationStatus::Completed)).await;
    let copy = s3.get_object().bucket("copies").key("in/k").send().await.expect("the copy");
    assert_eq!(copy.replication_status(), Some(&ReplicationStatus::Replica));
    assert_eq!(copy.body.collect().await.expect("bytes").to_vec(), b"everywhere");
    s3.delete_object().bucket("copied").key("in/k").send().await.expect("a marker");
    let is_gone = async || s3.head_object().bucket("copies").key("in/k").send().await.is_err();
    eventually("the deletion is copied", is_gone).await;
}
