//! Sign-ins, removals and lapses, applied to identities in memory.

use super::{
    Barred, External, LDAP, Profile, RECORD,
    directory_check::{self, Finding, implausible},
    provision::sign_in,
    scim::{self, ScimGroup, ScimUser, UserFields},
    status::{self, ProviderState, SUSPENSION_MS},
};
use crate::{Identities, Records};
use serde_json::{Value, json};

pub(super) const ISSUER: &str = "https://id.example.org";
const DAY_MS: u64 = 24 * 60 * 60 * 1000;

pub(super) fn put(identities: &mut Identities, name: &str, record: &Value) {
    identities.apply(vec![(name.to_owned(), Some(record.to_string()))]);
}

pub(super) fn configured(settings: &Value) -> Identities {
    let mut identities = Identities::default();
    put(&mut identities, RECORD, settings);
    identities
}

fn staff_only() -> Identities {
    configured(
        &json!({"oidc": {"issuer": ISSUER}, "mappings": [{"external": "staff"}], "require_mapping": true}),
    )
}

pub(super) fn commit<T>(identities: &mut Identities, edit: impl FnOnce(&mut Records, &Identities) -> T) -> T {
    let mut records = identities.records.clone();
    let result = edit(&mut records, identities);
    let touched = records.take_touched().into_iter();
    identities.apply(touched.map(|name| (name.clone(), records.get(&name))).collect());
    result
}

pub(super) fn person(issuer: &str, subject: &str, name: &str) -> Profile {
    Profile {
        external: External { issuer: issuer.to_owned(), subject: subject.to_owned() },
        former_subject: None,
        name: name.to_owned(),
        login: Some(name.to_owned()),
        domain: None,
        display_name: None,
        address: None,
        groups: Some(vec!["staff".to_owned()]),
    }
}

pub(super) fn enter(identities: &mut Identities, profile: &Profile, now_ms: u64) -> Result<String, Barred> {
    let result = commit(identities, |records, before| sign_in(records, before, profile, now_ms, true));
    result.expect("no failure").map(|(user, _)| user.name)
}

pub(super) fn give_key(identities: &mut Identities, user: &str) {
    put(identities, &format!("key/{user}"), &json!({"user": user, "secret": "s", "created_ms": 0}));
}

#[test]
fn an_unmapped_sign_in_suspends_and_a_group_overage_changes_nothing() {
    let (mut identities, ann) = (staff_only(), || person(ISSUER, "1", "ann"));
    enter(&mut identities, &ann(), 1).expect("admitted");
    give_key(&mut identities, "ann");
    assert_eq!(enter(&mut identities, &Profile { groups: None, ..ann() }, 2), Err(Barred::GroupsUnknown));
    assert_eq!((identities.keys_of("ann").len(), status::suspension(&identities, "ann", 2)), (1, None));
    assert_eq!(
        enter(&mut identities, &Profile { groups: Some(Vec::new()), ..ann() }, 3),
        Err(Barred::Unmapped)
    );
    assert!(status::suspension(&identities, "ann", 3).is_some());
    enter(&mut identities, &ann(), 4).expect("admitted again");
    assert_eq!((identities.keys_of("ann").len(), status::suspension(&identities, "ann", 4)), (1, None));
}

#[test]
fn credentials_lapse_from_the_upgrade_on_and_a_sign_in_restores_them() {
    let (mut identities, ann) = (staff_only(), person(ISSUER, "1", "ann"));
    commit(&mut identities, |records, before| sign_in(records, before, &ann, 0, false))
        .expect("no failure")
        .expect("admitted");
    give_key(&mut identities, "ann");
    assert_eq!(status::lapses_at(&identities, "ann"), None);
    put(&mut identities, status::LAPSE_START, &json!(500 * DAY_MS));
    let has_lapsed = |day: u64| status::suspension(&identities, "ann", day * DAY_MS).is_some();
    assert_eq!([529, 530].map(has_lapsed), [false, true]);
    assert_eq!(state(&identities, 530 * DAY_MS), (Some(ProviderState::Lapsed), 1));
    assert!(identities.principal("ann").is_none(), "those days are long past");
    enter(&mut identities, &ann, holdfast_gateway_common::clock::unix_ms()).expect("admitted");
    assert!(identities.principal("ann").is_some());
    assert_eq!(identities.keys_of("ann").len(), 1);
}

