//! Suggests users and groups to share with.

use crate::{
    Session,
    error::Result,
    propfind::{GROUP, USER},
};
use holdfast_gateway_identity::{groups, search::Found};
use holdfast_gateway_teamwork::suggestions::suggest;
use serde_json::{Value, json};

pub(super) async fn search(session: &Session) -> Result<Value> {
    let text = session.request.parameter("search").unwrap_or_default();
    // All suggestions fit on the first page.
    let found = match session.request.parameter("page").and_then(|page| page.parse::<u64>().ok()) {
        Some(2..) => Vec::new(),
        Some(_) | None => suggest(&session.files, &session.caller, &text).await?,
    };
    let is_text = |name: &str| name.eq_ignore_ascii_case(text.trim());
    let (exact, others): (Vec<Found>, Vec<Found>) =
        found.into_iter().partition(|it| is_text(name_of(it)) || it.address.as_deref().is_some_and(is_text));
    let mut answer = by_kind(&others);
    answer["exact"] = by_kind(&exact);
    Ok(answer)
}

fn name_of(found: &Found) -> &str {
    groups::name_of(&found.subject).unwrap_or(&found.subject)
}

/// The Android app fails if one of the lists is missing.
fn by_kind(found: &[Found]) -> Value {
    let of_type = |share_type: u8| -> Vec<Value> {
        let entry = |it: &Found| {
            json!({
                "label": it.display_name,
                "shareWithDisplayNameUnique": it.address.as_deref().unwrap_or(name_of(it)),
                "value": { "shareType": share_type, "shareWith": name_of(it) },
            })
        };
        found
            .iter()
            .filter(|it| groups::name_of(&it.subject).is_some() == (share_type == GROUP))
            .map(entry)
            .collect()
    };
    json!({ "users": of_type(USER), "groups": of_type(GROUP), "remotes": [], "remote_groups": [], "emails": [] })
}
