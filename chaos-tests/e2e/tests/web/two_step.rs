//! One-time codes, as `oathtool` computes them.

use crate::client::{Web, each, ok, refused};
use holdfast_e2e::{
    client::Response,
    devices::{PASSWORD, World, feed},
    suites::run,
};
use serde_json::{Value, json};
use std::process::Command;

fn code_of(secret: &Value) -> String {
    let mut oathtool = Command::new("oathtool");
    oathtool.args(["--totp", "--base32", secret.as_str().expect("a secret")]);
    run(oathtool).trim().to_owned()
}

fn sign_in(world: &World, code: Option<&str>) -> Response {
    Web::stranger(world.web()).json(
        "POST",
        "/session",
        json!({ "user": "alice", "password": PASSWORD, "code": code }),
    )
}

#[test]
fn with_two_step_verification_a_password_alone_opens_nothing() {
    let world = World::new();
    let alice = Web::alice(&world);
    let (program, device) = (alice.program("alice"), world.device("laptop"));
    let secret = &ok(alice.json("POST", "/account/two-step", json!({ "password": PASSWORD })))["secret"];
    let code = code_of(secret);
    let recovery = ok(alice.json("POST", "/account/two-step/confirm", json!({ "code": code })));

    let asked = sign_in(&world, None);
    assert!(!asked.headers.contains_key("set-cookie"));
    assert_eq!(ok(asked)["code_needed"], true);
    refused(sign_in(&world, Some(&code)), 401);
    let recovery_code = recovery["recovery_codes"][0].as_str();
    assert_eq!(ok(sign_in(&world, recovery_code))["user"]["name"], "alice");
    refused(sign_in(&world, recovery_code), 401);

    assert_eq!(each(&ok(program.get("/spaces", &[])), "name"), ["docs"]);
    assert!(device.run(&["spaces"]).contains("docs"));
    let mut login = device.command(&["login", &world.sync, "--user", "alice", "--password-stdin"]);
    login.env("HF_HOME", world.data().with_file_name("second-device"));
    let output = feed(login, PASSWORD);
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success() && error.contains("two-step"), "{error}");

    world.operate(&["user", "reset-totp", "alice"]);
    assert_eq!(ok(sign_in(&world, None))["user"]["name"], "alice");
}

#[test]
fn a_required_second_step_is_set_up_at_the_next_sign_in() {
    let world = World::new();
    let (admin, alice) = (Web::administrator(&world), Web::alice(&world));
    ok(admin.admin("PUT", "/sign-on", json!({ "require_totp": true })));
    refused(alice.get("/spaces", &[]), 401);
    let secret = &ok(sign_in(&world, None))["two_step_secret"];
    let alice = Web::stranger(world.web()).with_cookie_of(sign_in(&world, Some(&code_of(secret))));
    assert_eq!(ok(alice.get("/account/two-step", &[]))["recovery_codes_left"], 10);
    refused(alice.json("POST", "/account/two-step/disable", json!({ "password": PASSWORD })), 403);
    assert_eq!(ok(sign_in(&world, None))["two_step_secret"], Value::Null);
}
