//! The read cache's metrics. Hits and misses count chunks.

use prometheus::{IntCounter, IntCounterVec, IntGauge, IntGaugeVec, Opts, Registry};

#[derive(Debug, Clone)]
pub struct TierMetrics {
    pub hits: IntCounter,
    pub damaged: IntCounter,
    pub bytes: IntGauge,
}

#[derive(Debug, Clone)]
pub struct ReadCacheMetrics {
    pub memory: TierMetrics,
    pub disk: TierMetrics,
    /// Chunks that another read was fetching already.
    pub shared_hits: IntCounter,
    pub misses: IntCounter,
}

impl ReadCacheMetrics {
    /// Registers the series.
    ///
    /// # Errors
    /// If they are registered already.
    pub fn new(registry: &Registry) -> prometheus::Result<Self> {
        let by_tier = |name, help| IntCounterVec::new(Opts::new(name, help), &["tier"]);
        let hits = by_tier("holdfast_read_cache_hits_total", "Chunks served from the read cache")?;
        let damaged = by_tier("holdfast_read_cache_damaged_total", "Cache entries that failed verification")?;
        let misses =
            IntCounter::new("holdfast_read_cache_misses_total", "Chunks that were not in the read cache")?;
        let bytes =
            IntGaugeVec::new(Opts::new("holdfast_read_cache_bytes", "Bytes in the read cache"), &["tier"])?;
        registry.register(Box::new(hits.clone()))?;
        registry.register(Box::new(damaged.clone()))?;
        registry.register(Box::new(misses.clone()))?;
        registry.register(Box::new(bytes.clone()))?;
        let tier = |name: &str| TierMetrics {
            hits: hits.with_label_values(&[name]),
            damaged: damaged.with_label_values(&[name]),
            bytes: bytes.with_label_values(&[name]),
        };
        let shared_hits = hits.with_label_values(&["shared"]);
        Ok(Self { memory: tier("memory"), disk: tier("disk"), shared_hits, misses })
    }
}
