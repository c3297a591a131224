//! Keeps the `holdfast` command of 0.2.0 working, which rejects a whole response if it has an unknown health code.

use holdfast_server_health::{Code, Reason};
use hyper::{HeaderMap, header};

const CODES_OF_0_2: &str = "\
    no_quorum metadata_unavailable partition_unavailable no_pool backup_superseded data_lost groups_unreadable \
    packs_unreadable writes_refused metadata_full no_gateway certificate_expired acme_overdue host_down \
    host_unreachable key_service_failing member_stopped partition_degraded clock_skew device_down device_out \
    device_full device_nearly_full metadata_disk_full metadata_disk_nearly_full sync_connections_near_limit \
    groups_at_risk groups_degraded groups_moving pool_changing packs_degraded placement_stuck archive_behind \
    backup_failing backup_behind backup_reseeding backup_damaged backup_unverified backup_packs_lost \
    backup_not_pruned backup_jobs_paused backup_refilling job_paused replication_failing events_failing \
    delivery_behind mail_failing collection_stopped acme_failing acme_pending certificate_expiring mixed_versions \
    maintenance layout_unsafe layout_improvable layout_blocks_writes hosts_near_limit devices_near_limit \
    metadata_near_limit partition_advised";

/// Gives newer reasons the code [`Code::UNKNOWN`] if the request is from that command. It sends a fixed host and no user agent.
pub fn replace_unknown_codes(headers: &HeaderMap, reasons: &mut [Reason]) {
    if headers.contains_key(header::USER_AGENT)
        || headers.get(header::HOST).is_none_or(|host| host != "holdfast")
    {
        return;
    }
    for reason in reasons {
        if !CODES_OF_0_2.split(' ').any(|known| known == reason.code.name()) {
            reason.code = Code::UNKNOWN;
        }
    }
}
