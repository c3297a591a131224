//! Runs admin calls on records in memory.

use super::{Call, User, Work, route};
use holdfast_gateway_identity::{Records, iam::Kind};
use serde_json::{Value, json};

/// `request` is `METHOD NAME?QUERY`. As in the metadata, a failed change leaves nothing behind.
fn send(records: &mut Records, request: &str, body: &Value) -> Result<Value, &'static str> {
    send_as(None, records, request, body)
}

/// `key` is the access key of a user or a service account.
fn send_as(
    key: Option<&str>,
    records: &mut Records,
    request: &str,
    body: &Value,
) -> Result<Value, &'static str> {
    let user = key.map(|key| User {
        access_key: key.to_owned(),
        secret: records.access_key(key).unwrap().secret,
        name: super::records::find(records, Kind::User, key).unwrap().minio.unwrap().username,
        actor: key.to_owned(),
    });
    let (method, target) = request.split_once(' ').unwrap();
    let (name, query) = target.split_once('?').unwrap_or((target, ""));
    let pairs = query.split('&').filter_map(|pair| pair.split_once('='));
    let call = Call {
        name: name.to_owned(),
        user,
        query: pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
        body: body.to_string().into_bytes(),
        root: "root-key".to_owned(),
        root_keys: vec!["old-root".to_owned()],
        now_ms: 1_000_000_000_000,
    };
    super::rights::check(&call, records).map_err(|error| error.code)?;
    let mut after = records.clone();
    let result = match route(method, name).unwrap().0 {
        Work::Read(read) => read(&call, &after),
        Work::Change(edit) => edit(&call, &mut after),
        Work::Info | Work::Usage | Work::Quota | Work::SetQuota | Work::Trace => {
            panic!("{request} needs a cluster")
        }
    };
    let value = result.map_err(|error| error.code)?;
    *records = after;
    Ok(value)
}

fn new_user() -> Value {
    json!({"secretKey": "a secret", "status": "enabled"})
}

fn policy(effect: &str, action: &str) -> Value {
    json!({"Version": "2012-10-17", "Statement": [{"Effect": effect, "Action": action, "Resource": "arn:aws:s3:::b/*"}]})
}

/// The user `alice` in the group `staff`, with the limited service account `app`.
fn provisioned() -> Records {
    let mut records = Records::default();
    let app = json!({"targetUser": "alice", "accessKey": "app", "policy": policy("Allow", "s3:GetObject")});
    for (request, body) in [
        ("PUT add-user?accessKey=alice", new_user()),
        ("PUT update-group-members", json!({"group": "staff", "members": ["alice"]})),
        ("PUT add-canned-policy?name=own", policy("Allow", "s3:PutObject")),
        ("POST idp/builtin/policy/attach", json!({"policies": ["own", "readonly"], "user": "alice"})),
        ("PUT add-service-account", app),
    ] {
        assert_eq!(send(&mut records, request, &body).err(), None, "{request}");
    }
    records
}

#[test]
fn calls_that_would_take_over_or_lose_something_are_refused() {
    let mut records = provisioned();
    records
        .insert("key/theirs".to_owned(), json!({"user": "ann", "secret": "s", "created_ms": 0}).to_string());
    let plain = json!({"name": "plain", "path": "/", "id": "plain", "created_ms": 0});
    records.insert(super::records::path(Kind::User, "plain"), plain.to_string());
    let (taken, invalid) = ("XMinioIAMServiceAccountNotAllowed", "XMinioAdminInvalidArgument");
    for (request, body, code) in [
        ("PUT add-user?accessKey=theirs", new_user(), "XMinioInvalidIAMCredentials"),
        ("PUT add-user?accessKey=old-root", new_user(), "XMinioInvalidIAMCredentials"),
        ("PUT add-user?accessKey=app", new_user(), "XMinioInvalidIAMCredentials"),
        ("PUT add-user?accessKey=Alice", new_user(), invalid),
        ("PUT add-user?accessKey=ASIA1", new_user(), "XMinioAdminInvalidAccessKey"),
        ("PUT add-user?accessKey=a/b", new_user(), "XMinioAdminInvalidAccessKey"),
        ("DELETE remove-user?accessKey=Alice", Value::Null, "XMinioAdminNoSuchUser"),
        ("PUT add-service-account", json!({"accessKey": "theirs"}), taken),
        ("PUT add-service-account", json!({"accessKey": "Alice"}), taken),
        ("PUT add-service-account", json!({"accessKey": "root-key"}), taken),
        ("PUT add-service-account", json!({"targetUser": "plain"}), taken),
        ("PUT add-service-account", json!({"targetUser": "app"}), "XMinioAdminNoSuchUser"),
        ("PUT add-service-account", json!({"expiration": "2000-01-01T00:00:00Z"}), invalid),
        ("PUT add-service-account", json!({"policy": {"statement": []}}), "XMinioMalformedIAMPolicy"),
        ("DELETE delete-service-account?accessKey=alice", Value::Null, "XMinioInvalidIAMCredentials"),
        ("PUT add-canned-policy?name=typo", policy("Deny", "s3:DeleteObjetc"), "XMinioMalformedIAMPolicy"),
        ("PUT add-canned-policy?name=OWN", policy("Allow", "s3:*"), invalid),
        ("DELETE remove-canned-policy?name=own", Value::Null, "XMinioIAMPolicyInUse"),
        ("PUT update-group-members", json!({"group": "staff", "isRemove": true}), "XMinioAdminGroupNotEmpty"),
    ] {
        assert_eq!(send(&mut records, request, &body).err(), Some(code), "{request} {body}");
    }
}