#[test]
fn a_stable_subject_claim_keeps_users_when_the_client_id_changes() {
    let mut identities = staff_only();
    enter(&mut identities, &person(ISSUER, "sub-1", "ann"), 1).expect("admitted");
    for sub in ["sub-1", "sub-2"] {
        let profile = Profile { former_subject: Some(sub.to_owned()), ..person(ISSUER, "oid", "ann") };
        assert_eq!(enter(&mut identities, &profile, 2).as_deref(), Ok("ann"));
    }
}

#[test]
fn google_accounts_need_an_allowed_domain() {
    let google = "https://accounts.google.com";
    for (allowed, domain, expected) in [
        (json!([]), None, Some(Barred::NoDomainSet)),
        (json!(["example.org"]), None, Some(Barred::WrongDomain)),
        (json!(["example.org"]), Some("example.com"), Some(Barred::WrongDomain)),
        (json!(["example.org"]), Some("Example.org"), None),
        (json!(["*"]), None, None),
    ] {
        let mut identities = configured(&json!({"oidc": {"issuer": google, "allowed_domains": allowed}}));
        let profile = Profile { domain: domain.map(str::to_owned), ..person(google, "1", "ann") };
        assert_eq!(enter(&mut identities, &profile, 1).err(), expected, "{allowed} {domain:?}");
    }
}

#[test]
fn scim_users_are_matched_with_sign_ins_and_never_with_another_person() {
    let mut identities = staff_only();
    put(
        &mut identities,
        "user/root",
        &json!({"name": "root", "account": "1", "display_name": "", "created_ms": 0}),
    );
    enter(&mut identities, &person(ISSUER, "early", "early"), 1).expect("admitted");
    enter(&mut identities, &person(ISSUER, "leaver", "reused"), 1).expect("admitted");
    for (user_name, external_id, subject, login, expected) in [
        ("Ann@example.org", None, "a", "ann@example.org", "ann@example.org"),
        ("bob", Some("b"), "b", "robert", "bob"),
        ("root", None, "r", "root", "root-2"),
        ("early", None, "early", "early", "early"),
        ("reused", None, "newcomer", "reused", "reused-2"),
    ] {
        let external_id = external_id.map(str::to_owned);
        let fields = UserFields {
            user_name: user_name.to_owned(),
            external_id,
            active: true,
            ..UserFields::default()
        };
        let created = commit(&mut identities, |records, before| scim::insert(records, before, &fields, 2))
            .expect("a user");
        assert_eq!(enter(&mut identities, &person(ISSUER, subject, login), 3).as_deref(), Ok(expected));
        assert_eq!(
            scim::manager_of(&identities.records, expected).expect("intact").map(|user| user.id),
            Some(created.id)
        );
    }
    assert_eq!(enter(&mut identities, &person(ISSUER, "impostor", "bob"), 4).as_deref(), Ok("bob-2"));
    assert!(
        ["root", "bob-2", "reused"]
            .iter()
            .all(|name| matches!(scim::manager_of(&identities.records, name), Ok(None)))
    );
}

#[test]
fn a_directory_that_loses_most_users_or_groups_is_not_believed() {
    let (mut identities, names) = (staff_only(), ["a", "b", "c"]);
    for name in names {
        enter(&mut identities, &person(LDAP, name, name), 1).expect("admitted");
    }
    let (staff, none) = (|| Finding::Groups(vec!["staff".to_owned()]), || Finding::Groups(Vec::new()));
    for (found, held_back) in [
        ([Finding::Gone, staff(), staff()], 0),
        ([Finding::Gone, Finding::Gone, Finding::Gone], 3),
        ([none(), staff(), staff()], 0),
        ([none(), none(), none()], 3),
        ([Finding::Gone, none(), staff()], 2),
        ([Finding::Disabled, Finding::Disabled, Finding::Disabled], 0),
    ] {
        let findings: Vec<(String, Finding)> = names.map(str::to_owned).into_iter().zip(found).collect();
        assert_eq!(implausible(&identities, &findings).len(), held_back);
    }
}

