//! The reasons about the certificate that gateways get by ACME.

use super::{Code, Facts, Liveness, Reason, checks::date, some_of};
use holdfast_core::text::in_one_line;
use holdfast_gateway_acme::Report;

/// Expiry is critical within this time, and within a tenth of the lifetime.
const CRITICAL_SECONDS: u64 = 7 * 24 * 60 * 60;

const FIX: &str = "check that the domains' DNS records lead to the gateways on port 80 or 443, and that the gateways reach \
                   `acme_directory` and trust it (`acme_ca_cert`). See docs/operations/tls.md";

fn reasons_of(report: &Report, now: u64) -> Vec<Reason> {
    let domains = some_of(report.domains.iter().cloned());
    let mut reasons = Vec::new();
    if let Some(validity) = report.validity
        && let Some(left) = validity.not_after.checked_sub(now)
        && left < CRITICAL_SECONDS.min(validity.lifetime() / 10)
    {
        let message = format!(
            "the certificate for {domains} is not renewed and expires at {}",
            date(validity.not_after)
        );
        reasons.push(Reason::new(Code::AcmeOverdue, message, FIX));
    }
    let in_use = match report.validity {
        Some(validity) => format!("The current one is valid until {}", date(validity.not_after)),
        None => "Clients see a temporary self-signed one".to_owned(),
    };
    if let Some(error) = &report.error {
        let retry =
            report.retry_at.map(|at| format!(". The next attempt is at {}", date(at))).unwrap_or_default();
        let message = format!("cannot get a certificate for {domains}: {error}. {in_use}{retry}");
        reasons.push(Reason::new(Code::AcmeFailing, in_one_line(&message), FIX));
    } else if report.validity.is_none() {
        let message = format!("the first certificate for {domains} is being ordered. {in_use}");
        reasons.push(Reason::new(Code::AcmePending, message, "wait; an order takes up to three minutes"));
    }
    reasons
}

/// Gateways that share a certificate report the same, which is listed once.
pub(super) fn check(facts: &Facts, live: &Liveness<'_>) -> Vec<Reason> {
    let mut reasons = Vec::new();
    for (_, report) in facts.acme.iter().filter(|(host, _)| live.is_host_up(*host)) {
        for reason in reasons_of(report, facts.now_ms / 1000) {
            if !reasons.contains(&reason) {
                reasons.push(reason);
            }
        }
    }
    reasons
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::cluster;
    use holdfast_core::{ids::HostId, topology::FailureDomain};
    use holdfast_gateway_acme::Validity;

    #[test]
    fn a_failed_renewal_warns_at_once_and_is_critical_near_expiry() {
        const DAY: u64 = 24 * 60 * 60;
        let mut facts = cluster(3, 2, "2+2", FailureDomain::Node);
        let now = facts.now_ms / 1000;
        for (days_left, error, expected) in [
            (None, None, vec![Code::AcmePending]),
            (None, Some("refused"), vec![Code::AcmeFailing]),
            (Some(30), None, vec![]),
            (Some(30), Some("refused"), vec![Code::AcmeFailing]),
            (Some(6), Some("refused"), vec![Code::AcmeOverdue, Code::AcmeFailing]),
        ] {
            let not_after = days_left.map(|days: u64| now + days * DAY);
            let report = Report {
                domains: vec!["a.test".to_owned()],
                validity: not_after.map(|not_after| Validity { not_before: not_after - 90 * DAY, not_after }),
                error: error.map(str::to_owned),
                retry_at: None,
            };
            // The last host has left the cluster.
            facts.acme =
                vec![(HostId(1), report.clone()), (HostId(2), report), (HostId(9), Report::default())];
            let reasons = check(&facts, &facts.liveness());
            assert_eq!(reasons.iter().map(|reason| reason.code).collect::<Vec<_>>(), expected);
            assert!(reasons.iter().all(|reason| !reason.is_problem));
            assert!(error.is_none_or(|error| reasons.iter().any(|reason| reason.message.contains(error))));
        }
    }
}
