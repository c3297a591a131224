//! Signing in against a real OpenLDAP server, over TLS and StartTLS.

use crate::client::{Web, each, ok, refused};
use holdfast_e2e::{
    devices::{PASSWORD, World},
    eventually, free_address,
    suites::{order, run},
};
use serde_json::{Value, json};
use std::{
    fs,
    net::TcpStream,
    process::{Child, Command},
};

const BASE: &str = "dc=example,dc=org";
const DIRECTORY_PASSWORD: &str = "only in the directory";

struct Slapd {
    process: Child,
    ldaps: String,
    start_tls: String,
    certificate: String,
    _dir: tempfile::TempDir,
}

fn certificate() -> (String, String) {
    self_signed(rcgen::IsCa::NoCa)
}

fn self_signed(is_ca: rcgen::IsCa) -> (String, String) {
    let mut parameters = rcgen::CertificateParams::new(["localhost".to_owned()]).expect("a host name");
    parameters.is_ca = is_ca;
    let key = rcgen::KeyPair::generate().expect("a key");
    let made = parameters.self_signed(&key).expect("a certificate");
    let pem = |tag: &str, der: &[u8]| pem::encode(&pem::Pem::new(tag, der));
    (pem("CERTIFICATE", made.der()), pem("PRIVATE KEY", &key.serialize_der()))
}

impl Slapd {
    /// With the users dana, erin, admin and kim@example.net. dana and erin are in the group `designers`, and erin is in the POSIX group `Sales, North`.
    fn start((certificate, key): (String, String)) -> Self {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let path = dir.path().display();
        let config = format!(
            "include /etc/ldap/schema/core.schema\ninclude /etc/ldap/schema/cosine.schema\n\
             include /etc/ldap/schema/nis.schema\nmoduleload back_mdb\n\
             TLSCertificateFile {path}/cert.pem\nTLSCertificateKeyFile {path}/key.pem\nsecurity tls=1\n\
             allow bind_anon_dn\ndatabase mdb\nsuffix {BASE}\ndirectory {path}\n"
        );
        let mut entries =
            format!("dn: {BASE}\nobjectClass: dcObject\nobjectClass: organization\no: example\n\n");
        for name in ["dana", "erin", "admin"] {
            entries += &format!(
                "dn: uid={name},{BASE}\nobjectClass: person\nobjectClass: uidObject\ncn: {name}\nsn: {name}\n\
                 userPassword: {DIRECTORY_PASSWORD}\n\n"
            );
        }
        entries += &format!(
            "dn: uid=kim@example.net,{BASE}\nobjectClass: person\nobjectClass: uidObject\ncn: Kim\nsn: Kim\n\
             userPassword: {DIRECTORY_PASSWORD}\n\n"
        );
        entries += &format!(
            "dn: cn=designers,{BASE}\nobjectClass: groupOfNames\nmember: uid=dana,{BASE}\nmember: uid=erin,{BASE}\n"
        );
        entries += &format!(
            "\ndn: cn=Sales\\, North,{BASE}\nobjectClass: posixGroup\ncn: Sales, North\ngidNumber: 500\nmemberUid: erin\n"
        );
        for (name, text) in
            [("cert.pem", &certificate), ("key.pem", &key), ("slapd.conf", &config), ("entries", &entries)]
        {
            fs::write(dir.path().join(name), text).expect("it is written");
        }
        let program = |name: &str| {
            let mut command = Command::new(format!("/usr/sbin/{name}"));
            command.current_dir(&dir).args(["-f", "slapd.conf"]);
            command
        };
        let mut add = program("slapadd");
        add.args(["-l", "entries"]);
        run(add);
        let (secure, plain) = (free_address(), free_address());
        let urls = format!("ldaps://{secure} ldap://{plain}");
        let process = program("slapd").args(["-d", "0", "-h", &urls]).spawn().expect("slapd starts");
        eventually("slapd listens", || TcpStream::connect(&plain).is_ok());
        let url =
            |scheme: &str, address: &str| format!("{scheme}://{}", address.replace("127.0.0.1", "localhost"));
        Self { process, ldaps: url("ldaps", &secure), start_tls: url("LDAP", &plain), certificate, _dir: dir }
    }
}

impl Drop for Slapd {
    fn drop(&mut self) {
        drop(self.process.kill().and_then(|()| self.process.wait()));
    }
}

