//! Provisioning through SCIM, with the requests that Entra ID and Okta send.

use crate::client::{Web, ok, refused, url};
use holdfast_e2e::{devices::World, token_issuer::Provider};
use serde_json::{Value, json};

#[test]
fn a_provider_provisions_and_removes_its_own_users_only() {
    let (world, provider) = (World::new(), Provider::start());
    let admin = Web::administrator(&world);
    let oidc = json!({ "issuer": format!("http://{}", provider.address), "client_id": "holdfast", "web_url": format!("http://{}", world.web()) });
    let mappings = json!([{ "external": "Staff", "role": "read_only" }]);
    ok(admin.admin(
        "PUT",
        "/sign-on",
        json!({ "oidc": oidc, "mappings": mappings, "require_mapping": true }),
    ));
    let created = ok(admin.admin("POST", "/scim-tokens", json!({ "name": "entra" })));
    let token = created["token"].as_str().expect("a token");
    let client = Web::stranger(world.web()).with("authorization", &format!("Bearer {token}"));
    let send = |method: &str, path: &str, body: Value| {
        client.raw(method, &format!("/scim/v2{path}"), body.to_string().as_bytes())
    };
    let get = |path: &str| client.raw("GET", &format!("/scim/v2{path}"), b"");
    let patch = |path: &str, operation: Value| ok(send("PATCH", path, json!({ "Operations": [operation] })));
    let id_of = |resource: Value| resource["id"].as_str().expect("an ID").to_owned();
    assert_eq!(admin.raw("GET", "/scim/v2/Users", b"").status, 401, "a session is no SCIM token");
    assert_eq!(ok(get("/ServiceProviderConfig"))["patch"]["supported"], true);
    assert_eq!(ok(get("/Users"))["totalResults"], 0, "local users are not listed");

    // The provider's `admin` is not the local one.
    let namesake = id_of(ok(send("POST", "/Users", json!({ "userName": "admin" }))));
    ok(send("DELETE", &format!("/Users/{namesake}"), Value::Null));
    assert_eq!(get(&format!("/Users/{namesake}")).status, 404);
    assert_eq!(ok(admin.get("/session", &[]))["user"]["role"], "administrator");

    let ann = json!({ "userName": "Ann", "externalId": "00u1", "password": "never stored", "active": true });
    let id = id_of(ok(send("POST", "/Users", ann.clone())));
    assert_eq!(send("POST", "/Users", ann).status, 409);
    let found = ok(get(&url("/Users", &[("filter", "userName eq \"ann\"")])));
    assert_eq!(found["Resources"][0]["id"], json!(id));
    assert!(!found.to_string().contains("never stored"));
    assert_eq!(get(&url("/Users", &[("filter", "userName co \"a\"")])).status, 400);

    let user = format!("/Users/{id}");
    let group = format!("/Groups/{}", id_of(ok(send("POST", "/Groups", json!({ "displayName": "Staff" })))));
    let keys = || ok(admin.admin("GET", "/keys?user=ann", Value::Null)).as_array().expect("keys").len();
    let has_role = || ok(admin.admin("GET", "/users/ann", Value::Null)).to_string().contains("\"read_only\"");
    let state = || ok(admin.admin("GET", "/users/ann", Value::Null))["provider_status"]["state"].clone();
    for (path, operation) in [
        (&group, json!({ "op": "Remove", "path": "members", "value": [{ "value": id }] })),
        (&group, json!({ "op": "remove", "path": format!("members[value eq \"{id}\"]") })),
        (&user, json!({ "op": "Replace", "path": "active", "value": "False" })),
        (&user, json!({ "op": "replace", "value": { "active": false } })),
    ] {
        patch(&user, json!({ "op": "replace", "path": "active", "value": true }));
        patch(&group, json!({ "op": "Add", "path": "members", "value": [{ "value": id }] }));
        if keys() == 0 {
            ok(admin.admin("POST", "/keys", json!({ "user": "ann" })));
        }
        assert_eq!((keys(), has_role(), state()), (1, true, Value::Null), "before {operation}");
        patch(path, operation.clone());
        let (kept, expected) = if path == &group { (1, "suspended") } else { (0, "removed") };
        assert_eq!((keys(), has_role(), state()), (kept, false, json!(expected)), "after {operation}");
    }
    world.operate(&["user", "readmit", "ann"]);
    assert_eq!((state(), has_role(), get(&user).status), (Value::Null, false, 404));

    let log = ok(admin.admin("GET", "/audit", Value::Null)).to_string();
    assert!(
        log.contains("scim:entra") && log.contains("ann (Deprovisioned)") && !log.contains(token),
        "{log}"
    );
    ok(admin.admin("DELETE", "/scim-tokens/entra", Value::Null));
    assert_eq!(get("/Users").status, 401);

    let data = world.data().display().to_string();
    let command = |args: &[&str]| {
        holdfast_e2e::suites::order(&["--data", &data], &[&["sign-on", "scim-token"][..], args].concat())
    };
    let created: Value = serde_json::from_str(&command(&["create", "okta", "--json"])).expect("JSON");
    let bearer = format!("Bearer {}", created[0]["token"].as_str().expect("a token"));
    let status =
        || Web::stranger(world.web()).with("authorization", &bearer).raw("GET", "/scim/v2/Users", b"").status;
    assert_eq!(status(), 200);
    let listed = command(&["list"]);
    assert!(listed.contains("okta") && listed.contains("Z ") && !listed.contains("_MS"), "{listed}");
    command(&["revoke", "okta"]);
    assert_eq!(status(), 401);
    refused(admin.admin("DELETE", "/scim-tokens/entra", Value::Null), 404);
}
