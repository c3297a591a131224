//! The parts of a state file that restrict use: link policies and rate limits.

use crate::file::File;
use holdfast_core::size::parse_rate;
use holdfast_gateway_identity::{
    link_policy::{LinkPolicy, LinkPolicyChange},
    rate_limits::{LimitKind, RateLimit},
};

/// A `[[limit]]` table. It replaces the stored limit, and removes it if it has no rate.
pub struct Limit {
    pub kind: LimitKind,
    pub name: String,
    pub rates: RateLimit,
}

/// Reads the link policy of the cluster at the top of the file, or of a bucket in its table.
pub(super) fn link_policy(table: &mut File<'_>) -> LinkPolicyChange {
    LinkPolicyChange {
        enabled: table.boolean("links_enabled"),
        require_password: table.boolean("links_require_password"),
        max_lifetime_seconds: table.parsed("links_max_lifetime", crate::values::link_lifetime),
    }
}

pub(super) fn check_link_policy(change: LinkPolicyChange) -> Result<(), String> {
    LinkPolicy::default().changed(change, 0).map(drop).map_err(|error| error.to_string())
}

pub(super) fn limits(file: &mut File<'_>) -> Vec<Limit> {
    let mut limits = Vec::new();
    file.tables("limit", |table| {
        table.require(&["kind", "name"]);
        let kind = table.parsed("kind", |text| {
            let known = LimitKind::ALL.into_iter().find(|kind| kind.as_str() == text);
            known
                .ok_or_else(|| format!("{text:?} is not a kind of limit: use user, group, members or bucket"))
        });
        let rates = RateLimit {
            requests_per_second: table.number("requests").map(u64::from),
            bytes_per_second: table.size("bandwidth", |text| parse_rate(text, 1)),
        };
        limits.extend(kind.zip(table.string("name")).map(|(kind, name)| Limit { kind, name, rates }));
    });
    limits
}

pub(super) fn check_limits(limits: &[Limit]) -> Result<(), String> {
    let mut seen = std::collections::BTreeSet::new();
    for Limit { kind, name, rates } in limits {
        let key = kind.key(name);
        rates.check().map_err(|error| format!("limit {key}: {error}"))?;
        if let Some(key) = seen.replace(key) {
            return Err(format!("limit {key} is declared twice"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::{flags::Quota, state::State};
    use std::path::Path;

    #[test]
    fn quotas_link_policies_and_limits_are_read() {
        let text = "links_max_lifetime = '2h'\n\
                    [[bucket]]\nname = 'one'\nquota = '1kB'\nquota_objects = 'none'\nlinks_enabled = false\n\
                    [[limit]]\nkind = 'bucket'\nname = 'one'\nbandwidth = '10MB/s'\n";
        let state = State::from_text("f", text, Path::new("")).expect("a valid file");
        let bucket = &state.buckets["one"];
        assert_eq!((bucket.quota, bucket.quota_objects), (Some(Quota(Some(1000))), Some(Quota(None))));
        assert_eq!((state.links.max_lifetime_seconds, state.links.enabled), (Some(7200), None));
        assert_eq!(bucket.links.enabled, Some(false));
        assert_eq!(state.limits[0].rates.bytes_per_second, Some(10_000_000));
    }

    #[test]
    fn a_link_lifetime_of_zero_is_no_limit_and_one_of_minutes_is_refused() {
        for (lifetime, expected) in [
            ("0", Some(0)),
            ("0s", Some(0)),
            ("none", Some(0)),
            ("1h", Some(3600)),
            ("6m", None),
            ("1ms", None),
        ] {
            let state = State::from_text("f", &format!("links_max_lifetime = '{lifetime}'"), Path::new(""));
            assert_eq!(state.ok().and_then(|state| state.links.max_lifetime_seconds), expected, "{lifetime}");
        }
    }
}
