//! What the gateway counts.

use crate::read_cache::ReadCacheMetrics;
use prometheus::{
    Histogram, HistogramOpts, HistogramVec, IntCounter, IntCounterVec, IntGauge, IntGaugeVec, Opts, Registry,
    exponential_buckets,
};

/// The gateway's series.
#[derive(Debug, Clone)]
pub struct GatewayMetrics {
    pub requests: IntCounterVec,
    pub request_seconds: HistogramVec,
    pub operations: IntCounterVec,
    pub operation_seconds: HistogramVec,
    pub throttled: IntCounterVec,
    pub bucket_requests: IntCounterVec,
    pub bucket_bytes: IntCounterVec,
    pub in_flight: IntGauge,
    pub body_bytes_in: IntCounter,
    pub body_bytes_out: IntCounter,
    pub chunk_bytes: IntCounter,
    pub dedup_bytes: IntCounter,
    pub plain_bytes: IntCounter,
    pub stored_bytes: IntCounter,
    pub pack_fill: Histogram,
    pub hedged_reads: IntCounter,
    pub bad_shards: IntCounter,
    pub repaired_shards: IntCounter,
    pub moved_shards: IntCounter,
    pub scrubbed_shards: IntCounter,
    pub compacted_packs: IntCounter,
    pub deleted_packs: IntCounter,
    pub degraded_packs: IntGauge,
    pub devices_out: IntGauge,
    pub journal_unread: IntGaugeVec,
    pub file_log_dropped: IntCounter,
    pub backup_fetched_packs: IntCounter,
    pub backup_fetched_bytes: IntCounter,
    pub backup_fetch_failures: IntCounterVec,
    pub(crate) read_cache: ReadCacheMetrics,
}

impl GatewayMetrics {
    /// Registers the series.
    ///
    /// # Errors
    /// Where they are registered already.
    pub fn new(registry: &Registry) -> prometheus::Result<Self> {
        let counter = |name: &str, help: &str| {
            let counter = IntCounter::new(name, help)?;
            registry.register(Box::new(counter.clone())).map(|()| counter)
        };
        let gauge = |name: &str, help: &str| {
            let gauge = IntGauge::with_opts(Opts::new(name, help))?;
            registry.register(Box::new(gauge.clone())).map(|()| gauge)
        };
        let by_bucket = |name: &str, help: &str, label: &str| {
            let counters = IntCounterVec::new(Opts::new(name, help), &["bucket", label])?;
            registry.register(Box::new(counters.clone())).map(|()| counters)
        };
        let requests = Opts::new("holdfast_s3_requests_total", "S3 requests by method and status");
        let requests = IntCounterVec::new(requests, &["method", "status"])?;
        registry.register(Box::new(requests.clone()))?;
        let seconds =
            HistogramOpts::new("holdfast_s3_request_seconds", "From request to the head of its response")
                .buckets(exponential_buckets(100e-6, 2.0, 16)?);
        let request_seconds = HistogramVec::new(seconds, &["method"])?;
        registry.register(Box::new(request_seconds.clone()))?;
        let operations = Opts::new("holdfast_s3_operations_total", "S3 requests by operation and status");
        let operations = IntCounterVec::new(operations, &["operation", "status"])?;
        registry.register(Box::new(operations.clone()))?;
        let seconds = HistogramOpts::new(
            "holdfast_s3_operation_seconds",
            "Time from a request to its response headers, by operation",
        )
        .buckets(exponential_buckets(500e-6, 2.0, 18)?);
        let operation_seconds = HistogramVec::new(seconds, &["operation"])?;
        registry.register(Box::new(operation_seconds.clone()))?;
        let fill = HistogramOpts::new("holdfast_pack_plain_bytes", "Plain bytes in a pack when it is closed")
            .buckets(exponential_buckets(4096.0, 2.0, 12)?);
        let pack_fill = Histogram::with_opts(fill)?;
        registry.register(Box::new(pack_fill.clone()))?;
        let unread = Opts::new(
            "holdfast_journal_unread_changes",
            "Changes that a webhook or a destination of copies has not taken",
        );
        let journal_unread = IntGaugeVec::new(unread, &["bucket", "reader"])?;
        registry.register(Box::new(journal_unread.clone()))?;
        let throttled =
            Opts::new("holdfast_throttled_requests_total", "Requests refused by a limit or a full budget");
        let throttled = IntCounterVec::new(throttled, &["limit"])?;
        registry.register(Box::new(throttled.clone()))?;
        let failures = Opts::new(
            "holdfast_backup_fetch_failures_total",
            "Packs that could not be fetched from the backup",
        );
        let backup_fetch_failures = IntCounterVec::new(failures, &["reason"])?;
        registry.register(Box::new(backup_fetch_failures.clone()))?;
        Ok(Self {
            requests,
            request_seconds,
            operations,
            operation_seconds,
            throttled,
            bucket_requests: by_bucket(
                "holdfast_bucket_requests_total",
                "Requests of all protocols by bucket",
                "status",
            )?,
            bucket_bytes: by_bucket(
                "holdfast_bucket_traffic_bytes_total",
                "Bytes of requests and responses by bucket",
                "direction",
            )?,
            in_flight: gauge("holdfast_s3_requests_in_flight", "S3 requests being served")?,
            body_bytes_in: counter("holdfast_s3_body_bytes_in_total", "Bytes of object bodies received")?,
            body_bytes_out: counter("holdfast_s3_body_bytes_out_total", "Bytes of object bodies sent")?,
            chunk_bytes: counter("holdfast_chunk_bytes_total", "Bytes of chunks cut from bodies")?,
            dedup_bytes: counter("holdfast_dedup_bytes_total", "Bytes of chunks that were stored already")?,
            plain_bytes: counter(
                "holdfast_pack_plain_bytes_total",
                "Bytes of new chunks before compression",
            )?,
            stored_bytes: counter(
                "holdfast_pack_stored_bytes_total",
                "Bytes of new chunks after compression",
            )?,
            pack_fill,
            hedged_reads: counter(
                "holdfast_hedged_reads_total",
                "Times that a late shard's content was asked of others",
            )?,
            bad_shards: counter(
                "holdfast_bad_shards_total",
                "Shards found missing or damaged while reading",
            )?,
            repaired_shards: counter("holdfast_repaired_shards_total", "Shards written again")?,
            moved_shards: counter("holdfast_moved_shards_total", "Shards copied to another device")?,
            scrubbed_shards: counter(
                "holdfast_scrubbed_shards_total",
                "Shards read from their medium and verified",
            )?,
            compacted_packs: counter(
                "holdfast_compacted_packs_total",
                "Packs whose live chunks were moved out",
            )?,
            deleted_packs: counter("holdfast_deleted_packs_total", "Packs deleted")?,
            degraded_packs: gauge(
                "holdfast_degraded_packs",
                "Packs with missing shards, as last seen (256 at most)",
            )?,
            devices_out: gauge("holdfast_devices_out", "Devices out of service")?,
            journal_unread,
            file_log_dropped: counter(
                "holdfast_file_log_dropped_total",
                "File log entries dropped because the queue was full",
            )?,
            backup_fetched_packs: counter(
                "holdfast_backup_fetched_packs_total",
                "Packs fetched from the backup",
            )?,
            backup_fetched_bytes: counter(
                "holdfast_backup_fetched_bytes_total",
                "Bytes of packs fetched from the backup",
            )?,
            backup_fetch_failures,
            read_cache: ReadCacheMetrics::new(registry)?,
        })
    }
}
