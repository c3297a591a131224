//! Replication of a team space.

use crate::client::{Web, ok, refused};
use holdfast_e2e::{ACCESS_KEY, SECRET_KEY, devices::World, eventually};
use serde_json::json;

#[test]
fn a_team_space_is_replicated_once_the_remote_is_open_to_its_group() {
    let world = World::new();
    let (admin, root) = (Web::administrator(&world), world.client());
    ok(admin.admin("POST", "/user-groups", json!({ "name": "design" })));
    ok(admin.admin("POST", "/buckets", json!({ "name": "studio", "owner": "group:design" })));
    ok(admin.admin("POST", "/buckets", json!({ "name": "copy", "space": true })));
    root.put("/studio/old", b"old");
    let open_to = |users: &[&str]| {
        let url = format!("http://{}", world.server.as_ref().expect("a server").s3);
        let remote = json!({ "name": "far", "url": url, "region": "us-east-1", "users": users,
            "access_key": ACCESS_KEY, "secret_key": SECRET_KEY });
        admin.admin("POST", "/remotes", remote)
    };
    let rule = "<ReplicationConfiguration><Role>any</Role><Rule><Status>Enabled</Status><Prefix></Prefix>\
                <ExistingObjectReplication><Status>Enabled</Status></ExistingObjectReplication>\
                <Destination><Bucket>arn:aws:s3:far::copy</Bucket></Destination></Rule></ReplicationConfiguration>";
    let save_rule = || root.request("PUT", "/studio", &[("replication", "")], rule.as_bytes()).status;

    refused(open_to(&["group:nobody"]), 400);
    ok(open_to(&["alice"]));
    assert_eq!(save_rule(), 400);
    ok(open_to(&["group:design"]));
    assert_eq!(save_rule(), 200);
    root.put("/studio/new", b"new");
    for key in ["old", "new"] {
        let copy = || root.request("GET", &format!("/copy/{key}"), &[], b"").body;
        eventually("the file is copied", || copy() == key.as_bytes());
    }
}
