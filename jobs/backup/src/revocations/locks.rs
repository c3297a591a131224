//! Finds the buckets whose objects got stricter locks after a restored point.
//!
//! A restore does not repeat those locks, because an intruder may have set ones that nobody can end.

use holdfast_core::{
    ids::BucketId,
    kv::{KvError, View},
};
use holdfast_meta_raft_machine::{
    ask::LookedUp,
    list::{ListRequest, VersionItem, list_versions},
    query,
    records::{Extra, LockMode},
};

const PAGE: usize = 1000;

/// A sentence for each such bucket.
pub(super) fn tightened(restored: &dyn View, later: &dyn View) -> Result<Vec<String>, KvError> {
    let mut sentences = Vec::new();
    for bucket in query::buckets(restored)? {
        if query::bucket_config(restored, bucket.id)?.object_lock
            && let Some(key) = first_tightened(restored, later, bucket.id)?
        {
            sentences.push(format!(
                "objects in bucket {} got a legal hold or a stricter retention, such as {:?}. Set those again before you \
                 resume the jobs, or lifecycle rules may delete the objects",
                bucket.name,
                String::from_utf8_lossy(&key)
            ));
        }
    }
    Ok(sentences)
}

fn is_stricter(new: &Extra, old: &Extra) -> bool {
    let until_ms = |extra: &Extra| extra.retention.map(|retention| retention.until_ms);
    let is_compliance = |extra: &Extra| extra.retention.is_some_and(|it| it.mode == LockMode::Compliance);
    new.legal_hold && !old.legal_hold
        || until_ms(new) > until_ms(old)
        || is_compliance(new) && !is_compliance(old)
}

fn first_tightened(
    restored: &dyn View,
    later: &dyn View,
    bucket: BucketId,
) -> Result<Option<Vec<u8>>, KvError> {
    let (mut request, mut last) = (ListRequest { max: PAGE, ..ListRequest::default() }, None);
    loop {
        let page = list_versions(restored, bucket, &request, last)?;
        for item in page.items {
            let VersionItem::Version(version) = item else { continue };
            let look_up = |state| query::look_up(state, bucket, &version.key, Some(version.name));
            if let (LookedUp::Found(old), LookedUp::Found(new)) = (look_up(restored)?, look_up(later)?)
                && is_stricter(&new.extra, &old.extra)
            {
                return Ok(Some(version.key));
            }
            (request.after, last) = (version.key, Some(version.name));
        }
        if !page.truncated {
            return Ok(None);
        }
    }
}