fn settings(url: &str, ca: &str, mappings: Value) -> Value {
    let ldap = json!({
        "url": url, "ca": ca, "base_dn": BASE, "group_base_dn": BASE,
        "bind_dn": format!("uid=admin,{BASE}"), "bind_password": DIRECTORY_PASSWORD,
    });
    json!({ "ldap": ldap, "mappings": mappings })
}

#[test]
fn directory_users_sign_in_and_get_their_groups() {
    let (world, slapd) = (World::new(), Slapd::start(certificate()));
    let (admin, alice, stranger) =
        (Web::administrator(&world), Web::alice(&world), Web::stranger(world.web()));
    let sign_in = |user: &str, password: &str| {
        stranger.json("POST", "/session", json!({ "user": user, "password": password }))
    };
    ok(admin.admin("POST", "/user-groups", json!({ "name": "design" })));
    alice.put("docs", "team/plan.txt", b"plan");
    ok(alice.json(
        "PUT",
        "/shares",
        json!({ "space": "docs", "path": "team", "user": "group:design", "role": "viewer" }),
    ));

    let untrusted =
        ok(admin.admin("POST", "/sign-on/test", settings(&slapd.ldaps, &certificate().0, json!([]))));
    assert!(untrusted["ldap_error"].to_string().contains("certificate"), "{untrusted}");
    let mapped =
        json!([{ "external": format!("CN=Designers, {BASE}"), "group": "design", "role": "read_only" }]);
    let saved = ok(admin.admin("PUT", "/sign-on", settings(&slapd.ldaps, &slapd.certificate, mapped)));
    assert!(!saved.to_string().contains(DIRECTORY_PASSWORD));
    assert_eq!(ok(admin.admin("POST", "/sign-on/test", saved))["ldap_error"], Value::Null);

    // The directory's admin is not the local one.
    for (user, password) in
        [("dana", "wrong"), ("dana", ""), ("da*", DIRECTORY_PASSWORD), ("admin", DIRECTORY_PASSWORD)]
    {
        refused(sign_in(user, password), 401);
    }
    let dana = stranger.with_cookie_of(sign_in("dana", DIRECTORY_PASSWORD));
    assert_eq!(ok(dana.get("/session", &[]))["user"]["role"], "read_only");
    let spaces = || each(&ok(dana.get("/spaces", &[])), "name");
    assert_eq!(spaces().len(), 2, "her own space and the shared folder");

    let others = json!([{ "external": format!("cn=others,{BASE}"), "group": "design", "role": "read_only" }]);
    ok(admin.admin("PUT", "/sign-on", settings(&slapd.start_tls, &slapd.certificate, others)));
    let again = ok(sign_in("DANA", DIRECTORY_PASSWORD));
    assert_eq!((&again["user"]["name"], &again["user"]["role"]), (&json!("dana"), &Value::Null));
    assert_eq!(spaces(), ["dana"]);
    let state = world.data().with_file_name("state.toml");
    fs::write(&state, "[[user]]\nname = \"alice\"\n[[user]]\nname = \"admin\"\n").unwrap();
    order(
        &["--operator", world.data().to_str().unwrap()],
        &["apply", "-f", state.to_str().unwrap(), "--prune", "users"],
    );
    assert_eq!(spaces(), ["dana"], "pruning spares the directory's users");
    ok(admin.admin("PATCH", "/users/dana", json!({ "disabled": true })));
    assert!(refused(sign_in("dana", DIRECTORY_PASSWORD), 403).contains("disabled"));

    drop(slapd);
    assert!(refused(sign_in("erin", DIRECTORY_PASSWORD), 503).contains("directory"));
    ok(sign_in("admin", PASSWORD));
    assert!(!world.server.as_ref().unwrap().log().contains(DIRECTORY_PASSWORD));
}

