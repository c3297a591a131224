//! Roles for whoever an identity provider vouches for.

use crate::common;
use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use common::{
    Client, SECRET_KEY, Server,
    cluster::Cluster,
    suites::{libraries, run},
    token_issuer::Provider,
};
use jsonwebtoken::{Algorithm, EncodingKey, Header, encode};
use serde_json::{Value, json};
use std::process::Command;

fn form(fields: &[(&str, &str)]) -> String {
    form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish()
}

/// Posts a form that nobody signed.
fn post(address: &str, body: &str) -> (u16, String) {
    let head = format!(
        "POST / HTTP/1.1\r\nhost: {}\r\ncontent-type: application/x-www-form-urlencoded\r\ncontent-length: {}\r\nconnection: close\r\n\r\n",
        address,
        body.len()
    );
    let answer =
        common::client::exchange(address, head.as_bytes(), body.as_bytes(), false).expect("an answer");
    (answer.status, answer.text())
}

fn between<'a>(text: &'a str, name: &str) -> &'a str {
    let rest = text.split_once(&format!("<{name}>")).expect("the element is there").1;
    rest.split_once('<').expect("it ends").0
}

const ROLE: &str = "arn:aws:iam::000000000000:role/builder";

/// boto3 reads an object as programs do that are told of a role and of a file with a token, and of no keys.
fn by_boto3(address: &str, token: &str) {
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&file, token).expect("the token is written");
    let read = "import boto3; print(boto3.client('s3').get_object(Bucket='builds', Key='k')['Body'].read())";
    let mut python = Command::new("python3");
    python.args(["-c", read]).envs(libraries());
    for own in ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_PROFILE"] {
        python.env_remove(own);
    }
    python.env("AWS_ENDPOINT_URL", format!("http://{address}")).env("AWS_DEFAULT_REGION", "us-east-1");
    python.env("AWS_ROLE_ARN", ROLE).env("AWS_WEB_IDENTITY_TOKEN_FILE", file.path());
    assert_eq!(run(python).trim(), "b'artifact'");
}

