//! Gateways that cannot update their search index.

use super::{Code, Liveness, Reason};
use holdfast_core::text::in_one_line;

pub(super) fn check(live: &Liveness<'_>) -> Vec<Reason> {
    let mut reasons = Vec::new();
    for (id, host) in live.hosts_up() {
        if let Some(own) = live.host_facts(*id).filter(|own| !own.search_error.is_empty()) {
            let message = in_one_line(&format!("on host {}, {}", host.name, own.search_error));
            let action = "check the disk of `search_dir`, or OpenSearch, and see `holdfast search status`. \
                          Indexing retries by itself; until then, searches miss contents";
            reasons.push(Reason::new(Code::SearchFailing, message, action).on_host(&host.name));
        }
    }
    reasons
}