/// Ann's state, and the number of her keys.
fn state(identities: &Identities, now_ms: u64) -> (Option<ProviderState>, usize) {
    let status = status::provider_status(identities, "ann", now_ms);
    (status.map(|status| status.state), identities.keys_of("ann").len())
}

fn provision_ann(identities: &mut Identities, active: bool) -> ScimUser {
    let (user_name, external_id) = ("ann".to_owned(), Some("1".to_owned()));
    let fields = UserFields { user_name, external_id, active, ..UserFields::default() };
    commit(identities, |records, before| scim::insert(records, before, &fields, 2)).expect("a user")
}

fn set_member(identities: &mut Identities, user: &ScimUser, name: &str, is_member: bool) {
    let group = ScimGroup {
        id: name.to_owned(),
        display_name: name.to_owned(),
        external_id: None,
        created_ms: 0,
        modified_ms: 0,
    };
    put(identities, &format!("scim/group/{name}"), &json!(group));
    commit(identities, |records, before| {
        scim::store_members(records, before, name, std::slice::from_ref(&user.id), is_member, 3)
    })
    .expect("no failure");
}

#[test]
fn an_unknown_domain_suspends_and_credentials_return_only_within_a_week() {
    for (back_ms, keys) in [(SUSPENSION_MS, 1), (SUSPENSION_MS + 2, 0)] {
        let mut identities =
            configured(&json!({"oidc": {"issuer": ISSUER, "allowed_domains": ["example.org"]}}));
        let unverified = person(ISSUER, "1", "ann");
        let verified = Profile { domain: Some("example.org".to_owned()), ..person(ISSUER, "1", "ann") };
        enter(&mut identities, &verified, 1).expect("admitted");
        give_key(&mut identities, "ann");
        // The second refusal does not extend the week.
        for now_ms in [2, DAY_MS] {
            assert_eq!(enter(&mut identities, &unverified, now_ms), Err(Barred::WrongDomain));
            assert_eq!(state(&identities, now_ms), (Some(ProviderState::Suspended), 1));
        }
        // The leader's job decides by the trusted time. The gateway's clock is a year ahead.
        commit(&mut identities, |records, before| status::end_suspension(records, before, "ann", back_ms))
            .expect("no failure");
        enter(&mut identities, &verified, back_ms + 365 * DAY_MS).expect("admitted again");
        assert_eq!(state(&identities, back_ms), (None, keys));
    }
}

#[test]
fn the_directory_check_deletes_credentials_only_for_a_disabled_entry_or_after_a_week() {
    let mut identities = staff_only();
    enter(&mut identities, &person(LDAP, "1", "ann"), 1).expect("admitted");
    give_key(&mut identities, "ann");
    let check = |identities: &mut Identities, finding: &Finding| {
        assert_eq!(directory_check::users(identities).len(), 1, "a suspended user is still checked");
        commit(identities, |records, before| directory_check::follow(records, before, "ann", finding, 2))
            .expect("no failure");
    };
    for (finding, expected) in [
        (Finding::Groups(Vec::new()), Some(ProviderState::Suspended)),
        (Finding::Groups(vec!["staff".to_owned()]), None),
        (Finding::Gone, Some(ProviderState::Suspended)),
    ] {
        check(&mut identities, &finding);
        assert_eq!(state(&identities, 2), (expected, 1));
        assert_eq!(identities.principal("ann").is_some(), expected.is_none());
    }
    let mut disabled = identities.clone();
    check(&mut disabled, &Finding::Disabled);
    assert_eq!(state(&disabled, 2), (Some(ProviderState::Removed), 0));

    let due_ms = 2 + SUSPENSION_MS;
    assert!(status::long_suspended(&identities, due_ms - 1).is_empty());
    assert_eq!(status::long_suspended(&identities, due_ms), ["ann"]);
    commit(&mut identities, |records, before| status::end_suspension(records, before, "ann", due_ms))
        .expect("no failure");
    assert_eq!(state(&identities, due_ms), (Some(ProviderState::Removed), 0));
}

