//! IAM users in the lists of who can get in, signing out everywhere, and credentials that end with their issuer.

use crate::client::{Web, each, ok, refused};
use holdfast_e2e::{Client, devices::World};
use serde_json::{Value, json};
use std::{
    io::{Read, Write},
    net::TcpStream,
};

const ALLOW_ALL: &str = r#"{"Statement":{"Effect":"Allow","Action":"*","Resource":"*"}}"#;
const TRUST_ALL: &str = r#"{"Statement":{"Effect":"Allow","Principal":"*","Action":"sts:AssumeRole"}}"#;

/// An access key, with its token if it belongs to a session.
struct Key {
    client: Client,
    access: String,
    token: Option<String>,
}

impl Key {
    fn of_user(web: &Web) -> Self {
        let key = ok(web.send("POST", "/account/keys", b""));
        let [access, secret] = ["access_key", "secret_key"].map(|field| key[field].as_str().expect("a text"));
        Self {
            client: Client::with_keys(&s3_address(web), access, secret),
            access: access.to_owned(),
            token: None,
        }
    }

    fn call(&self, service: &str, form: &str) -> String {
        let response = self.client.query(service, form);
        assert_eq!(response.status, 200, "{form}: {}", response.text());
        response.text()
    }

    /// The key or the session that an action returns.
    fn obtain(&self, address: &str, service: &str, form: &str) -> Self {
        let xml = self.call(service, form);
        let element =
            |name: &str| Some(xml.split_once(&format!("<{name}>"))?.1.split('<').next()?.to_owned());
        let [access, secret] = ["AccessKeyId", "SecretAccessKey"].map(|name| element(name).expect("a key"));
        Self { client: Client::with_keys(address, &access, &secret), access, token: element("SessionToken") }
    }

    fn new_iam_user(&self, address: &str, name: &str) -> Self {
        self.call("iam", &format!("Action=CreateUser&UserName={name}"));
        self.call(
            "iam",
            &format!("Action=PutUserPolicy&UserName={name}&PolicyName=all&PolicyDocument={ALLOW_ALL}"),
        );
        self.obtain(address, "iam", &format!("Action=CreateAccessKey&UserName={name}"))
    }

    fn works(&self) -> bool {
        let headers = Vec::from_iter(self.token.as_deref().map(|token| ("x-amz-security-token", token)));
        self.client.with_headers("GET", "/", &headers, b"").status == 200
    }
}

fn s3_address(web: &Web) -> String {
    ok(web.get("/account", &[]))["s3_url"].as_str().expect("a URL")["http://".len()..].to_owned()
}

#[test]
fn iam_users_are_listed_and_disabled_and_signing_out_ends_every_credential() {
    let world = World::new();
    let (admin, alice) = (Web::administrator(&world), Web::alice(&world));
    let (s3, own, admins) = (s3_address(&alice), Key::of_user(&alice), Key::of_user(&admin));
    let backup = own.new_iam_user(&s3, "backup");
    let session = backup.obtain(&s3, "sts", "Action=GetSessionToken");
    for keys in [alice.get("/account/keys", &[]), admin.admin("GET", "/keys?user=alice", Value::Null)] {
        assert_eq!(each(&ok(keys), "access_key"), [own.access.clone(), backup.access.clone()]);
    }
    for users in [alice.get("/account/iam/users", &[]), admin.admin("GET", "/iam/users", Value::Null)] {
        assert_eq!(each(&ok(users), "id"), ["alice:backup"]);
    }
    assert!(backup.works() && session.works());
    world.operate(&["user", "disable", "backup"]);
    assert_eq!([backup.works(), session.works(), own.works()], [false, false, true]);
    let namesake = admins.new_iam_user(&s3, "backup");
    let ambiguous = refused(admin.admin("PATCH", "/users/backup", json!({ "disabled": false })), 400);
    assert!(ambiguous.contains("alice:backup") && ambiguous.contains("admin:backup"), "{ambiguous}");
    world.operate(&["user", "enable", "alice:backup"]);
    assert_eq!([backup.works(), session.works()], [true, false]);

    let role =
        admins.call("iam", &format!("Action=CreateRole&RoleName=guest&AssumeRolePolicyDocument={TRUST_ALL}"));
    admins.call(
        "iam",
        &format!("Action=PutRolePolicy&RoleName=guest&PolicyName=all&PolicyDocument={ALLOW_ALL}"),
    );
    let arn = role.split_once("<Arn>").and_then(|(_, rest)| rest.split('<').next()).expect("an ARN");
    let assumed = own.obtain(&s3, "sts", &format!("Action=AssumeRole&RoleArn={arn}&RoleSessionName=visit"));
    let own_session = own.obtain(&s3, "sts", "Action=GetSessionToken");
    let (keys, script) = ([own, backup, assumed, own_session], alice.program("alice"));
    assert_eq!(keys.each_ref().map(Key::works), [true; 4]);
    ok(alice.send("POST", "/account/sign-out-everywhere", b""));
    assert_eq!(keys.each_ref().map(Key::works), [false; 4]);
    for web in [&alice, &script] {
        refused(web.get("/spaces", &[]), 401);
    }
    assert!(namesake.works());
    let new = Key::of_user(&Web::sign_in(world.web(), "alice"));
    assert!(new.obtain(&s3, "sts", "Action=GetSessionToken").works());
}

#[test]
fn an_administrators_download_link_and_open_request_end_with_the_role() {
    let world = World::new();
    let (admin, alice) = (Web::administrator(&world), Web::alice(&world));
    alice.put("docs", "a.txt", b"text");
    let s3 = Web { address: s3_address(&alice), headers: Vec::new() };
    let endpoint = format!("http://{}", s3.address);
    let link = ok(admin.admin(
        "POST",
        "/buckets/docs/presign",
        json!({ "endpoint": endpoint, "key": "a.txt", "seconds": 600 }),
    ));
    let download = || s3.raw("GET", &link["url"].as_str().expect("a URL")[endpoint.len()..], b"").status;
    assert_eq!(download(), 200);

    let body = json!({ "role": "administrator" }).to_string();
    let mut open = TcpStream::connect(world.web()).expect("a connection");
    open.write_all(admin.head("PATCH", "/api/admin/v1/users/admin", body.len()).as_bytes())
        .expect("the head is sent");
    ok(admin.admin("GET", "/users", Value::Null));
    world.operate(&["user", "role", "admin", "none"]);
    open.write_all(body.as_bytes()).expect("the body is sent");
    let mut status = [0; 12];
    open.read_exact(&mut status).expect("a response");
    assert_eq!(&status, b"HTTP/1.1 403");

    assert_eq!(download(), 403);
    world.operate(&["user", "role", "admin", "administrator"]);
    assert_eq!(download(), 403);
}
