//! Every credential against every event that should end it, through two gateways, with transfers in progress.
//!
//! [`TABLE`] is the table of docs/reference/credentials.md. Change both together.

mod credentials;
mod device;
mod events;
mod guests;
mod person;
mod provider;
mod s3_key;
mod site;
mod transfers;

use credentials::{Credential, Credentials};
use events::Event;
use person::Person;
use site::{FIRST, OTHER, Site};
use transfers::Transfer;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Stays,
    /// Is refused, also after the event is undone.
    Ends,
    /// Is refused until the event is undone.
    Pauses,
}

const EVENTS: [Event; 14] = [
    Event::Disabled,
    Event::Deleted,
    Event::SignedOutEverywhere,
    Event::RemovedAtProvider,
    Event::PasswordReset,
    Event::TotpRequired,
    Event::RoleLowered,
    Event::RemovedFromTeam,
    Event::RemovedAsMember,
    Event::SpacesHandedOver,
    Event::SharesRevoked,
    Event::LinksSwitchedOff,
    Event::RevokedOneByOne,
    Event::FolderRestricted,
];

/// The outcomes of a credential, one for each of [`EVENTS`].
type Row = (Credential, [Outcome; EVENTS.len()]);

#[rustfmt::skip]
const TABLE: [Row; 16] = {
    use Credential::*;
    use Outcome::*;
    [
        //                disabled deleted signed removed  password TOTP   role    left    removed handed  shares  links  revoked folder
        //                                 out    by SCIM  reset           lowered group   member  over    revoked off    itself  restricted
        (Session,        [Ends,    Ends,   Ends,  Ends,    Ends,    Ends,  Stays,  Pauses, Pauses, Pauses, Stays,  Stays, Ends,   Pauses]),
        (EventStream,    [Ends,    Ends,   Ends,  Ends,    Ends,    Ends,  Stays,  Ends,   Ends,   Ends,   Stays,  Stays, Ends,   Stays]),
        (AppPassword,    [Pauses,  Ends,   Ends,  Ends,    Stays,   Stays, Stays,  Pauses, Pauses, Pauses, Stays,  Stays, Ends,   Pauses]),
        (Device,         [Pauses,  Ends,   Ends,  Ends,    Stays,   Stays, Stays,  Pauses, Pauses, Pauses, Stays,  Stays, Ends,   Pauses]),
        (PairingCode,    [Ends,    Ends,   Ends,  Ends,    Ends,    Stays, Stays,  Stays,  Stays,  Stays,  Stays,  Stays, Ends,   Stays]),
        (AccessKey,      [Pauses,  Ends,   Ends,  Ends,    Stays,   Stays, Stays,  Pauses, Pauses, Pauses, Stays,  Stays, Ends,   Pauses]),
        (IamUserKey,     [Pauses,  Ends,   Ends,  Ends,    Stays,   Stays, Stays,  Stays,  Stays,  Pauses, Stays,  Stays, Ends,   Stays]),
        (StsSession,     [Ends,    Ends,   Ends,  Ends,    Stays,   Stays, Stays,  Pauses, Pauses, Pauses, Stays,  Stays, Ends,   Pauses]),
        (PresignedUrl,   [Pauses,  Ends,   Ends,  Ends,    Stays,   Stays, Stays,  Pauses, Pauses, Pauses, Stays,  Stays, Ends,   Pauses]),
        (GivenShare,     [Pauses,  Ends,   Stays, Pauses,  Stays,   Stays, Stays,  Pauses, Pauses, Stays,  Ends,   Stays, Ends,   Pauses]),
        (ReceivedShare,  [Pauses,  Ends,   Stays, Pauses,  Stays,   Stays, Stays,  Stays,  Stays,  Stays,  Ends,   Stays, Ends,   Stays]),
        (Link,           [Pauses,  Ends,   Stays, Pauses,  Stays,   Stays, Stays,  Pauses, Pauses, Ends,   Stays,  Ends,  Ends,   Pauses]),
        (UploadLink,     [Pauses,  Ends,   Stays, Pauses,  Stays,   Stays, Stays,  Pauses, Pauses, Ends,   Stays,  Ends,  Ends,   Stays]),
        (ConsoleSession, [Ends,    Ends,   Ends,  Ends,    Ends,    Ends,  Pauses, Stays,  Stays,  Stays,  Stays,  Stays, Ends,   Stays]),
        (PasswordLink,   [Ends,    Ends,   Ends,  Ends,    Stays,   Stays, Ends,   Stays,  Stays,  Stays,  Stays,  Stays, Ends,   Stays]),
        (DownloadLink,   [Ends,    Ends,   Ends,  Ends,    Stays,   Stays, Ends,   Stays,  Stays,  Stays,  Stays,  Stays, Stays,  Stays]),
    ]
};