#[test]
fn a_check_of_the_directory_removes_leavers_and_a_fault_removes_nobody() {
    // As `openssl req -x509` makes it.
    let authority = || self_signed(rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained));
    let (world, slapd) = (World::new(), Slapd::start(authority()));
    let (admin, stranger) = (Web::administrator(&world), Web::stranger(world.web()));
    let sign_in = |user: &str, password: &str| {
        stranger.json("POST", "/session", json!({ "user": user, "password": password }))
    };
    let mappings = json!([
        { "external": format!("cn=designers,{BASE}") },
        { "external": format!("cn=Sales\\, North,{BASE}"), "role": "read_only" },
    ]);
    let mut good = settings(&slapd.ldaps, &slapd.certificate, mappings);
    good["require_mapping"] = json!(true);
    good["ldap"]["check_minutes"] = json!(0);
    let with = |field: &str, value: &str| {
        let mut changed = good.clone();
        changed["ldap"][field] = json!(value);
        changed
    };
    let check = |settings: Value| {
        ok(admin.admin("PUT", "/sign-on", settings));
        admin.admin("POST", "/sign-on/check", json!({}))
    };
    for (settings, cause) in
        [(with("id_attribute", "objectGUID"), "objectGUID"), (with("ca", &authority().0), "certificate")]
    {
        let tested = ok(admin.admin("POST", "/sign-on/test", settings));
        assert!(tested["ldap_error"].to_string().contains(cause), "{tested}");
    }
    ok(admin.admin("PUT", "/sign-on", good.clone()));
    let [dana, erin] =
        ["dana", "erin"].map(|user| stranger.with_cookie_of(sign_in(user, DIRECTORY_PASSWORD)));
    assert_eq!(ok(erin.get("/session", &[]))["user"]["role"], "read_only");
    erin.put("erin", "kept.txt", b"kept");
    let program = erin.program("erin");
    let statuses = || [&dana, &erin, &program].map(|web| web.get("/spaces", &[]).status);

    assert!(
        refused(check(with("base_dn", &format!("cn=designers,{BASE}"))), 503).contains("nobody was removed")
    );
    assert!(refused(check(with("bind_password", "wrong")), 503).contains("nobody was removed"));
    for wrong in [with("user_filter", "(&(uid={user})(uid=admin))"), with("group_base_dn", "")] {
        assert_eq!(ok(check(wrong))["held_back"], json!(["dana", "erin"]));
    }
    assert_eq!(
        ok(check(good.clone())),
        json!({ "checked": 2, "removed": [], "updated": [], "held_back": [] })
    );
    assert_eq!(statuses(), [200; 3]);

    let mut demoted = good.clone();
    demoted["mappings"][1]["external"] = json!(format!("cn=others,{BASE}"));
    assert_eq!(ok(check(demoted))["updated"], json!(["erin"]));
    assert_eq!(ok(erin.get("/session", &[]))["user"]["role"], Value::Null);
    assert_eq!(ok(check(with("user_filter", "(&(uid={user})(!(uid=erin)))")))["removed"], json!(["erin"]));
    assert_eq!(statuses(), [200, 401, 401]);
    let listed = order(&["--operator", world.data().to_str().unwrap()], &["user", "list"]);
    assert!(listed.contains("suspended") && listed.contains("no longer shows the entry"), "{listed}");
    assert!(ok(admin.admin("GET", "/audit", Value::Null)).to_string().contains("sso.remove"));

    ok(admin.admin("PUT", "/sign-on", good.clone()));
    assert_eq!(stranger.with_cookie_of(sign_in("erin", DIRECTORY_PASSWORD)).names("erin", ""), ["kept.txt"]);
    assert_eq!(statuses(), [200, 401, 200], "the app password returns, and the session does not");

    for _ in 0..10 {
        refused(sign_in("dana", "wrong"), 401);
    }
    refused(sign_in("\u{ff44}ana", DIRECTORY_PASSWORD), 429);
}

#[test]
fn a_guest_with_the_name_of_a_directory_user_does_not_lock_that_user_out() {
    let Some(smtp) = holdfast_e2e::possible("aiosmtpd", holdfast_e2e::smtp::Smtp::start()) else { return };
    let (world, slapd) = (World::new(), Slapd::start(certificate()));
    let (admin, alice, stranger) =
        (Web::administrator(&world), Web::alice(&world), Web::stranger(world.web()));
    crate::teams::allow_guests(&admin, &smtp);
    let share = json!({ "space": "docs", "path": "", "user": "kim@example.net", "role": "viewer" });
    let guest = crate::teams::invite(&alice, &smtp, share);
    ok(admin.admin("PUT", "/sign-on", settings(&slapd.ldaps, &slapd.certificate, json!([]))));
    let sign_in = json!({ "user": "kim@example.net", "password": DIRECTORY_PASSWORD });
    let kim = stranger.with_cookie_of(stranger.json("POST", "/session", sign_in));
    let name = |web: &Web| ok(web.get("/session", &[]))["user"]["name"].take();
    assert_ne!(name(&kim), name(&guest));
    refused(kim.get("/files", &[("space", "docs"), ("path", "")]), 404);
}
