//! An operator finds out who sends requests, why they fail, where their time goes, and what fills a bucket.

use crate::{
    common::{Client, Server, eventually, holdfast, hosts::Operator, noise, suites::run},
    disk_errors::{can_inject, prepared, put, segments, start_failing},
};
use serde_json::{Value, json};
use std::process::Command;

const MIB: usize = 1 << 20;

fn records(lines: &str) -> Vec<Value> {
    lines
        .lines()
        .filter(|line| line.starts_with('{'))
        .map(|line| serde_json::from_str(line).expect("a record"))
        .collect()
}

fn iam(root: &Client, form: &str) -> crate::common::client::Response {
    let response = root.query("iam", form);
    assert_eq!(response.status, 200, "{form}: {}", response.text());
    response
}

#[test]
fn two_commands_find_a_denial_a_throttled_key_the_heaviest_client_and_what_fills_a_bucket() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (operator, hosts) = Operator::of_three_hosts(dir.path(), "");
    let root = operator.client(&hosts[0]);
    operator.order(&["bucket", "create", "box", "--versioning"]);
    let statements = json!({ "Statement": [
        { "Effect": "Allow", "Action": "s3:*", "Resource": "arn:aws:s3:::box/*" },
        { "Effect": "Allow", "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::box", "Condition": { "StringLike": { "s3:prefix": "open/*" } } },
        { "Sid": "NoPayroll", "Effect": "Deny", "Action": ["s3:PutObject", "s3:GetObject"], "Resource": "arn:aws:s3:::box/payroll/*" },
    ] });
    for form in [
        "Action=CreateUser&UserName=reporter",
        "Action=CreateGroup&GroupName=staff",
        "Action=AddUserToGroup&GroupName=staff&UserName=reporter",
        &format!("Action=PutGroupPolicy&GroupName=staff&PolicyName=rules&PolicyDocument={statements}"),
    ] {
        iam(&root, form);
    }
    let created = iam(&root, "Action=CreateAccessKey&UserName=reporter");
    let [access, secret] = ["AccessKeyId", "SecretAccessKey"].map(|name| created.elements(name).remove(0));
    let reporter = Client::with_keys(&hosts[1].s3, &access, &secret);
    operator.order(&["user", "create", "ann"]);
    operator.order(&[
        "key",
        "create",
        "--user",
        "ann",
        "--access-key",
        "anns-key",
        "--secret-key",
        "the-secret-of-ann",
    ]);
    let ann = Client::with_keys(&hosts[2].s3, "anns-key", "the-secret-of-ann");

    // Whether a key exists makes no difference to what the caller is told.
    root.put("/box/payroll/may", &noise(1, MIB));
    for (client, method, path, told, rule) in [
        (
            &reporter,
            "PUT",
            "/box/payroll/june",
            "explicit deny in an identity-based policy",
            "Deny in inline policy rules of group staff: statement NoPayroll",
        ),
        (&reporter, "GET", "/box/payroll/may", "s3:GetObject on resource", "statement NoPayroll"),
        (&reporter, "GET", "/box/payroll/missing", "s3:GetObject on resource", "statement NoPayroll"),
        (
            &reporter,
            "GET",
            "/box",
            "no identity-based policy allows the s3:ListBucket action",
            "the condition on s3:prefix does not hold",
        ),
        (&reporter, "DELETE", "/box", "s3:DeleteBucket", "no Allow in inline policy rules of group staff"),
        (
            &ann,
            "GET",
            "/box/payroll/may",
            "<Message>Access Denied</Message>",
            "no bucket policy, ACL, share or team role allows it",
        ),
    ] {
        let refusal = client.request(method, path, &[], b"");
        assert!(
            refusal.status == 403 && refusal.text().contains(told) && !refusal.text().contains("staff"),
            "{}",
            refusal.text()
        );
        let found = operator.order(&["trace", "--id", &refusal.headers["x-amz-request-id"]]);
        assert!(found.contains(rule) && found.contains(path.trim_start_matches('/')), "{found}");
    }
    assert!(hosts[1].log().contains("NoPayroll"));
    assert!(operator.refused(&["trace", "--id", "0123"]).contains("no gateway has such a request"));

    operator.order(&["limit", "set", "user", "ann", "--requests", "1"]);
    eventually("ann is throttled", || ann.request("GET", "/", &[], b"").status == 503);
    let throttled = operator.order(&["trace", "--recent", "--user", "anns-key"]);
    assert!(
        throttled.contains("throttled by the request limit of user ann") && !throttled.contains("reporter"),
        "{throttled}"
    );

    // The heaviest client uses two gateways.
    let elsewhere = Client::with_keys(&hosts[0].s3, &access, &secret);
    for client in [&reporter, &elsewhere] {
        client.put("/box/reports/sum", &noise(2, 2 * MIB));
    }
    let top = operator.json(&["top", "--by", "bytes"]);
    assert_eq!(
        (&top["keys"][0]["name"], &top["keys"][0]["user"]),
        (&json!(access), &json!("reporter")),
        "{top:#}"
    );
    assert_eq!(
        (&top["users"][0]["bytes_in"], &top["buckets"][0]["bytes_in"]),
        (&json!(4 * MIB), &json!(5 * MIB)),
        "{top:#}"
    );
    assert!(
        top["users"]
            .as_array()
            .expect("a list")
            .iter()
            .any(|row| row["name"] == "ann" && row["throttled"] == 1),
        "{top:#}"
    );
    assert!(operator.order(&["top"]).contains("reporter"));

    root.delete("/box/payroll/may");
    let upload = root.request("POST", "/box/large", &[("uploads", "")], b"").elements("UploadId").remove(0);
    assert_eq!(
        root.request("PUT", "/box/large", &[("partNumber", "1"), ("uploadId", &upload)], &noise(3, 3 * MIB))
            .status,
        200
    );
    let usage = operator.json(&["usage", "box"]);
    let parts = ["current", "old_versions", "trash", "unfinished", "total"]
        .map(|name| usage[name].as_u64().map(|bytes| bytes as usize / MIB));
    assert_eq!(
        (parts, &usage["folders"][0]["folder"]),
        ([2, 2, 1, 3, 8].map(Some), &json!("box/reports/")),
        "{usage:#}"
    );
    assert_eq!(operator.json(&["usage", "box/payroll"])["trash"], MIB);
    assert_eq!(operator.json(&["usage"])["buckets"][0]["total"], usage["total"]);
    assert!(operator.json(&["quota", "bucket", "box"]).to_string().contains(&usage["total"].to_string()));

    let file = dir.path().join("report.json");
    operator.order(&["report", "--output", &file.to_string_lossy()]);
    let report = std::fs::read_to_string(&file).expect("the report");
    let parsed: Value = serde_json::from_str(&report).expect("JSON");
    assert_eq!(parsed["host_reports"]["hosts"].as_object().map(serde_json::Map::len), Some(3));
    assert!(
        report.contains("holdfast_s3_requests_total")
            && report.contains("gc_grace")
            && !report.contains("\"error\": \""),
        "{report}"
    );
    for private in [&secret, &operator.secret_key, "the-secret-of-ann", "payroll"] {
        assert!(!report.contains(private), "{private}");
    }

    operator.until_shown("the last use of the keys", &["key", "list"], |keys| {
        keys.as_array().expect("a list").iter().all(|key| key["last_used_ms"].is_u64())
    });
}

