use super::*;
use crate::Identities;
use holdfast_core::ids::BucketId;
use holdfast_gateway_policy::Effect;
use serde_json::json;
use std::collections::BTreeSet;

const ALLOW: &str = r#"{"Statement":{"Effect":"Allow","Action":"*","Resource":"*"}}"#;
const DENY: &str = r#"{"Statement":{"Effect":"Deny","Action":"s3:DeleteObject","Resource":"*"}}"#;

/// Grants, and restrictions that take a part of them away.
fn records() -> Vec<(String, String)> {
    let user = |name: &str, account: &str, more: serde_json::Value| {
        let mut user = json!({"name": name, "account": account, "display_name": "", "created_ms": 0});
        user.as_object_mut().expect("an object").extend(more.as_object().cloned().unwrap_or_default());
        user.to_string()
    };
    let entity = |name: &str, policy: &str, members: &[&str]| {
        json!({"name": name, "path": "/", "id": name, "created_ms": 0, "policies": {"p": policy}, "members": members}).to_string()
    };
    let login =
        json!({"id": "L", "user": "ann", "kind": "browser", "name": "", "secret_hash": "", "created_ms": 0});
    let all = [
        ("user/ann", user("ann", "1", json!({"attached": ["all", "deny"]}))),
        ("user/off", user("off", "2", json!({"disabled": true}))),
        ("policy/all", ALLOW.to_owned()),
        ("policy/deny", DENY.to_owned()),
        ("key/OFF", json!({"user": "ann", "secret": "s", "created_ms": 0, "disabled": true}).to_string()),
        ("login/ann/L", login.to_string()),
        ("cutoff/1", "10".to_owned()),
        (
            "totp/ann",
            json!({"secret": "A", "enabled": true, "last_step": 0, "recovery_hashes": []}).to_string(),
        ),
        ("administrator/ann", "read-only".to_owned()),
        ("group/team", "{}".to_owned()),
        ("member/ann/team", String::new()),
        ("team/group:team/group:team/1", json!("viewer").to_string()),
        ("iam/000000000000/user/bot", entity("bot", ALLOW, &[])),
        ("iam/000000000000/group/limited", entity("limited", DENY, &["bot"])),
        ("link-policy", json!({"disabled": true}).to_string()),
        ("guest-policy", json!({"enabled": true, "domains": ["a.org"]}).to_string()),
        ("discovery", json!("exact").to_string()),
        ("root/keys", "[]".to_owned()),
        ("signon/settings", json!({"require_totp": true}).to_string()),
    ];
    all.map(|(name, text)| (name.to_owned(), text)).into()
}

struct Delete;

impl holdfast_gateway_policy::Request for Delete {
    fn caller(&self) -> holdfast_gateway_policy::Caller<'_> {
        holdfast_gateway_policy::Caller::Anonymous
    }

    fn action(&self) -> &str {
        "s3:DeleteObject"
    }

    fn resource(&self) -> &str {
        "arn:aws:s3:::box/key"
    }

    fn values(&self, _: &str, _: &mut dyn FnMut(&str)) {}

    fn source_ip(&self) -> Option<std::net::IpAddr> {
        None
    }
}

fn openings(of: &Identities) -> BTreeSet<&'static str> {
    let deletes = |holder: &str| {
        let effects = of
            .principal(holder)
            .map(|who| Vec::from_iter(who.policies.iter().map(|read| read.effect(&Delete))));
        effects.is_some_and(|effects| !effects.contains(&Some(Effect::Deny)))
    };
    let role = of.principal("ann").and_then(|ann| ann.team_role(BucketId(1), "group:team"));
    let facts = [
        ("ann", of.principal("ann").is_some()),
        ("ann deletes", deletes("ann")),
        ("bot deletes", deletes("000000000000:bot")),
        ("disabled user", of.is_enabled("off")),
        ("disabled key", crate::enabled_key(of, "OFF").is_some()),
        ("old session", !crate::revocation::is_cut_off(&of.records, "1", 5)),
        ("no second factor", !of.has_totp("ann")),
        ("no second factor required", !of.sign_on.require_totp),
        ("administrator", of.role_of("ann") == Some(administrators::AdminRole::Administrator)),
        ("editor", role > Some(TeamRole::Viewer)),
        ("links", !LinkPolicy::of_cluster(&of.records).disabled),
        ("any guest", of.guest_policy.allows("kim@b.org")),
        ("discovery", Discovery::of_cluster(&of.records) != Discovery::Exact),
        ("first root key", !root_key::is_revoked(&of.records, "first")),
    ];
    facts.into_iter().filter(|(_, holds)| *holds).map(|(name, _)| name).collect()
}

fn identities() -> Identities {
    let mut identities = Identities::default();
    identities.apply(records().into_iter().map(|(name, text)| (name, Some(text))).collect());
    identities
}

#[test]
fn a_damaged_record_grants_nothing_and_is_reported() {
    let intact = identities();
    assert_eq!((openings(&intact), check(&intact.records).damaged), (["ann"].into(), Vec::new()));
    let of_each_kind = KINDS
        .iter()
        .map(|kind| kind.name.replace('*', "9") + if kind.name.ends_with('/') { "x" } else { "" });
    for name in records().into_iter().map(|(name, _)| name).chain(of_each_kind) {
        let mut damaged = intact.clone();
        damaged.apply(vec![(name.clone(), Some("{\0".to_owned()))]);
        assert!(openings(&damaged).is_subset(&openings(&intact)), "{name}: {:?}", openings(&damaged));
        // A record that counts only by being there has no text that could be damaged.
        let has_text = !(of_record(&name).expect("a kind").0.is_readable)("{\0");
        assert_eq!(check(&damaged.records).damaged.len(), usize::from(has_text), "{name}");
        damaged.apply(vec![(name.clone(), intact.records.get(&name))]);
        assert_eq!(openings(&damaged), openings(&intact), "{name} is repaired");
    }
}

#[test]
fn a_stored_policy_that_is_malformed_is_reported_and_keeps_its_effect() {
    let mut identities = identities();
    let typo = r#"{"Statement":[{"Effect":"Deny","Action":"s3:DeleteObject","Resource":["*","box/*"]}]}"#;
    let bot =
        json!({"name": "bot", "path": "/", "id": "A", "created_ms": 0, "policies": {"p": typo}}).to_string();
    let changes = [("policy/deny", typo), ("iam/000000000000/user/bot", &bot), ("undeclared/x", "")];
    identities.apply(changes.map(|(name, text)| (name.to_owned(), Some(text.to_owned()))).into());
    let SettingFaults { damaged, malformed_policies } = check(&identities.records);
    assert!(damaged.len() == 1 && damaged[0].contains("undeclared/x"), "{damaged:?}");
    let names =
        Vec::from_iter(malformed_policies.iter().filter_map(|text| Some(text.split_once(": Resource")?.0)));
    assert_eq!(names, ["inline policy p of IAM user bot of account 000000000000", "policy deny"]);
    assert_eq!(openings(&identities), ["ann"].into());
}
