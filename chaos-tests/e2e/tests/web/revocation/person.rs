//! The user to whom an event happens: an administrator with a space, and with a share from a colleague.

use super::{
    events::Event,
    site::{FIRST, LIBRARY, Site, text},
};
use crate::client::{Web, ok};
use holdfast_e2e::devices::PASSWORD;
use serde_json::json;

/// Restricts folders in the space of [`Event::FolderRestricted`].
pub const MANAGER: &str = "director";

pub struct Person {
    pub name: String,
    /// The space on which credentials are tried. It is the person's own, except for the events of teams.
    pub space: String,
    /// The SCIM resource of a user of the provider.
    pub scim_path: Option<String>,
}

impl Person {
    pub fn new(site: &Site, name: &str, event: Event) -> Self {
        let mut person = Self { name: name.to_owned(), space: name.to_owned(), scim_path: None };
        if event == Event::RemovedAtProvider {
            let user = json!({ "userName": name, "externalId": name, "active": true }).to_string();
            let id = text(&ok(site.scim.raw("POST", "/scim/v2/Users", user.as_bytes()))["id"]);
            person.scim_path = Some(format!("/scim/v2/Users/{id}"));
        } else {
            site.manage("POST", "/users", json!({ "name": name, "password": PASSWORD, "space": true }));
        }
        if event == Event::RemovedFromTeam {
            person.space = "team-files".to_owned();
            site.manage("POST", "/user-groups", json!({ "name": "team" }));
            site.manage("POST", "/user-groups/team/add-member", json!({ "user": name }));
            site.manage("POST", "/buckets", json!({ "name": person.space, "owner": "group:team" }));
        }
        if event == Event::RemovedAsMember {
            person.space = "project-files".to_owned();
            site.manage("POST", "/user-groups", json!({ "name": "project" }));
            site.manage("POST", "/buckets", json!({ "name": person.space, "owner": "group:project" }));
            person.set_role(site, Some("manager"));
        }
        if event == Event::FolderRestricted {
            person.space = "company-files".to_owned();
            site.manage("POST", "/users", json!({ "name": MANAGER, "password": PASSWORD }));
            site.manage("POST", "/user-groups", json!({ "name": "board" }));
            site.manage("POST", "/user-groups/board/add-member", json!({ "user": MANAGER }));
            site.manage("POST", "/buckets", json!({ "name": person.space, "owner": "group:board" }));
            person.set_role(site, Some("manager"));
            let rule = json!({ "space": person.space, "sharing": "team" });
            ok(Web::sign_in(&site.gateways[FIRST].web, MANAGER).json("PUT", "/sharing-rule", rule));
        }
        site.manage("PATCH", &format!("/users/{name}"), json!({ "role": "administrator" }));
        let share = json!({ "space": LIBRARY, "path": "", "user": name, "role": "viewer" });
        ok(site.colleague.json("PUT", "/shares", share));
        person
    }

    pub fn set_role(&self, site: &Site, role: Option<&str>) {
        site.manage(
            "POST",
            &format!("/buckets/{}/set-member", self.space),
            json!({ "user": self.name, "role": role }),
        );
    }

    /// A new browser session, unless the sign-in is refused.
    pub fn sign_in(&self, site: &Site) -> Option<Web> {
        let stranger = Web::stranger(&site.gateways[FIRST].web);
        if self.scim_path.is_some() {
            return site.provider.sign_in(&stranger.address, &self.name);
        }
        let response = stranger.json("POST", "/session", json!({ "user": self.name, "password": PASSWORD }));
        response.headers.contains_key("set-cookie").then(|| stranger.with_cookie_of(response))
    }
}
