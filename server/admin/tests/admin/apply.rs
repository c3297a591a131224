//! Planning and applying a declared state.

use crate::support::{Service, code, origin, parse};
use holdfast_server_admin::{AdminError, Code};
use serde_json::{Value, json};

const READ: &str = r#"{"Statement": [{"Effect": "Allow", "Action": "s3:GetObject", "Resource": "*"}]}"#;

fn state() -> Value {
    json!({
        "policies": { "read": READ },
        "users": { "app": { "policies": ["read"], "quota": 1000, "administrator": true } },
        "keys": { "app-key": { "user": "app", "secret_key": "the-secret-key" } },
        "buckets": { "assets": { "owner": "app", "versioning": true } },
    })
}

/// The action and the target of each change.
async fn apply(service: &Service, actor: &str, request: Value) -> Result<Vec<String>, AdminError> {
    let applied = service.admin.apply(&origin(actor), parse(request)).await?;
    Ok(applied.changes.iter().map(|change| format!("{} {}", change.action, change.target)).collect())
}

#[tokio::test]
async fn a_dry_run_lists_the_changes_and_a_second_run_has_none() {
    let service = Service::start().await;
    let run = async |dry_run| {
        apply(&service, "uid:0", json!({ "state": state(), "dry_run": dry_run })).await.expect("a plan")
    };
    let expected = [
        "policy.create read",
        "user.create app",
        "user.update app",
        "user.update app",
        "user.update app",
        "key.create app-key",
        "bucket.create assets",
    ];
    assert_eq!(run(true).await, expected);
    assert!(service.audit_log().await.is_empty());
    assert_eq!(run(false).await, expected);
    assert!(run(false).await.is_empty());
    let log = service.audit_log().await;
    assert_eq!(log.len(), expected.len());
    assert!(!json!(log).to_string().contains("the-secret-key"));
}

#[tokio::test]
async fn an_absent_quota_stays_and_no_quota_removes_it() {
    let service = Service::start().await;
    apply(&service, "uid:0", json!({ "state": state() })).await.expect("the state applies");
    for (user, expected) in [(json!({}), Some(1000)), (json!({ "no_quota": true }), None)] {
        apply(&service, "uid:0", json!({ "state": { "users": { "app": user } } }))
            .await
            .expect("the state applies");
        assert_eq!(service.admin.user("app".to_owned()).await.expect("the user").quota, expected);
    }
}

#[tokio::test]
async fn pruning_deletes_keys_before_policies_and_keeps_buckets() {
    let service = Service::start().await;
    apply(&service, "uid:0", json!({ "state": state() })).await.expect("the state applies");
    let request =
        json!({ "state": { "users": { "app": { "policies": [] } } }, "prune": ["keys", "policies"] });
    let changes = apply(&service, "uid:0", request).await.expect("the state applies");
    assert_eq!(changes, ["user.update app", "key.delete app-key", "policy.delete read"]);
    assert_eq!(service.admin.bucket("assets".to_owned()).await.expect("the bucket").owner, "app");
}

#[tokio::test]
async fn an_invalid_or_conflicting_state_changes_nothing() {
    let service = Service::start().await;
    apply(&service, "uid:0", json!({ "state": state() })).await.expect("the state applies");
    let entries = service.audit_log().await.len();
    for (mut state, expected) in [
        (json!({ "buckets": { "assets": { "owner": "holdfast" } } }), Code::StateConflict),
        (
            json!({ "keys": { "other-key": { "user": "nobody", "secret_key": "another-secret" } } }),
            Code::StateConflict,
        ),
        (json!({ "buckets": { "assets": { "policy": "{" } } }), Code::InvalidRequest),
        (json!({ "buckets": { ".internal": {} } }), Code::InvalidRequest),
        (json!({ "users": { "holdfast": {} } }), Code::InvalidRequest),
        (json!({ "users": { "app": { "administrator": false } } }), Code::OwnAccount),
        (json!({ "users": { "app": { "disabled": true } } }), Code::OwnAccount),
    ] {
        state["policies"] = json!({ "first-change": READ });
        assert_eq!(code(apply(&service, "user:app", json!({ "state": state })).await), expected, "{state}");
    }
    let log = service.audit_log().await;
    let refusals =
        log.iter().filter(|entry| entry["action"] == "state.apply" && entry["result"] == "failed").count();
    assert_eq!((refusals, log.len()), (7, entries + 7));
}

#[tokio::test]
async fn quotas_link_policies_and_limits_apply_once_and_survive_a_file_without_them() {
    let service = Service::start().await;
    let mut restricted = state();
    restricted["links"] = json!({ "require_password": true });
    restricted["limits"] = json!([{ "kind": "bucket", "name": "assets", "requests_per_second": 5 }]);
    restricted["buckets"]["assets"]["quota"] = json!({ "bytes": 500, "objects": 7 });
    restricted["buckets"]["assets"]["links"] = json!({ "enabled": false });
    let run = async |state: &Value| {
        apply(&service, "uid:0", json!({ "state": state })).await.expect("the state applies")
    };
    let changes = run(&restricted).await;
    for expected in [
        "link-policy.update cluster",
        "bucket-quota.update assets",
        "bucket.update assets",
        "limit.update assets",
    ] {
        assert!(changes.iter().any(|change| change == expected), "{expected}: {changes:?}");
    }
    for state in [&restricted, &state(), &restricted] {
        assert!(run(state).await.is_empty());
    }
    run(&json!({ "buckets": { "assets": { "quota": { "no_bytes": true } } } })).await;
    let quota = service.admin.bucket_quota("assets".to_owned()).await.expect("the quota");
    assert_eq!((quota.bytes.limit, quota.objects.limit), (None, Some(7)));
}

