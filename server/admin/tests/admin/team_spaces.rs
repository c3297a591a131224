//! Team spaces and their members.

use crate::support::{Caller, Service, code, parse};
use holdfast_server_admin::Code;
use serde_json::{Value, json};

async fn call(service: &Service, route: &str, body: Value) -> Value {
    let (status, reply) = service.call(Caller::Socket, route, body).await;
    assert_eq!(status, 200, "{route}: {reply}");
    reply
}

#[tokio::test]
async fn a_team_space_never_adopts_a_bucket_or_a_group() {
    let service = Service::start().await;
    let admin = &service.admin;
    call(&service, "POST /v1/buckets", json!({ "name": "sales-team" })).await;
    for group in ["sales-team-2", "sales-team-3"] {
        call(&service, "POST /v1/user-groups", json!({ "name": group })).await;
    }
    call(&service, "DELETE /v1/user-groups/sales-team-3", Value::Null).await;
    for (request, bucket, group) in [
        (json!({ "display_name": " Sales Team " }), "sales-team-4", "sales-team-4"),
        (json!({ "display_name": "Büro Köln" }), "buro-koln", "buro-koln"),
        (json!({ "display_name": "営業" }), "space", "space"),
        (json!({ "display_name": "10.0.0.1" }), "10-0-0-1", "10-0-0-1"),
        (json!({ "display_name": "HR", "group": "sales-team-2" }), "hr-2", "sales-team-2"),
    ] {
        let space = admin.create_team_space(parse(request)).await.expect("a team space");
        assert_eq!(
            (&*space.name, &*space.group, space.member_count),
            (bucket, group, usize::from(bucket != group))
        );
    }
    for (request, expected) in [
        (json!({ "display_name": "BÜRO KÖLN" }), Code::AlreadyExists),
        (json!({ "display_name": " " }), Code::InvalidRequest),
        (json!({ "display_name": "Legal", "group": "nobody" }), Code::InvalidRequest),
    ] {
        assert_eq!(code(admin.create_team_space(parse(request.clone())).await), expected, "{request}");
    }
    assert_eq!(code(admin.team_space("sales-team").await), Code::NotFound);
    for (page, expected) in [
        (json!({ "after": "buro-koln", "limit": 2 }), &["HR", "Sales Team"][..]),
        (json!({ "search": "köln" }), &["Büro Köln"]),
    ] {
        let spaces = admin.team_spaces(parse(page)).await.expect("a list");
        assert_eq!(Vec::from_iter(spaces.iter().map(|space| &*space.display_name)), expected);
    }
}

#[tokio::test]
async fn adding_members_accounts_for_every_entry() {
    let service = Service::start().await;
    for (name, full_name) in [
        ("ann", "Ann"),
        ("bob", "Bob"),
        ("carol", "Carol König"),
        ("mallory", "Kim Lee"),
        ("eve", "boss@example.org"),
    ] {
        let user = json!({ "name": name, "display_name": full_name, "email": format!("{name}@example.org") });
        call(&service, "POST /v1/users", user).await;
    }
    call(&service, "POST /v1/team-spaces", json!({ "display_name": "Sales" })).await;
    let route = "POST /v1/buckets/sales/add-members";
    call(&service, route, json!({ "users": ["ann"], "role": "manager" })).await;
    let users = ["ANN", "bob", "Bob@Example.org", "carol", "Kim Lee", "boss@example.org", "group:none", ""];
    let report = call(&service, route, json!({ "users": users, "role": "viewer" })).await;
    let member = |name, full_name, role| json!({ "name": name, "display_name": full_name, "role": role });
    let members = [
        member("ann", "Ann", "manager"),
        member("bob", "Bob", "viewer"),
        member("carol", "Carol König", "viewer"),
    ];
    let expected = json!({
        "kept": members[..1],
        "added": members[1..],
        "not_found": ["Kim Lee", "boss@example.org", "group:none"],
        "refused": [],
    });
    assert_eq!(report, expected);
    assert_eq!(call(&service, "GET /v1/team-spaces/sales", Value::Null).await["members"], json!(members));
    let log = service.audit_log().await;
    let [.., created, _, added] = &log[..] else { panic!("{log:?}") };
    assert_eq!(
        (&created["action"], &created["details"]["group"]),
        (&json!("team-space.create"), &json!("sales"))
    );
    assert_eq!(added["details"]["added"], "bob,carol", "{added}");
}
