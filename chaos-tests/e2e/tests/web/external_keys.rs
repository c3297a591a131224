//! Encryption keys that Vault wraps: the move, the logins, outages and refusals.

mod services;

use crate::client::Web;
use holdfast_e2e::{
    ACCESS_KEY, SECRET_KEY, Server, client::Response, devices::World, eventually, holdfast,
    resource_settings, suites::order,
};
use serde_json::{Value, json};
use services::{Mock, Vault};
use std::{fs, process::Command};

const ENCRYPTED: [(&str, &str); 1] = [("x-amz-server-side-encryption", "AES256")];

/// Restarts the server with these `vault_` settings.
fn restart(world: &mut World, settings: &[(&str, &str)]) {
    world.server.take().expect("it runs").kill();
    let mut command = Command::new(holdfast());
    command.args(["server", "--env"]).envs(resource_settings()).env("HOLDFAST_DATA", world.data());
    command.envs(["HOLDFAST_S3", "HOLDFAST_METRICS", "HOLDFAST_WEB"].map(|name| (name, "127.0.0.1:0")));
    command.env("HOLDFAST_SYNC", &world.sync).env("HOLDFAST_EC", "2+1");
    command.env("HOLDFAST_ACCESS_KEY", ACCESS_KEY).env("HOLDFAST_SECRET_KEY", SECRET_KEY);
    command.envs(settings.iter().map(|(name, value)| (format!("HOLDFAST_VAULT_{name}"), value)));
    world.server = Some(Server::spawn(command, &world.data()));
}

fn server(world: &World) -> &Server {
    world.server.as_ref().expect("it runs")
}

/// Runs `holdfast kms`, and returns the error output of a failure.
fn kms(world: &World, args: &[&str]) -> Result<(), String> {
    let mut command = Command::new(holdfast());
    let output = command.arg("kms").args(args).arg("--data").arg(world.data()).output().expect("it runs");
    if output.status.success() { Ok(()) } else { Err(String::from_utf8_lossy(&output.stderr).into_owned()) }
}

fn wrapped_by(world: &World, id: &str) -> Value {
    let listed = order(&["--data", &world.data().display().to_string()], &["kms", "key", "list", "--json"]);
    let keys: Vec<Value> = serde_json::from_str(&listed).expect("JSON");
    keys.iter().find(|key| key["id"] == id).expect("the key")["wrapped_by"].clone()
}

/// Tries again until the host's heartbeat has reported its settings.
fn move_to_vault(world: &World) {
    eventually("the keys are moved", || kms(world, &["wrap", "--with", "vault"]).is_ok());
    assert_eq!(wrapped_by(world, "holdfast/s3"), "vault");
}

/// A server without Vault, whose space `docs` has an encrypted and an unencrypted file.
fn with_files() -> World {
    let world = World::new();
    Web::alice(&world).put("docs", "plain", b"plain");
    assert_eq!(write(&world, "/docs/secret"), 200);
    world
}

fn write(world: &World, path: &str) -> u16 {
    world.client().with_headers("PUT", path, &ENCRYPTED, b"secret").status
}

fn read(world: &World) -> Response {
    world.client().request("GET", "/docs/secret", &[], b"")
}

#[track_caller]
fn assert_unavailable(response: &Response, cause: &str) {
    let text = response.text();
    assert!(response.status == 503 && text.contains("key service") && text.contains(cause), "{text}");
}

fn await_warning(world: &World) {
    let warning = "holdfast_health_reasons{code=\"key_service_failing\"} 1";
    eventually("health warns", || server(world).metrics_page().contains(warning));
}