/// The records of a trace with `filters`, during which `work` is repeated.
fn trace_of(server: &Server, filters: &[&str], mut work: impl FnMut()) -> Vec<Value> {
    std::thread::scope(|scope| {
        let trace = scope.spawn(|| server.order(&[&["trace", "--json", "--for", "3s"], filters].concat()));
        while !trace.is_finished() {
            work();
        }
        records(&trace.join().expect("the trace ends"))
    })
}

#[test]
fn a_trace_names_the_slow_disk_and_the_bandwidth_limit() {
    if !can_inject() {
        return;
    }
    let (_dir, data) = prepared();
    let server = start_failing(&data, "fdatasync", "delay_enter=400ms", segments(&data));
    let (mut objects, mut slow) = (1.., Vec::new());
    eventually("a slow request is traced", || {
        slow = trace_of(&server, &["--slower-than", "300ms", "--bucket", "box"], || {
            objects.by_ref().take(1).for_each(|n| put(&server, n))
        });
        slow.iter().any(|record| {
            record["disks"][0]["device"] == 0 && record["disks"][0]["ms"].as_f64() > Some(300.0)
        })
    });
    assert!(slow.iter().all(|record| record["operation"] == "PutObject"), "{slow:?}");
    assert!(slow.iter().any(|record| record["metadata_ms"].as_f64() > Some(0.0)), "{slow:?}");

    server.order(&["limit", "set", "bucket", "box", "--bandwidth", "100kB/s"]);
    eventually("the limit is named", || {
        let paced = trace_of(&server, &[], || drop(server.client().get("/box/0")));
        paced.iter().any(|record| {
            record["limit"] == "the bandwidth limit of bucket box"
                && record["rate_limit_ms"].as_f64() > Some(100.0)
                && record["bytes_out"] == 70_000
        })
    });
    assert!(server.metrics_page().contains("holdfast_bucket_requests_total{bucket=\"box\",status=\"ok\"}"));
}

