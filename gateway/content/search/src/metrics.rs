//! The Prometheus series of the indexer.

use crate::status::{IndexState, IndexStatus};
use prometheus::{IntCounter, IntGauge, IntGaugeVec, Opts, Registry};

pub(crate) struct Metrics {
    pub extractions: IntCounter,
    pub postponed: IntCounter,
    pub rebuilds: IntCounter,
    state: IntGaugeVec,
    files: IntGauge,
    files_with_text: IntGauge,
    waiting_changes: IntGauge,
    waiting_texts: IntGauge,
    waiting_scans: IntGauge,
    unreadable: IntGauge,
    index_bytes: IntGauge,
}

impl Metrics {
    pub fn new(registry: &Registry) -> prometheus::Result<Self> {
        let counter = |name: &str, help: &str| {
            let counter = IntCounter::new(name, help)?;
            registry.register(Box::new(counter.clone())).map(|()| counter)
        };
        let gauge = |name: &str, help: &str| {
            let gauge = IntGauge::new(name, help)?;
            registry.register(Box::new(gauge.clone())).map(|()| gauge)
        };
        let state = Opts::new("holdfast_search_state", "1 for the current state of the search index");
        let state = IntGaugeVec::new(state, &["state"])?;
        registry.register(Box::new(state.clone()))?;
        Ok(Self {
            extractions: counter("holdfast_search_extractions_total", "Files read to extract their text")?,
            postponed: counter(
                "holdfast_search_extraction_retries_total",
                "Extractions that failed for a passing reason and will be retried",
            )?,
            rebuilds: counter("holdfast_search_rebuilds_total", "Times the search index was created anew")?,
            state,
            files: gauge("holdfast_search_files", "Files in the search index")?,
            files_with_text: gauge(
                "holdfast_search_files_with_text",
                "Files whose text is in the search index",
            )?,
            waiting_changes: gauge(
                "holdfast_search_waiting_changes",
                "Journal records that are not indexed yet",
            )?,
            waiting_texts: gauge("holdfast_search_waiting_texts", "Files whose text is not extracted yet")?,
            waiting_scans: gauge("holdfast_search_waiting_scans", "Files that wait for OCR")?,
            unreadable: gauge("holdfast_search_unreadable_files", "Files whose text cannot be extracted")?,
            index_bytes: gauge("holdfast_search_index_bytes", "Size of the search index on disk")?,
        })
    }

    pub fn show(&self, status: &IndexStatus) {
        for state in IndexState::ALL {
            self.state.with_label_values(&[state.name()]).set(i64::from(state == status.state));
        }
        for (gauge, value) in [
            (&self.files, status.files),
            (&self.files_with_text, status.files_with_text),
            (&self.waiting_changes, status.waiting_changes),
            (&self.waiting_texts, status.waiting_texts),
            (&self.waiting_scans, status.waiting_scans),
            (&self.unreadable, status.unreadable_count),
            (&self.index_bytes, status.index_bytes),
        ] {
            gauge.set(value as i64);
        }
    }
}
