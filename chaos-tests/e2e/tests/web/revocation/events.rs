//! The events that end access, and how each is undone. All go through the first gateway.

use super::{
    credentials::{Credential, Credentials},
    person::MANAGER,
    site::{FIRST, LIBRARY, OTHER, text},
};
use crate::client::{Web, ok, url};
use serde_json::{Value, json};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Event {
    Disabled,
    Deleted,
    SignedOutEverywhere,
    RemovedAtProvider,
    PasswordReset,
    TotpRequired,
    RoleLowered,
    RemovedFromTeam,
    /// The space lists the person as a manager, who is not in its group.
    RemovedAsMember,
    SpacesHandedOver,
    SharesRevoked,
    LinksSwitchedOff,
    RevokedOneByOne,
    /// The person is an editor, whose shares and links belong to the team. The folders in use are restricted to others.
    FolderRestricted,
}

impl Event {
    pub fn apply(self, held: &mut Credentials) {
        let (site, person) = (held.site, held.person);
        let (name, space) = (&person.name, &person.space);
        let user = format!("/users/{name}");
        match self {
            Self::Disabled => site.manage("PATCH", &user, json!({ "disabled": true })),
            Self::Deleted => site.manage("DELETE", &user, Value::Null),
            Self::SignedOutEverywhere => site.manage("POST", &format!("{user}/sign-out"), Value::Null),
            Self::RemovedAtProvider => set_active(held, false),
            Self::PasswordReset => {
                site.manage("PATCH", &user, json!({ "password": "another long password" }))
            }
            Self::TotpRequired => {
                let mut settings = site.sign_on.clone();
                settings["require_totp"] = json!(true);
                site.manage("PUT", "/sign-on", settings);
            }
            Self::RoleLowered => site.manage("PATCH", &user, json!({ "role": "read_only" })),
            Self::RemovedFromTeam => {
                site.manage("POST", "/user-groups/team/remove-member", json!({ "user": name }))
            }
            Self::RemovedAsMember => person.set_role(site, None),
            Self::SpacesHandedOver => {
                site.manage("POST", &format!("{user}/hand-over"), json!({ "to": "heir" }))
            }
            Self::SharesRevoked => {
                remove_share(&held.session, space, "colleague");
                remove_share(&site.colleague, LIBRARY, name);
            }
            Self::LinksSwitchedOff => {
                site.manage("PATCH", &format!("/link-policy?bucket={space}"), json!({ "enabled": false }));
            }
            Self::RevokedOneByOne => revoke_one_by_one(held),
            Self::FolderRestricted => {
                let manager = Web::sign_in(&site.gateways[FIRST].web, MANAGER);
                for path in ["files", "inbox"] {
                    ok(manager.json(
                        "PUT",
                        "/restrictions",
                        json!({ "space": space, "path": path, "members": [] }),
                    ));
                }
            }
        }
    }

    /// Returns false if the event cannot be undone.
    pub fn undo(self, held: &Credentials) -> bool {
        let (site, person) = (held.site, held.person);
        let (name, space) = (&person.name, &person.space);
        let user = format!("/users/{name}");
        match self {
            Self::Disabled => site.manage("PATCH", &user, json!({ "disabled": false })),
            // The user cannot return, but the space gets an owner again.
            Self::Deleted => site.manage("POST", &format!("{user}/hand-over"), json!({ "to": "heir" })),
            Self::RemovedAtProvider => {
                set_active(held, true);
                person.sign_in(site).expect("a reactivated user can sign in");
            }
            Self::TotpRequired => site.manage("PUT", "/sign-on", site.sign_on.clone()),
            Self::RoleLowered => site.manage("PATCH", &user, json!({ "role": "administrator" })),
            Self::RemovedFromTeam => {
                site.manage("POST", "/user-groups/team/add-member", json!({ "user": name }))
            }
            Self::RemovedAsMember => person.set_role(site, Some("manager")),
            Self::SpacesHandedOver => {
                site.manage("POST", &format!("/buckets/{space}/hand-over"), json!({ "to": name }));
            }
            Self::LinksSwitchedOff => {
                site.manage("PATCH", &format!("/link-policy?bucket={space}"), json!({ "enabled": true }));
            }
            Self::FolderRestricted => {
                let manager = Web::sign_in(&site.gateways[FIRST].web, MANAGER);
                for path in ["files", "inbox"] {
                    ok(manager.send(
                        "DELETE",
                        &url("/restrictions", &[("space", space), ("path", path)]),
                        b"",
                    ));
                }
            }
            Self::SignedOutEverywhere | Self::PasswordReset | Self::SharesRevoked | Self::RevokedOneByOne => {
                return false;
            }
        }
        true
    }
}

fn set_active(held: &Credentials, active: bool) {
    let patch = json!({ "Operations": [{ "op": "replace", "path": "active", "value": active }] });
    let path = held.person.scim_path.as_deref().expect("a user of the provider");
    ok(held.site.scim.raw("PATCH", path, patch.to_string().as_bytes()));
}

fn remove_share(owner: &Web, space: &str, guest: &str) {
    ok(owner.send("DELETE", &url("/shares", &[("space", space), ("path", ""), ("user", guest)]), b""));
}

/// Revokes each credential by itself. Each must have outlasted the revocations before its own.
///
/// An event stream and the console end with their session, a presigned URL and an STS session with their key, and a pairing
/// code with a revoked device. A download link cannot be revoked by itself.
fn revoke_one_by_one(held: &mut Credentials) {
    let (session, person) = (held.session.clone(), held.person);
    let listed = ok(session.get("/account/credentials", &[]));
    let login = |kind: &str| {
        let found = listed.as_array().expect("a list").iter().find(|login| login["kind"] == kind);
        format!("/api/v1/account/credentials/{}", text(&found.expect("it is listed")["id"]))
    };
    let link = |link: &Value| format!("/api/v1/links/{}?space={}", text(&link["id"]), person.space);
    let share = |space: &str, guest: &str| format!("/api/v1/shares?space={space}&path=&user={guest}");
    let requests = [
        (Credential::GivenShare, "DELETE", share(&person.space, "colleague")),
        (Credential::ReceivedShare, "DELETE", share(LIBRARY, &person.name)),
        (Credential::Link, "DELETE", link(&held.link)),
        (Credential::UploadLink, "DELETE", link(&held.upload_link)),
        (Credential::IamUserKey, "DELETE", format!("/api/v1/account/keys/{}", held.iam_key.access)),
        (Credential::AccessKey, "DELETE", format!("/api/v1/account/keys/{}", held.key.access)),
        (Credential::Device, "DELETE", login("device")),
        (Credential::AppPassword, "DELETE", login("app_password")),
        (Credential::PasswordLink, "POST", format!("/api/admin/v1/users/{}-invitee/invite", person.name)),
        (Credential::Session, "DELETE", "/api/v1/session".to_owned()),
    ];
    for (credential, method, target) in requests {
        assert_eq!(held.works(credential, OTHER), Ok(true), "{credential:?} ended with another credential");
        ok(session.raw(method, &target, b""));
    }
}