#[test]
fn groups_are_managed_and_every_command_is_under_a_heading() {
    let (_dir, data) = prepared();
    let server = Server::start(&data, &[]);
    for command in [
        "user create ann",
        "group create design",
        "group add design ann",
        "bucket create plans --owner group:design",
    ] {
        server.order(&Vec::from_iter(command.split(' ')));
    }
    assert!(server.order(&["group", "members", "design"]).contains("ann"));
    assert!(server.order(&["bucket", "list", "--owner", "group:design"]).contains("plans"));
    for command in ["group remove design ann", "bucket delete plans", "group delete design"] {
        server.order(&Vec::from_iter(command.split(' ')));
    }
    assert_eq!(server.order(&["group", "list", "--json"]).trim(), "[]");

    for (program, others) in
        [(holdfast(), &["ready", "completions"][..]), (crate::common::devices::hf(), &["completions"])]
    {
        let help = Command::new(program).arg("--help").output().expect("it runs");
        let help = String::from_utf8_lossy(&help.stdout);
        let section = help
            .split_once("\nOther:\n")
            .and_then(|(_, rest)| rest.split("\n\n").next())
            .expect("a last heading");
        let listed = section
            .lines()
            .filter(|line| !line.starts_with("   "))
            .filter_map(|line| line.split_whitespace().next());
        assert!(help.contains("\nEveryday:\n") && Vec::from_iter(listed) == others, "{help}");
    }
}

#[test]
fn the_manuals_commands_run_as_printed() {
    let (dir, data) = prepared();
    let server = Server::start(&data, &[]);
    server.order(&["bucket", "create", "photos"]);
    let page = std::fs::read_to_string(crate::common::workspace_root().join("docs/operations/requests.md"))
        .expect("the page");
    let blocks = page.split("```sh\n").skip(1).filter_map(|rest| rest.split("```").next());
    let commands = Vec::from_iter(blocks.flat_map(str::lines).map(|line| {
        let mut command = Command::new(holdfast());
        command.args(line.strip_prefix("holdfast ").expect("a command of holdfast").split(' '));
        command.env("HOLDFAST_OPERATOR", &data).current_dir(&dir);
        command
    }));
    assert!(commands.len() > 5);
    std::thread::scope(|scope| commands.into_iter().for_each(|command| drop(scope.spawn(|| run(command)))));
}
