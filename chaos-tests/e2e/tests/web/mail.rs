//! Mail that administrators cause or get, through a real SMTP server.

use crate::client::{Web, ok, refused};
use holdfast_e2e::{
    devices::{PASSWORD, World},
    possible,
    smtp::Smtp,
};
use serde_json::{Value, json};
use std::{
    io::{Read, Write},
    net::TcpListener,
};

#[test]
fn invitations_and_changes_of_health_arrive_by_mail() {
    let Some(smtp) = possible("aiosmtpd", Smtp::start()) else { return };
    let world = World::new();
    let admin = Web::administrator(&world);
    let recipients = || ok(admin.admin("GET", "/mail", Value::Null))["alert_recipients"].clone();
    assert_eq!(recipients(), json!([]));
    world.operate(&["user", "edit", "admin", "--email", "admin@example.org"]);
    assert_eq!(recipients(), json!(["admin"]));
    world.operate(&["user", "edit", "alice", "--email", "alice@example.org"]);
    let other = Smtp::start().expect("a second mail server");
    for (field, value) in [("ca_pem", other.ca_pem.as_str()), ("host", "localhost")] {
        let mut untrusted = smtp.settings("https://files.example.org/app");
        untrusted[field] = json!(value);
        ok(admin.admin("PUT", "/mail", untrusted));
        let error = refused(admin.admin("POST", "/mail/test", json!({ "to": "test@example.org" })), 400);
        assert!(error.contains("certificate"), "{field}: {error}");
    }
    ok(admin.admin("PUT", "/mail", smtp.settings("https://files.example.org/app")));
    world.operate(&["mail", "show"]);
    world.operate(&["mail", "test", "test@example.org"]);
    assert!(!smtp.take("test@example.org").subject.is_empty());
    let error = refused(admin.admin("POST", "/mail/test", json!({ "to": "unknown@example.org" })), 400);
    assert!(error.contains("550"), "{error}");

    world.operate(&["user", "create", "bob", "--email", "bob@example.org"]);
    world.operate(&["user", "invite", "bob", "--mail"]);
    let invitation = smtp.take("bob@example.org");
    assert!(invitation.text.contains("https://files.example.org/app/invitation#bob."), "{invitation:?}");

    // Other warnings of the test machine, such as a nearly full disk, may be mailed first.
    world.operate(&["job", "pause", "scrub"]);
    while !smtp.take("admin@example.org").text.contains("scrub is paused") {}
    assert_eq!(smtp.waiting(), 0, "each change is mailed once, and only to administrators");

    world.operate(&["mail", "disable"]);
    assert_eq!(ok(admin.admin("GET", "/mail", Value::Null))["settings"], Value::Null);
}

#[test]
fn people_sign_in_by_address_and_the_old_address_hears_of_a_change() {
    let Some(smtp) = possible("aiosmtpd", Smtp::start()) else { return };
    let world = World::new();
    let admin = Web::administrator(&world);
    ok(admin.admin("PUT", "/mail", smtp.settings("https://files.example.org")));
    world.operate(&["user", "edit", "alice", "--email", "a.b@example.org"]);
    for name in ["A.B@example.org", "ALICE"] {
        let alice = Web::sign_in(world.web(), name);
        assert_eq!(ok(alice.program(name).get("/session", &[]))["user"]["name"], "alice");
    }
    let device = world.device_of("a.b@example.org", "laptop");
    world.operate(&["user", "edit", "alice", "--email", "new@example.org"]);
    assert!(smtp.take("a.b@example.org").text.contains("new@example.org"));
    device.run(&["spaces"]);

    world.operate(&["user", "create", "Alice", "--password-stdin"]);
    let ambiguous = json!({ "user": "ALICE", "password": PASSWORD });
    refused(Web::stranger(world.web()).json("POST", "/session", ambiguous), 401);
    assert_eq!(ok(Web::sign_in(world.web(), "Alice").get("/session", &[]))["user"]["name"], "Alice");
}

/// Gives the token `granted` for the client secret `right-secret`. Returns its URL.
fn token_endpoint() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let url = format!("http://{}/token", listener.local_addr().expect("an address"));
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let (mut request, mut piece) = (String::new(), [0; 4096]);
            while !request.ends_with(".default") {
                let count = stream.read(&mut piece).expect("a request");
                assert_ne!(count, 0, "{request}");
                request += &String::from_utf8_lossy(&piece[..count]);
            }
            let (status, body) = match request
                .contains("grant_type=client_credentials&client_id=app&client_secret=right-secret")
            {
                true => (200, r#"{"access_token":"granted"}"#),
                false => (401, r#"{"error_description":"wrong-secret is not valid"}"#),
            };
            write!(stream, "HTTP/1.1 {status} -\r\ncontent-length: {}\r\n\r\n{body}", body.len())
                .expect("it is open");
        }
    });
    url
}

#[test]
fn the_mail_server_gets_an_oauth_token_and_never_the_secret() {
    let Some(smtp) = possible("aiosmtpd", Smtp::start()) else { return };
    let world = World::new();
    let (admin, mut settings) = (Web::administrator(&world), smtp.settings("https://files.example.org"));
    (settings["username"], settings["oauth"]) =
        (json!("files"), json!({ "token_url": token_endpoint(), "client_id": "app" }));
    let mut send_with = |secret: &str| {
        settings["password"] = json!(secret);
        ok(admin.admin("PUT", "/mail", settings.clone()));
        admin.admin("POST", "/mail/test", json!({ "to": "test@example.org" }))
    };
    let error = refused(send_with("wrong-secret"), 400);
    assert!(error.contains("is not valid") && !error.contains("wrong-secret"), "{error}");
    ok(send_with("right-secret"));
    smtp.take("test@example.org");
    (settings["password"], settings["oauth"]) = (Value::Null, Value::Null);
    assert!(refused(admin.admin("PUT", "/mail", settings), 400).contains("again"));
}
