//! People's requests appear in traces and in the console, whichever front end they use.

use crate::client::{Web, each, ok, refused};
use holdfast_e2e::{devices::World, eventually};
use serde_json::{Value, json};

fn trace(world: &World, options: &[&str]) -> String {
    String::from_utf8(world.try_operate(&[&["trace"], options].concat()).stdout).expect("text")
}

#[test]
fn every_front_end_is_traced_without_secrets_and_counts_as_traffic() {
    let world = World::new();
    let (alice, admin, laptop) = (Web::alice(&world), Web::administrator(&world), world.device("laptop"));
    let (program, visitor) = (alice.program("alice"), Web::stranger(world.web()));
    alice.put("docs", "plan.txt", b"a plan");
    assert_eq!(program.raw("PUT", "/remote.php/webdav/own.txt", b"text").status, 201);
    let link =
        ok(alice.json("POST", "/links", json!({ "space": "docs", "path": "plan.txt", "kind": "download" })));
    let link = link["url_path"].as_str().expect("a path");
    let mut traced = String::new();
    let expected = [
        "Web GET /api/v1/content 200 docs/plan.txt user=alice",
        "WebDAV GET 200 docs/plan.txt user=alice",
        "Nextcloud GET 200 docs/own.txt user=alice",
        "Sync Fetch",
        "Link GET 200 docs user=(link of alice)",
    ];
    let is_complete = (0..10).any(|_| {
        traced += &std::thread::scope(|scope| {
            let tracing = scope.spawn(|| trace(&world, &["--for", "3s"]));
            while !tracing.is_finished() {
                alice.get("/content", &[("space", "docs"), ("path", "plan.txt")]);
                for target in ["/dav/docs/plan.txt", "/remote.php/webdav/own.txt"] {
                    program.raw("GET", target, b"");
                }
                visitor.raw("GET", link, b"");
                laptop.run(&["cat", "docs/plan.txt"]);
            }
            tracing.join().expect("the trace ends")
        });
        expected.iter().all(|line| traced.contains(line))
    });
    assert!(is_complete, "{traced}");
    assert!(
        traced.contains("device=\"laptop\"") && !traced.contains(link.rsplit('/').next().expect("a secret")),
        "{traced}"
    );

    // A person is told that the space does not exist, and the operator why.
    let hidden = Web::new_user(&world, "bob").get("/files", &[("space", "docs"), ("path", "")]);
    let found = trace(&world, &["--id", &hidden.headers["x-request-id"]]);
    assert!(
        !refused(hidden, 404).contains("policy")
            && found.contains("denied s3:ListBucket on arn:aws:s3:::docs: no bucket policy"),
        "{found}"
    );

    refused(admin.admin("GET", "/trace?recent=true", Value::Null), 403);
    refused(admin.admin("GET", "/buckets/docs/usage?prefix=plan", Value::Null), 403);
    refused(admin.admin("GET", "/buckets/docs/usage?after=000000", Value::Null), 403);
    let usage = ok(admin.admin("GET", "/buckets/docs/usage", Value::Null));
    assert_eq!((&usage["versions"]["current"], &usage["folders"]), (&json!(10), &json!({})));
    assert_eq!(each(&ok(admin.admin("GET", "/top", Value::Null))["users"], "name")[0], "alice");
    eventually("the console has the traffic", || {
        let points = ok(admin.admin("GET", "/traffic?hours=1", Value::Null))["points"].take();
        points.as_array().expect("a list").iter().filter_map(|point| point["requests"].as_u64()).sum::<u64>()
            > 10
    });
}