#[test]
fn keys_outlast_an_outage_but_not_a_restart_or_a_refusal() {
    let (mut world, mock) = (with_files(), Mock::start());
    let device = world.device("laptop");
    assert_eq!(wrapped_by(&world, "holdfast/s3"), "local");
    assert!(kms(&world, &["wrap", "--with", "vault"]).expect_err("no settings").contains("vault_address"));

    let jwt = world.dir.path().join("jwt").display().to_string();
    fs::write(&jwt, "first-jwt").expect("it is written");
    mock.state().jwt = "first-jwt".to_owned();
    let address = format!("http://{}", mock.address);
    let settings = [
        ("ADDRESS", address.as_str()),
        ("NAMESPACE", "team"),
        ("MOUNT", "keys"),
        ("KUBERNETES_ROLE", "storage"),
        ("KUBERNETES_TOKEN_FILE", jwt.as_str()),
        ("REFRESH", "1s"),
    ];
    restart(&mut world, &settings);
    move_to_vault(&world);
    assert_eq!(read(&world).body, b"secret");

    // Kubernetes replaces the pod's token, and the next login uses the new one.
    let logins = {
        let mut state = mock.state();
        fs::write(&jwt, "second-jwt").expect("it is written");
        state.jwt = "second-jwt".to_owned();
        state.logins
    };
    eventually("the host logs in again", || mock.state().logins > logins);

    mock.state().is_sealed = true;
    await_warning(&world);
    assert!(server(&world).metrics_page().contains("holdfast_key_service_up 0"));
    assert_eq!(read(&world).body, b"secret");
    assert_eq!(write(&world, "/docs/during-the-outage"), 200);
    assert!(kms(&world, &["key", "create", "ledger"]).expect_err("an outage").contains("sealed"));

    restart(&mut world, &settings);
    let alice = Web::sign_in(world.web(), "alice");
    assert_unavailable(&read(&world), "sealed");
    assert_unavailable(&alice.get("/content", &[("space", "docs"), ("path", "secret")]), "sealed");
    assert_unavailable(&alice.program("alice").raw("GET", "/dav/docs/secret", b""), "sealed");
    assert!(device.refused(&["cat", "docs/secret"]).contains("key service"));
    assert_eq!(write(&world, "/docs/after-the-restart"), 503);
    assert_eq!(world.client().get("/docs/plain"), b"plain");

    mock.state().is_sealed = false;
    eventually("the object is read", || read(&world).body == b"secret");
    mock.state().denies = true;
    eventually("the key is withdrawn", || read(&world).status != 200);
    assert_unavailable(&read(&world), "permission denied");
    mock.state().denies = false;

    // A host without the settings creates no unwrapped version.
    restart(&mut world, &[]);
    assert_unavailable(&read(&world), "vault_address");
    for args in [["key", "create", "ledger"], ["key", "rotate", "holdfast/s3"], ["wrap", "--with", "local"]] {
        assert!(kms(&world, &args).expect_err("no settings").contains("vault_address"), "{args:?}");
    }
    await_warning(&world);

    restart(&mut world, &settings);
    assert_eq!(kms(&world, &["wrap", "--with", "local"]), Ok(()));
    restart(&mut world, &[]);
    assert_eq!(read(&world).body, b"secret");
    let log = server(&world).log();
    assert!(!log.contains("mock-token") && !log.contains("-jwt"), "the log has a secret");
}

#[test]
fn a_real_vault_wraps_the_keys() {
    let Some(vault) = Vault::start() else { return };
    let policy = r#"path "transit/encrypt/holdfast" { capabilities = ["update"] }
                    path "transit/decrypt/holdfast" { capabilities = ["update"] }"#;
    for (path, body) in [
        ("transit/keys/holdfast", json!({})),
        ("sys/policies/acl/holdfast", json!({ "policy": policy })),
        ("sys/auth/approle", json!({ "type": "approle" })),
        ("auth/approle/role/holdfast", json!({ "token_policies": "holdfast", "role_id": "the-role" })),
        ("auth/approle/role/holdfast/custom-secret-id", json!({ "secret_id": "the-secret-id" })),
        ("auth/token/create", json!({ "id": "the-token", "policies": ["holdfast"], "period": "1h" })),
    ] {
        vault.post(path, body);
    }
    let address = format!("http://{}", vault.address);
    let with_token = [("ADDRESS", address.as_str()), ("TOKEN", "the-token"), ("REFRESH", "1s")];
    let with_role = [("ADDRESS", address.as_str()), ("ROLE_ID", "the-role"), ("SECRET_ID", "the-secret-id")];

    let mut world = with_files();
    restart(&mut world, &with_role);
    assert_eq!(kms(&world, &["key", "rotate", "holdfast/s3"]), Ok(()));
    assert_eq!(wrapped_by(&world, "holdfast/s3"), "mixed");
    move_to_vault(&world);

    // After a rotation and a rewrap, Vault's first key version is not needed.
    vault.post("transit/keys/holdfast/rotate", json!({}));
    move_to_vault(&world);
    vault.post("transit/keys/holdfast/config", json!({ "min_decryption_version": 2 }));
    restart(&mut world, &with_token);
    assert_eq!(read(&world).body, b"secret");

    vault.post("auth/token/revoke", json!({ "token": "the-token" }));
    eventually("the key is withdrawn", || read(&world).status != 200);
    assert_unavailable(&read(&world), "permission denied");

    restart(&mut world, &with_role);
    assert_eq!(read(&world).body, b"secret");
    drop(vault);
    assert_eq!(read(&world).body, b"secret");
    restart(&mut world, &with_role);
    assert_unavailable(&read(&world), "unavailable");
    assert_eq!(world.client().get("/docs/plain"), b"plain");
}
