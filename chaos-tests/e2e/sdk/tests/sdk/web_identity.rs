//! `AssumeRoleWithWebIdentity`, which the SDK sends without credentials.

use crate::{
    common::{Client, Server, cluster::Cluster, token_issuer::Provider},
    sdk,
};
use aws_sdk_sts::config::{Builder, Region};
use serde_json::json;

fn assume_role(address: &str, root: &Client) {
    let provider = Provider::start();
    let iam = |fields: &[(&str, &str)]| {
        let form = form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish();
        let response = root.query("iam", &form);
        assert_eq!(response.status, 200, "{}", response.text());
    };
    let url = format!("http://{}", provider.address);
    iam(&[("Action", "CreateOpenIDConnectProvider"), ("Url", &url), ("ClientIDList.member.1", "builds")]);
    let name = provider.address;
    let trust = json!({"Statement": [{
        "Effect": "Allow",
        "Action": "sts:AssumeRoleWithWebIdentity",
        "Principal": {"Federated": format!("arn:aws:iam::000000000000:oidc-provider/{name}")},
        "Condition": {"StringEquals": {format!("{name}:sub"): "repo:main", format!("{name}:aud"): "builds"}},
    }]});
    iam(&[
        ("Action", "CreateRole"),
        ("RoleName", "builder"),
        ("AssumeRolePolicyDocument", &trust.to_string()),
    ]);

    let config = Builder::new()
        .http_client(sdk::http())
        .region(Region::new("us-east-1"))
        .endpoint_url(format!("http://{address}"));
    let request = aws_sdk_sts::Client::from_conf(config.build())
        .assume_role_with_web_identity()
        .role_arn("arn:aws:iam::000000000000:role/builder")
        .role_session_name("run")
        .web_identity_token(provider.token(|_| {}));
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let session = runtime.block_on(request.send()).expect("a session");
    assert_eq!(session.subject_from_web_identity_token(), Some("repo:main"));
    assert!(session.credentials().is_some_and(|keys| !keys.session_token().is_empty()));
}

#[test]
fn a_token_gets_a_session_from_a_single_host() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let server = Server::start(&dir.path().join("data"), &[]);
    assume_role(&server.s3, &server.client());
}

#[test]
fn a_token_gets_a_session_from_a_cluster() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let options = ["--meta", "1", "--storage", "3", "--gateways", "1", "--profile", "2+1"];
    let cluster = Cluster::up(&dir.path().join("c"), &options);
    assume_role(&cluster.gateways[0], &cluster.client(0));
}