#[test]
fn leaving_the_last_scim_group_suspends_until_another_is_joined() {
    let mut identities = staff_only();
    enter(&mut identities, &person(ISSUER, "1", "ann"), 1).expect("admitted");
    give_key(&mut identities, "ann");
    let ann = provision_ann(&mut identities, true);
    for (is_member, expected) in [(false, Some(ProviderState::Suspended)), (true, None)] {
        set_member(&mut identities, &ann, "staff", is_member);
        assert_eq!(state(&identities, 3), (expected, 1));
    }
}

#[test]
fn a_deactivated_user_stays_barred_without_a_scim_token_until_readmitted() {
    let (mut identities, ann) = (staff_only(), person(ISSUER, "1", "ann"));
    enter(&mut identities, &ann, 1).expect("admitted");
    give_key(&mut identities, "ann");
    provision_ann(&mut identities, false);
    assert_eq!(enter(&mut identities, &ann, 3), Err(Barred::Deprovisioned));
    for expected in [true, false] {
        let result =
            commit(&mut identities, |records, before| scim::forget_deactivation(records, before, "ann", 4));
        assert_eq!(result.is_ok(), expected);
    }
    assert_eq!(enter(&mut identities, &ann, 5).as_deref(), Ok("ann"));
    assert_eq!(state(&identities, 5), (None, 0));
}

#[test]
fn guessed_groups_do_not_keep_what_a_scim_removal_takes_away() {
    let mappings = json!([
        {"external": "staff", "role": "administrator"},
        {"external": "it", "role": "administrator"},
        {"external": "helpdesk", "role": "read_only"},
        {"external": "everybody"},
    ]);
    let mut identities =
        configured(&json!({"oidc": {"issuer": ISSUER}, "mappings": mappings, "require_mapping": true}));
    commit(&mut identities, |records, before| {
        sign_in(records, before, &person(ISSUER, "1", "ann"), 1, false)
    })
    .expect("no failure")
    .expect("admitted");
    let ann = provision_ann(&mut identities, true);
    set_member(&mut identities, &ann, "staff", true);
    assert!(identities.role_of("ann").is_some());
    set_member(&mut identities, &ann, "staff", false);
    assert_eq!((identities.role_of("ann"), state(&identities, 3).0), (None, Some(ProviderState::Suspended)));
}

#[test]
fn only_a_sign_in_during_the_directory_check_outdates_it_whatever_the_clocks_say() {
    let mut checked = staff_only();
    enter(&mut checked, &person(LDAP, "1", "ann"), 99_000 * DAY_MS).expect("admitted");
    let mut now = checked.clone();
    assert!(directory_check::is_current(&checked, &now, "ann"));
    enter(&mut now, &person(LDAP, "1", "ann"), 1).expect("admitted");
    assert!(!directory_check::is_current(&checked, &now, "ann"));
}

fn account(user_name: &str, external_id: &str, active: bool) -> UserFields {
    let (user_name, external_id) = (user_name.to_owned(), Some(external_id.to_owned()));
    UserFields { user_name, external_id, active, ..UserFields::default() }
}

#[test]
fn without_a_subject_in_scim_a_reused_name_revives_nobody() {
    let mut identities = staff_only();
    let created = commit(&mut identities, |records, before| {
        scim::insert(records, before, &account("ann", "nick", true), 1)
    });
    let id = created.expect("a user").id;
    commit(&mut identities, |records, before| {
        scim::insert(records, before, &account("ann@b", "nick", true), 1)
    })
    .expect("a namesake");
    assert_eq!(enter(&mut identities, &person(ISSUER, "first", "ann"), 2).as_deref(), Ok("ann"));
    assert_eq!(enter(&mut identities, &person(ISSUER, "second", "ann"), 2), Err(Barred::NameTaken));
    let set_active = |identities: &mut Identities, active| {
        commit(identities, |records, before| {
            scim::replace(records, before, &id, account("ann", "nick", active), 3)
        })
        .expect("stored");
    };
    set_active(&mut identities, false);
    set_active(&mut identities, true);
    let mut rehired = identities.clone();
    assert_eq!(enter(&mut rehired, &person(ISSUER, "first", "ann"), 4).as_deref(), Ok("ann"));
    assert_eq!(enter(&mut identities, &person(ISSUER, "second", "ann"), 4).as_deref(), Ok("ann-2"));
    assert_eq!(state(&identities, 4).0, Some(ProviderState::Removed));
    set_active(&mut identities, false);
    assert_eq!(status::removal(&identities, "ann-2"), Some(status::Removal::Deprovisioned));
}