#[test]
fn an_update_keeps_the_limits_that_it_does_not_name() {
    let mut records = provisioned();
    for body in [
        json!({"newExpiration": "2030-01-01T02:00:00+02:00"}),
        json!({"newStatus": "off"}),
        json!({"newStatus": "on", "newSecretKey": "another secret", "newExpiration": "0001-01-01T00:00:00Z"}),
    ] {
        send(&mut records, "POST update-service-account?accessKey=app", &body).unwrap();
    }
    let info = send(&mut records, "GET info-service-account?accessKey=app", &Value::Null).unwrap();
    let found = json!([info["impliedPolicy"], info["expiration"], info["accountStatus"]]);
    assert_eq!(found, json!([false, "2030-01-01T00:00:00Z", "on"]));
    assert_eq!(records.access_key("app").unwrap().secret, "another secret");
}

#[test]
fn a_user_keeps_its_rights_when_added_again_and_loses_them_when_removed() {
    let mut records = provisioned();
    let add_again = |records: &mut Records| {
        send(records, "PUT add-user?accessKey=alice", &new_user()).unwrap();
        send(records, "GET list-users", &Value::Null).unwrap()
    };
    let kept = json!({"alice": {"policyName": "own,readonly", "status": "enabled", "memberOf": ["staff"]}});
    assert_eq!(add_again(&mut records), kept);
    send(&mut records, "DELETE remove-user?accessKey=alice", &Value::Null).unwrap();
    assert_eq!(records.below("key/").count(), 0);
    assert_eq!(
        add_again(&mut records),
        json!({"alice": {"policyName": "", "status": "enabled", "memberOf": []}})
    );
}

#[test]
fn a_user_manages_its_own_keys_and_needs_an_admin_policy_for_more() {
    let mut records = provisioned();
    let admin = |effect: &str, action: &str| json!({"Version": "2012-10-17", "Statement": [{"Effect": effect, "Action": action}]});
    let attach = |policy: &str, user: &str| {
        ("POST idp/builtin/policy/attach", json!({"policies": [policy], "user": user}))
    };
    let limited =
        json!({"targetUser": "boss", "accessKey": "boss-limited", "policy": policy("Allow", "s3:GetObject")});
    for (request, body) in [
        ("PUT add-user?accessKey=boss", new_user()),
        ("PUT add-user?accessKey=lister", new_user()),
        ("PUT add-user?accessKey=keyless", new_user()),
        ("PUT add-canned-policy?name=list", admin("Allow", "admin:ListUsers")),
        ("PUT add-canned-policy?name=no-keys", admin("Deny", "admin:CreateServiceAccount")),
        attach("consoleAdmin", "boss"),
        attach("list", "lister"),
        attach("readwrite", "keyless"),
        attach("no-keys", "keyless"),
        ("PUT add-service-account", json!({"targetUser": "boss", "accessKey": "boss-full"})),
        ("PUT add-service-account", limited),
        ("PUT add-service-account", json!({"accessKey": "of-root"})),
    ] {
        assert_eq!(send(&mut records, request, &body).err(), None, "{request} {body}");
    }
    let (new_key, nothing) = (json!({}), Value::Null);
    for (key, request, body, is_allowed) in [
        ("alice", "PUT add-service-account", &new_key, true),
        ("alice", "PUT add-service-account", &json!({"targetUser": "alice"}), true),
        ("alice", "PUT add-service-account", &json!({"targetUser": "boss"}), false),
        ("alice", "PUT add-service-account", &json!({"targetUser": "root-key"}), false),
        ("alice", "GET list-service-accounts", &nothing, true),
        ("alice", "GET list-service-accounts?user=boss", &nothing, false),
        ("alice", "GET list-access-keys-bulk?users=alice&users=boss", &nothing, false),
        ("alice", "GET list-access-keys-bulk?all=true", &nothing, false),
        ("alice", "GET info-service-account?accessKey=app", &nothing, true),
        (
            "alice",
            "POST update-service-account?accessKey=boss-full",
            &json!({"newSecretKey": "taken over"}),
            false,
        ),
        ("alice", "DELETE delete-service-account?accessKey=of-root", &nothing, false),
        ("alice", "GET user-info?accessKey=alice", &nothing, true),
        ("alice", "GET user-info?accessKey=boss", &nothing, false),
        ("alice", "PUT add-user?accessKey=boss", &new_user(), false),
        ("alice", "POST idp/builtin/policy/attach", &attach("consoleAdmin", "alice").1, false),
        ("app", "PUT add-service-account", &new_key, false),
        (
            "app",
            "POST update-service-account?accessKey=app",
            &json!({"newPolicy": {"Version": "2012-10-17"}}),
            false,
        ),
        ("keyless", "PUT add-service-account", &new_key, false),
        ("keyless", "GET list-users", &nothing, false),
        ("lister", "GET list-users", &nothing, true),
        ("lister", "PUT add-user?accessKey=new", &new_user(), false),
        ("boss", "PUT add-user?accessKey=new", &new_user(), true),
        ("boss-full", "GET list-users", &nothing, true),
        ("boss-limited", "GET list-users", &nothing, false),
        ("of-root", "GET list-users", &nothing, false),
    ] {
        let refusal = send_as(Some(key), &mut records, request, body).err();
        assert_eq!(refusal, (!is_allowed).then_some("AccessDenied"), "{key}: {request} {body}");
    }
    send(&mut records, "PUT update-group-members", &json!({"group": "staff", "members": ["boss"]})).unwrap();
    send(&mut records, "PUT set-group-status?group=staff&status=disabled", &nothing).unwrap();
    for key in ["boss", "boss-full", "alice"] {
        assert_eq!(
            send_as(Some(key), &mut records, "GET list-service-accounts", &nothing).err(),
            Some("AccessDenied"),
            "{key}"
        );
    }
}