/// Has a role assumed with tokens, good and bad ones: the secrets that came up in that.
fn assume_with_tokens(address: &str, client: &Client) -> Vec<String> {
    client.create_bucket("builds");
    client.put("/builds/k", b"artifact");
    let provider = Provider::start();
    let name = provider.address.to_string();
    let iam = |fields: &[(&str, &str)]| {
        let answer = client.query("iam", &form(fields));
        assert_eq!(answer.status, 200, "{}", answer.text());
    };
    let url = format!("http://{name}");
    iam(&[("Action", "CreateOpenIDConnectProvider"), ("Url", &url), ("ClientIDList.member.1", "builds")]);
    let trust = json!({"Statement": [{"Effect": "Allow", "Action": "sts:AssumeRoleWithWebIdentity",
        "Principal": {"Federated": format!("arn:aws:iam::000000000000:oidc-provider/{name}")},
        "Condition": {"StringLike": {format!("{name}:sub"): "repo:*"}, "StringEquals": {format!("{name}:aud"): "builds"}}}]});
    iam(&[
        ("Action", "CreateRole"),
        ("RoleName", "builder"),
        ("AssumeRolePolicyDocument", &trust.to_string()),
    ]);
    let policy = json!({"Statement": [{"Effect": "Allow", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::builds/*"}]});
    iam(&[
        ("Action", "PutRolePolicy"),
        ("RoleName", "builder"),
        ("PolicyName", "p"),
        ("PolicyDocument", &policy.to_string()),
    ]);
    let assume = |token: &str| {
        post(
            address,
            &form(&[
                ("Action", "AssumeRoleWithWebIdentity"),
                ("RoleArn", ROLE),
                ("RoleSessionName", "run-1"),
                ("WebIdentityToken", token),
            ]),
        )
    };
    let (status, text) = assume(&provider.token(|_| {}));
    assert_eq!(status, 200, "{text}");
    assert_eq!(between(&text, "SubjectFromWebIdentityToken"), "repo:main");
    let builder =
        Client::with_keys(address, between(&text, "AccessKeyId"), between(&text, "SecretAccessKey"));
    let token = between(&text, "SessionToken");
    let get = |path: &str| builder.with_headers("GET", path, &[("x-amz-security-token", token)], b"");
    assert_eq!((get("/builds/k").status, get("/builds/k").body), (200, b"artifact".to_vec()));
    assert_eq!(get("/").status, 403);
    by_boto3(address, &provider.token(|_| {}));

    // Tokens that say what is not so, in each way.
    let second = Provider::start();
    let other_key = {
        let header = Header { kid: Some("k1".to_owned()), ..Header::new(Algorithm::ES256) };
        let claims = json!({"iss": url, "sub": "repo:main", "aud": "builds", "exp": 4_000_000_000u64});
        encode(&header, &claims, &EncodingKey::from_ec_der(&second.key.serialize_der())).expect("a token")
    };
    let shared_secret = {
        let claims = json!({"iss": url, "sub": "repo:main", "aud": "builds", "exp": 4_000_000_000u64});
        encode(&Header::default(), &claims, &EncodingKey::from_secret(b"builds").expect("a key"))
            .expect("a token")
    };
    let unsigned = {
        let part = |value: Value| BASE64_URL_SAFE_NO_PAD.encode(value.to_string());
        let claims = json!({"iss": url, "sub": "repo:main", "aud": "builds", "exp": 4_000_000_000u64});
        format!("{}.{}.", part(json!({"alg": "none"})), part(claims))
    };
    for (what, bad) in [
        ("another key", other_key),
        ("a shared secret", shared_secret),
        ("no signature", unsigned),
        ("another issuer", second.token(|_| {})),
        ("it never ends", provider.token(|claims| drop(claims.as_object_mut().map(|map| map.remove("exp"))))),
        ("not yet", provider.token(|claims| claims["nbf"] = 4_000_000_000u64.into())),
        ("made for others", provider.token(|claims| claims["aud"] = "others".into())),
        ("nonsense", "a.b.c".to_owned()),
    ] {
        let (status, text) = assume(&bad);
        assert_eq!((status, between(&text, "Code")), (400, "InvalidIdentityToken"), "{what}");
    }
    let (status, text) = assume(&provider.token(|claims| claims["exp"] = 1_000_000_000u64.into()));
    assert_eq!((status, between(&text, "Code")), (400, "ExpiredTokenException"));
    let (status, text) = assume(&provider.token(|claims| claims["sub"] = "user:eve".into()));
    assert_eq!((status, between(&text, "Code")), (403, "AccessDenied"));
    let (_, again) = assume(&provider.token(|_| {}));

    // A change counts for the very next request.
    let arn = format!("arn:aws:iam::000000000000:oidc-provider/{name}");
    let change_client =
        |action| iam(&[("Action", action), ("OpenIDConnectProviderArn", &arn), ("ClientID", "builds")]);
    change_client("RemoveClientIDFromOpenIDConnectProvider");
    let (status, text) = assume(&provider.token(|_| {}));
    assert_eq!((status, between(&text, "Code")), (400, "InvalidIdentityToken"));
    change_client("AddClientIDToOpenIDConnectProvider");
    assert_eq!(assume(&provider.token(|_| {})).0, 200);
    let nobody = json!({"Statement": [{"Effect": "Allow", "Action": "sts:AssumeRole",
        "Principal": {"AWS": "arn:aws:iam::000000000000:root"}}]});
    iam(&[
        ("Action", "UpdateAssumeRolePolicy"),
        ("RoleName", "builder"),
        ("PolicyDocument", &nobody.to_string()),
    ]);
    assert_eq!(assume(&provider.token(|_| {})).0, 403);
    vec![token.to_owned(), between(&again, "SecretAccessKey").to_owned()]
}

#[test]
fn a_role_is_assumed_with_a_token_that_its_provider_signed() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let server = Server::start(&dir.path().join("data"), &[]);
    let secrets = assume_with_tokens(&server.s3, &server.client());
    assert!(!secrets.iter().any(|secret| server.log().contains(secret)));
    assert!(!server.log().contains(SECRET_KEY));
}

#[test]
fn a_role_is_assumed_with_a_token_in_a_cluster() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let options = ["--meta", "1", "--storage", "3", "--gateways", "1", "--profile", "2+1"];
    let cluster = Cluster::up(&dir.path().join("c"), &options);
    let secrets = assume_with_tokens(&cluster.gateways[0], &cluster.client(0));
    assert!(!secrets.iter().any(|secret| cluster.has_logged(secret)));
}