#[test]
fn an_address_comes_from_the_provider_and_leaves_only_a_removed_user() {
    let mut identities = staff_only();
    let with_address = |subject, name| Profile {
        address: Some("a@example.org".to_owned()),
        ..person(ISSUER, subject, name)
    };
    let holder = |identities: &Identities| identities.resolve_sign_in("A@example.org");
    enter(&mut identities, &with_address("1", "ann"), 1).expect("admitted");
    enter(&mut identities, &with_address("2", "bob"), 1).expect("admitted");
    assert_eq!(holder(&identities), "ann");
    let refusal = identities.resolve_recipient("A@example.org").expect_err("it is not known who is meant");
    assert!(refusal.to_string().contains("or bob for"), "{refusal}");
    assert_eq!(identities.resolve_recipient("ann").expect("a login"), "ann");
    provision_ann(&mut identities, false);
    let emails = json!([{"value": "home@example.com"}, {"Value": "a@example.org", "type": "work"}]);
    let fields = UserFields {
        attributes: [("emails".to_owned(), emails)].into_iter().collect(),
        ..account("bob", "2", true)
    };
    commit(&mut identities, |records, before| scim::insert(records, before, &fields, 2)).expect("a user");
    assert_eq!(holder(&identities), "bob");
    assert_eq!(identities.resolve_recipient("a@example.org").expect("one user has it"), "bob");
}

#[test]
fn a_guest_loses_an_address_that_the_provider_gives_to_a_colleague() {
    let (mut identities, address) = (staff_only(), "ann@example.org");
    put(&mut identities, "guest-policy", &json!({"enabled": true}));
    let guest = json!({"name": address, "account": "1", "display_name": "", "created_ms": 0, "email": address,
        "guest": {"invited_by": "eve", "until_ms": null}});
    put(&mut identities, &format!("user/{address}"), &guest);
    assert!(identities.principal(address).is_some());
    let ann = Profile { address: Some(address.to_owned()), ..person(ISSUER, "1", "ann") };
    enter(&mut identities, &ann, 1).expect("admitted");
    assert!(identities.principal(address).is_none());
    assert_eq!(identities.resolve_password_holder(address), "ann");
    assert!(identities.resolve_recipient(address).is_err());
}

#[test]
fn a_damaged_record_denies() {
    for record in ["signon/user/ann", RECORD, status::LAPSE_START] {
        let (mut identities, now_ms) = (staff_only(), holdfast_gateway_common::clock::unix_ms());
        enter(&mut identities, &person(ISSUER, "1", "ann"), now_ms - 40 * DAY_MS).expect("admitted");
        put(&mut identities, status::LAPSE_START, &json!(now_ms));
        assert!(identities.principal("ann").is_some());
        put(&mut identities, record, &json!("damaged"));
        assert!(identities.principal("ann").is_none(), "{record}");
    }
    let (mut identities, ann) = (staff_only(), person(ISSUER, "1", "ann"));
    enter(&mut identities, &ann, 1).expect("admitted");
    let id = provision_ann(&mut identities, true).id;
    for record in ["signon/user/ann".to_owned(), format!("scim/user/{id}")] {
        let mut identities = identities.clone();
        put(&mut identities, &record, &json!("damaged"));
        assert!(
            commit(&mut identities, |records, before| sign_in(records, before, &ann, 3, true)).is_err(),
            "{record}"
        );
    }
}