/// Tests one column of [`TABLE`] with a new person, and returns its wrong cells.
fn test_column(site: &Site, column: usize, event: Event) -> Vec<String> {
    let person = Person::new(site, &format!("person-{column}"), event);
    let mut credentials = Credentials::new(site, &person);
    // Only a manager can share a whole space, and no restriction binds one.
    if event == Event::FolderRestricted {
        person.set_role(site, Some("editor"));
    }
    let mut wrong = Vec::new();
    let mut check = |credentials: &mut Credentials, when: &str, should_work: fn(Outcome) -> bool| {
        for gateway in [OTHER, FIRST] {
            for (credential, outcomes) in TABLE {
                // Using a code spends it. The device was paired with an earlier one.
                if credential == Credential::PairingCode && when == "before" {
                    continue;
                }
                let (works, expected) =
                    (credentials.works(credential, gateway), should_work(outcomes[column]));
                if works != Ok(expected) {
                    wrong.push(format!("{credential:?} {when}, gateway {gateway}: works is {works:?}"));
                }
            }
        }
    };
    check(&mut credentials, "before", |_| true);

    let stays = |credential: Credential| {
        TABLE.iter().any(|row| row.0 == credential && row.1[column] == Outcome::Stays)
    };
    // Transfers are slow. One event shows that they can finish, and the others start only those that must be cut.
    let is_control = event == Event::RoleLowered;
    // After this event, uploads go past the limit and end only when access is back. The check before the commit then
    // passes, so only the check by bytes can have cut them.
    let is_cut_by_bytes = event == Event::RemovedFromTeam;
    let mut running =
        transfers::begin(&credentials, |credential| is_control || !stays(credential), is_cut_by_bytes);

    event.apply(&mut credentials);
    check(&mut credentials, "after", |outcome| outcome == Outcome::Stays);

    let mut finished = Vec::new();
    let mut finish =
        |transfer: Transfer| finished.push((transfer.credential, transfer.name, transfer.finish(site)));
    running.iter_mut().for_each(|transfer| transfer.advance(site));
    if !is_cut_by_bytes {
        running.drain(..).for_each(&mut finish);
    }
    if event.undo(&credentials) {
        check(&mut credentials, "after the undo", |outcome| outcome != Outcome::Ends);
    }
    running.into_iter().for_each(&mut finish);

    for (credential, name, went_on) in finished {
        if went_on != stays(credential) {
            wrong.push(format!("{credential:?}: the {name} {}", if went_on { "went on" } else { "was cut" }));
        }
    }
    wrong.into_iter().map(|cell| format!("{event:?}: {cell}")).collect()
}

fn test_columns(columns: std::ops::Range<usize>) {
    let site = Site::start();
    let mut wrong = Vec::new();
    for column in columns {
        let cells = test_column(&site, column, EVENTS[column]);
        // A later column may fail in its setup.
        cells.iter().for_each(|cell| println!("{cell}"));
        wrong.extend(cells);
    }
    assert!(wrong.is_empty(), "{} wrong cells:\n{}", wrong.len(), wrong.join("\n"));
}

/// The first so many [`EVENTS`] change an account, and the others its rights.
const ACCOUNT_EVENTS: usize = 6;

#[test]
fn every_credential_follows_changes_of_its_account() {
    test_columns(0..ACCOUNT_EVENTS);
}

#[test]
fn every_credential_follows_changes_of_rights() {
    test_columns(ACCOUNT_EVENTS..EVENTS.len());
}