#[tokio::test]
async fn an_administrator_changes_and_resets_an_owners_caps() {
    let service = Service::start().await;
    apply(&service, "uid:0", json!({ "state": state() })).await.expect("the state applies");
    for (change, limit, is_created) in
        [(json!({ "buckets": 1 }), 1, false), (json!({ "reset": true }), 1000, true)]
    {
        let caps = service.admin.change_caps("app".to_owned(), parse(change)).await.expect("the caps");
        assert_eq!((caps.buckets.used, caps.buckets.limit), (1, Some(limit)));
        let created = service.admin.create_bucket(parse(json!({ "name": "second", "owner": "app" }))).await;
        assert_eq!(created.is_ok(), is_created);
    }
}

#[tokio::test]
async fn groups_team_spaces_and_iam_users_are_applied_once_and_then_changed() {
    let service = Service::start().await;
    let run = async |state: Value| apply(&service, "uid:0", json!({ "state": state })).await;
    let state = json!({
        "users": { "ann": {} },
        "groups": { "design": { "members": ["ann"], "quota": 1000 } },
        "iam_policies": { "read": READ },
        "iam_users": { "app": { "policies": ["read", "AmazonS3ReadOnlyAccess"] } },
        "iam_groups": { "apps": { "members": ["app"] } },
        "keys": { "app-key": { "user": "holdfast:app", "secret_key": "the-secret-key" } },
        "buckets": { "drawings": { "owner": "group:design" } },
        "discovery": "exact",
    });
    let request = parse(json!({ "state": state, "dry_run": true }));
    let warnings = service.admin.apply(&origin("uid:0"), request).await.expect("a plan").warnings.concat();
    assert!(warnings.contains("without a policy") && warnings.contains("ann"), "{warnings}");
    assert_eq!(run(state.clone()).await.expect("the state applies").len(), 10);
    assert!(run(state).await.expect("the state applies").is_empty());
    assert_eq!(service.admin.bucket("drawings".to_owned()).await.expect("the space").versioning, "enabled");

    let less =
        json!({ "groups": { "design": { "members": [] } }, "iam_users": { "APP": { "policies": [] } } });
    assert_eq!(run(less).await.expect("the state applies"), ["group.update design", "iam-user.update APP"]);
    let group = service.admin.user_group("design".to_owned()).await.expect("the group");
    assert_eq!((group.members, group.quota), (0, Some(1000)));
    for conflict in [
        json!({ "groups": { "design": { "members": ["nobody"] } } }),
        json!({ "buckets": { "other": { "owner": "group:none" } } }),
        json!({ "iam_users": { "app": { "policies": ["none"] } } }),
        json!({ "iam_users": { "app": {}, "App": {} } }),
        json!({ "iam_groups": { "apps": { "members": ["nobody"] } } }),
        json!({ "iam_users": { "b": {} }, "keys": { "app-key": { "user": "holdfast:b", "secret_key": "another-secret" } } }),
    ] {
        assert_eq!(code(run(conflict.clone()).await), Code::StateConflict, "{conflict}");
    }
}

#[tokio::test]
async fn minios_built_in_policies_are_attached_once_and_never_replace_an_own_policy() {
    let service = Service::start().await;
    let run = async |state: &Value| {
        apply(&service, "uid:0", json!({ "state": state })).await.expect("the state applies")
    };
    let state = json!({
        "iam_policies": { "readonly": READ },
        "iam_users": { "app": { "policies": ["readonly", "readwrite"] } },
        "iam_groups": { "apps": { "policies": ["consoleAdmin", "diagnostics", "readwrite", "writeonly"] } },
    });
    let expected = ["iam-policy.create readonly", "iam-user.create app", "iam-group.create apps"];
    assert_eq!(run(&state).await, expected);
    assert!(run(&state).await.is_empty());
}

#[tokio::test]
async fn a_hand_over_keeps_the_root_accounts_keys_until_they_are_removed() {
    let service = Service::start().await;
    let state = json!({
        "users": { "ann": {}, "bob": {} },
        "iam_users": { "app": {} },
        "keys": { "app-key": { "user": "holdfast:app", "secret_key": "the-secret-key" } },
        "buckets": { "uploads": {} },
    });
    apply(&service, "uid:0", json!({ "state": state })).await.expect("the state applies");
    for (order, access, kept) in [
        (json!({ "to": "ann" }), "lost", false),
        (json!({ "to": "holdfast" }), "gained", false),
        (json!({ "to": "ann", "keep_root_access": true }), "kept", true),
        (json!({ "to": "bob" }), "kept", true),
        (json!({ "to": "bob", "keep_root_access": false }), "lost", false),
        (json!({ "to": "holdfast" }), "gained", false),
    ] {
        let preview = service.admin.preview_hand_over("uploads".to_owned(), parse(order.clone())).await;
        let preview = json!(preview.expect("a preview"));
        let root = json!({ "owner": "holdfast", "access": access, "keys": 1, "holders": ["app"] });
        assert_eq!(preview["affected"][0], root, "{order}");
        let done = service.admin.hand_bucket_over("uploads".to_owned(), parse(order.clone())).await;
        let done = json!(done.expect("a hand-over"));
        assert_eq!(
            (&done["owner"], &done["root_access"], &done["effects"]),
            (&order["to"], &json!(kept), &preview)
        );
    }
}
