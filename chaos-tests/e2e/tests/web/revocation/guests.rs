//! A guest's credentials against every event that should end them, through two gateways.

use super::{
    Outcome::{self, Ends, Pauses},
    credentials::accepted,
    device::Device,
    site::{FIRST, LIBRARY, MIB, OTHER, Site, text},
    transfers::{expect_status, send_head},
};
use crate::{
    client::{Web, ok, url},
    teams::{allow_guests, invite},
};
use holdfast_e2e::{possible, smtp::Smtp};
use serde_json::{Value, json};
use std::io::Read;

#[derive(Debug, Clone, Copy)]
enum Event {
    EndDate,
    GuestsTurnedOff,
    DomainRemoved,
    ShareRevoked,
    Disabled,
    SignedOutEverywhere,
    Deleted,
    /// It ends the inviter's session, so it comes last.
    InviterDisabled,
}

/// The outcomes for the browser session, and for the app password and the device.
const TABLE: [(Event, Outcome, Outcome); 8] = [
    (Event::EndDate, Pauses, Pauses),
    (Event::GuestsTurnedOff, Pauses, Pauses),
    (Event::DomainRemoved, Pauses, Pauses),
    (Event::ShareRevoked, Pauses, Pauses),
    (Event::Disabled, Ends, Pauses),
    (Event::SignedOutEverywhere, Ends, Ends),
    (Event::Deleted, Ends, Ends),
    (Event::InviterDisabled, Pauses, Pauses),
];

fn share(guest: &str) -> Value {
    json!({ "space": LIBRARY, "path": "", "user": guest, "role": "viewer" })
}

impl Event {
    /// Makes the event happen, or undoes it as far as that is possible.
    fn set(self, site: &Site, guest: &str, happens: bool) {
        let policy = |enabled: bool, domain: &str| json!({ "enabled": enabled, "domains": [domain] });
        let user = format!("/users/{guest}");
        match (self, happens) {
            (Self::EndDate, _) => site.manage(
                "PATCH",
                &format!("/guests/{guest}"),
                json!({ "until_ms": happens.then_some(1000) }),
            ),
            (Self::GuestsTurnedOff | Self::DomainRemoved, false) => {
                site.manage("PUT", "/guest-policy", policy(true, "example.net"))
            }
            (Self::GuestsTurnedOff, true) => {
                site.manage("PUT", "/guest-policy", policy(false, "example.net"))
            }
            (Self::DomainRemoved, true) => site.manage("PUT", "/guest-policy", policy(true, "example.org")),
            (Self::ShareRevoked, true) => {
                ok(site.colleague.send(
                    "DELETE",
                    &url("/shares", &[("space", LIBRARY), ("path", ""), ("user", guest)]),
                    b"",
                ));
            }
            (Self::ShareRevoked, false) => drop(ok(site.colleague.json("PUT", "/shares", share(guest)))),
            (Self::Disabled, _) => site.manage("PATCH", &user, json!({ "disabled": happens })),
            (Self::InviterDisabled, _) => {
                site.manage("PATCH", "/users/colleague", json!({ "disabled": happens }))
            }
            (Self::SignedOutEverywhere, true) => {
                site.manage("POST", &format!("{user}/sign-out"), Value::Null)
            }
            (Self::Deleted, true) => site.manage("DELETE", &user, Value::Null),
            (Self::SignedOutEverywhere | Self::Deleted, false) => {}
        }
    }
}

#[test]
fn every_credential_of_a_guest_follows_its_access() {
    let Some(smtp) = possible("aiosmtpd", Smtp::start()) else { return };
    let site = Site::start();
    allow_guests(&site.manager, &smtp);
    for (number, (event, of_session, of_programs)) in TABLE.into_iter().enumerate() {
        let guest = format!("guest-{number}@example.net");
        let session = invite(&site.colleague, &smtp, share(&guest));
        let (program, code) =
            (session.program(&guest), ok(session.send("POST", "/account/pairing-code", b"")));
        let device = Device::new(&site, &guest, &text(&code["code"]));
        let check = |when: &str, should_work: fn(Outcome) -> bool| {
            for gateway in [OTHER, FIRST] {
                let get = |web: &Web, target: &str| accepted(&site.at(gateway, web).raw("GET", target, b""));
                let finds = |web: &Web| {
                    let found = site.at(gateway, web).get("/search", &[("space", LIBRARY), ("q", "small")]);
                    accepted(&found).map(|is_accepted| is_accepted && found.text().contains("files/small"))
                };
                for (way, works, outcome) in [
                    (
                        "web",
                        get(&session, &format!("/api/v1/content?space={LIBRARY}&path=files/small")),
                        of_session,
                    ),
                    ("search", finds(&session), of_session),
                    ("WebDAV", get(&program, &format!("/dav/{LIBRARY}/files/small")), of_programs),
                    (
                        "app",
                        get(&program, &format!("/remote.php/webdav/{LIBRARY}%20(colleague)/files/small")),
                        of_programs,
                    ),
                    ("sync", device.can_list(&site, gateway, LIBRARY), of_programs),
                ] {
                    assert_eq!(works, Ok(should_work(outcome)), "{event:?}: {way} {when}, gateway {gateway}");
                }
            }
        };
        check("before", |_| true);
        let large = send_head(&site.at(OTHER, &program), "GET", &format!("/dav/{LIBRARY}/files/large"), 0);
        let mut download = expect_status(large, 200, "the guest's download");

        event.set(&site, &guest, true);
        check("after", |_| false);
        let mut received = Vec::new();
        let _cut = download.by_ref().take(32 * MIB as u64).read_to_end(&mut received);
        assert!(received.len() < 30 * MIB, "{event:?}: the download went on");

        event.set(&site, &guest, false);
        check("after the undo", |outcome| outcome == Pauses);
    }
}
