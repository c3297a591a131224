//! The cluster, and the users who take part in every event.

use super::provider::{CLIENT_ID, Provider};
use crate::client::{Web, ok};
use holdfast_e2e::{
    Client,
    devices::PASSWORD,
    eventually,
    hosts::{Host, Operator},
    noise,
};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

/// The gateway through which events happen.
pub const FIRST: usize = 0;

/// The gateway that must notice them.
pub const OTHER: usize = 1;

pub const MIB: usize = 1 << 20;

/// The space of `colleague`. Its folder `files` has `small`, `large` (32 MiB) and `parts` (four files of 8 MiB).
pub const LIBRARY: &str = "library";

/// The addresses of a gateway.
pub struct Gateway {
    pub web: String,
    pub s3: String,
    pub sync: String,
}

pub struct Site {
    pub gateways: [Gateway; 2],
    /// The administrator who causes events. Like `colleague`, it is a user of the provider, whom `require_totp` spares.
    pub manager: Web,
    /// Gives a share to each person, and gets one.
    pub colleague: Web,
    pub scim: Web,
    pub root: Client,
    pub provider: Provider,
    /// The sign-on settings between events.
    pub sign_on: Value,
    /// Runs the sync connections.
    pub runtime: Runtime,
    _hosts: [Host; 3],
    _dir: tempfile::TempDir,
}

pub fn text(value: &Value) -> String {
    value.as_str().expect("a text").to_owned()
}

/// The word that a host has logged after `before`.
fn printed(host: &Host, before: &str) -> String {
    let after = || Some(host.log().rsplit_once(before)?.1.split_whitespace().next()?.to_owned());
    eventually("the gateway is ready", || after().is_some());
    after().expect("it was logged")
}

impl Site {
    pub fn start() -> Self {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let (operator, hosts) = Operator::of_three_hosts(dir.path(), "web = \"127.0.0.1:0\"");
        let gateways = [FIRST, OTHER].map(|at| {
            let web = printed(&hosts[at], " web=http://");
            let sync = text(&ok(Web::stranger(&web).get("/sync", &[]))["address"]);
            Gateway { web, s3: hosts[at].s3.clone(), sync }
        });
        let (stranger, provider) = (Web::stranger(&gateways[FIRST].web), Provider::start());
        let setup =
            json!({ "token": printed(&hosts[FIRST], "/setup#"), "user": "admin", "password": PASSWORD });
        let admin = stranger.with_cookie_of(stranger.json("POST", "/setup", setup));
        ok(admin.admin("POST", "/users", json!({ "name": "heir" })));
        eventually("the cluster has its newest version", || {
            admin.admin("POST", "/users/heir/sign-out", Value::Null).status != 503
        });

        let web_url = format!("http://{}", stranger.address);
        let sign_on =
            json!({ "oidc": { "issuer": provider.issuer, "client_id": CLIENT_ID, "web_url": web_url } });
        ok(admin.admin("PUT", "/sign-on", sign_on.clone()));
        let [manager, colleague] = ["manager", "colleague"]
            .map(|user| provider.sign_in(&stranger.address, user).expect("a session"));
        ok(admin.admin("PATCH", "/users/manager", json!({ "role": "administrator" })));
        let token = text(&ok(manager.admin("POST", "/scim-tokens", json!({ "name": "provider" })))["token"]);

        ok(colleague.json("POST", "/spaces", json!({ "name": LIBRARY })));
        colleague.put(LIBRARY, "files/small", b"text");
        colleague.put(LIBRARY, "files/large", &noise(1, MIB).repeat(32));
        colleague.put(LIBRARY, "files/parts/0", &noise(1, MIB).repeat(8));
        for part in 1..4 {
            let copy =
                json!({ "space": LIBRARY, "from": "files/parts/0", "to": format!("files/parts/{part}") });
            ok(colleague.json("POST", "/files/copy", copy));
        }
        Self {
            gateways,
            manager,
            colleague,
            scim: stranger.with("authorization", &format!("Bearer {token}")),
            root: operator.client(&hosts[FIRST]),
            provider,
            sign_on,
            runtime: Runtime::new().expect("a runtime"),
            _hosts: hosts,
            _dir: dir,
        }
    }

    /// The same client at another gateway.
    pub fn at(&self, gateway: usize, web: &Web) -> Web {
        Web { address: self.gateways[gateway].web.clone(), headers: web.headers.clone() }
    }

    /// A client without credentials at a gateway's web port.
    pub fn visitor(&self, gateway: usize) -> Web {
        Web { address: self.gateways[gateway].web.clone(), headers: Vec::new() }
    }

    /// A client without credentials at a gateway's S3 port.
    pub fn s3_visitor(&self, gateway: usize) -> Web {
        Web { address: self.gateways[gateway].s3.clone(), headers: Vec::new() }
    }

    /// A request of the manager, which must succeed.
    #[track_caller]
    pub fn manage(&self, method: &str, path: &str, body: Value) {
        ok(self.manager.admin(method, path, body));
    }
}
