//! Mail that administrators cause or get, through a real SMTP server.

use crate::client::{Web, ok, refused};
use holdfast_e2e::{devices::World, possible, smtp::Smtp};
use serde_json::{Value, json};

#[test]
fn invitations_and_changes_of_health_arrive_by_mail() {
    let Some(smtp) = possible("aiosmtpd", Smtp::start()) else { return };
    let world = World::new();
    let admin = Web::administrator(&world);
    world.operate(&["user", "edit", "admin", "--email", "admin@example.org"]);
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
