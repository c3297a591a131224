//! Every way to set a policy rejects unknown actions, and policy files are read as editors save them.

use crate::common::{Server, holdfast, suites::make_user};
use std::process::Command;

fn policy(action: &str, more: &str) -> String {
    format!(
        "{{\"Version\": \"2012-10-17\",\r\n\"Statement\": {{\"Effect\": \"Deny\",\r\n\"Action\": \"{action}\",\r\n{more}}}}}"
    )
}

#[test]
fn unknown_actions_are_refused_wherever_a_policy_is_set() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (data, file) = (dir.path().join("data"), dir.path().join("policy.json"));
    let server = Server::start(&data, &[]);
    let way = ["--data", data.to_str().expect("a path")];
    let (access, secret) = make_user(&way, "alice", &[]);
    let alice = crate::common::Client::with_keys(&server.s3, &access, &secret);
    alice.create_bucket("box");
    let (everything, anyone) = (r#""Resource": "*""#, r#""Principal": {"AWS": "*"}"#);

    let of_bucket = |action| policy(action, &format!(r#"{anyone}, "Resource": "arn:aws:s3:::box/*""#));
    let put_bucket_policy = |text: String| alice.request("PUT", "/box", &[("policy", "")], text.as_bytes());
    assert_eq!(put_bucket_policy(of_bucket("s3:PutObjectAnnotation")).status, 204);
    let call = |service: &str, form: &str, document: String| {
        let encoded: String = document.bytes().map(|byte| format!("%{byte:02X}")).collect();
        alice.query(service, &format!("{form}={encoded}"))
    };
    let create_role = "Action=CreateRole&RoleName=r&AssumeRolePolicyDocument";
    let bad_trust = call("iam", create_role, policy("sts:AsumeRole*", anyone));
    assert!(bad_trust.status == 400 && bad_trust.text().contains("sts:AssumeRole"), "{}", bad_trust.text());
    let role = call("iam", create_role, policy("sts:AssumeRole", anyone).replace("Deny", "Allow"));
    let role = role.elements("Arn").remove(0);
    assert_eq!(alice.query("iam", "Action=CreateUser&UserName=u").status, 200);
    let user_policy = "Action=PutUserPolicy&UserName=u&PolicyName=p&PolicyDocument";
    let assume_all = policy("sts:AssumeRole", everything).replace("Deny", "Allow");
    assert_eq!(call("iam", user_policy, assume_all).status, 200);
    let typo = || policy("s3:DeletObject", everything);
    for answer in [
        put_bucket_policy(of_bucket("s3:DeletObject")),
        put_bucket_policy(of_bucket("s3:DeletObject").replace("Action", "NotAction")),
        call("iam", "Action=CreatePolicy&PolicyName=p&PolicyDocument", typo()),
        call("iam", user_policy, typo()),
        call("sts", &format!("Action=AssumeRole&RoleArn={role}&RoleSessionName=one&Policy"), typo()),
    ] {
        let text = answer.text();
        assert!(
            answer.status == 400 && text.contains("s3:DeletObject") && text.contains("s3:DeleteObject"),
            "{text}"
        );
    }

    let put_file = |bytes: Vec<u8>| {
        std::fs::write(&file, bytes).expect("a file");
        let mut command = Command::new(holdfast());
        let output =
            command.args(["policy", "put", "own"]).arg(&file).args(["--user", "alice"]).args(way).output();
        let output = output.expect("holdfast runs");
        (output.status.success(), String::from_utf8_lossy(&output.stderr).into_owned())
    };
    let utf16 = |text: String| format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    let (stored, error) = put_file(utf16(policy("s3:DeleteObject ", everything)));
    assert!(
        !stored && error.contains("policy.json: line 3: ") && error.contains("\"s3:DeleteObject\""),
        "{error}"
    );
    assert_eq!(alice.request("GET", "/", &[], b"").status, 200);
    let deny = policy("s3:*", everything);
    assert_eq!(put_file(utf16(deny.clone())), (true, String::new()));
    assert_eq!(alice.request("GET", "/", &[], b"").status, 403);
    assert_eq!(put_file(format!("\u{feff}{}", deny.replace("Deny", "Allow")).into()), (true, String::new()));
    assert_eq!(alice.request("GET", "/", &[], b"").status, 200);
}
