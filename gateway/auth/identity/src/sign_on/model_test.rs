//! Random SCIM events, changes of the mappings, directory checks and sign-ins, compared with a model of who may do what.
//!
//! The model knows people, and never their names. Names are renamed and reused, and events are repeated and come in any order.

use super::{
    LDAP, Profile, SignOn,
    access::Pending,
    directory_check::{self, Finding},
    scim::{self, ScimGroup, UserFields},
    tests::{ISSUER, commit, configured, enter, give_key, person},
};
use crate::{Identities, Record, administrators::AdminRole};
use holdfast_gateway_common::clock::unix_ms;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

const PEOPLE: usize = 5;
/// These people are in the directory, and the others at the OpenID Connect provider.
const IN_DIRECTORY: usize = 4;
const LOGINS: [&str; 3] = ["kim", "lee", "max"];
const NAMES: [&str; 4] = ["ops", "pay", "staff", "other"];

#[derive(Default, Clone)]
struct Person {
    user: Option<String>,
    claimed: BTreeSet<&'static str>,
    is_removed: bool,
    has_key: bool,
}

struct Account {
    id: String,
    person: usize,
    login: &'static str,
    is_active: bool,
}

struct World {
    random: StdRng,
    log: Vec<String>,
    identities: Identities,
    mapped: BTreeSet<&'static str>,
    people: Vec<Person>,
    accounts: Vec<Account>,
    /// The name and the members' account IDs, by group ID.
    groups: BTreeMap<String, (&'static str, BTreeSet<String>)>,
}

/// Each mapped name gives the group of that name. `ops` also gives the role.
fn settings(mapped: &BTreeSet<&str>) -> Value {
    let mapping = |name: &&str| json!({"external": name, "group": name, "role": (*name == "ops").then_some("administrator")});
    json!({
        "oidc": {"issuer": ISSUER, "client_id": "c", "web_url": "https://files.example.org"},
        "mappings": mapped.iter().map(mapping).collect::<Vec<_>>(),
    })
}

fn fields(person: usize, login: &str, active: bool) -> UserFields {
    let (user_name, external_id) = (login.to_owned(), Some(format!("id-{person}")));
    UserFields { user_name, external_id, active, ..UserFields::default() }
}

impl World {
    fn new(seed: u64) -> Self {
        let mapped = BTreeSet::from_iter(NAMES[..3].iter().copied());
        let mut identities = configured(&settings(&mapped));
        identities.apply(NAMES.map(|name| (format!("group/{name}"), Some("{}".to_owned()))).into());
        let (random, people) = (StdRng::seed_from_u64(seed), vec![Person::default(); PEOPLE]);
        Self {
            random,
            log: Vec::new(),
            identities,
            mapped,
            people,
            accounts: Vec::new(),
            groups: BTreeMap::new(),
        }
    }

    fn pick<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.random.random_range(0..all.len())]
    }

    fn account_of(&self, person: usize) -> Option<&Account> {
        self.accounts.iter().find(|account| account.person == person)
    }

    fn some_names(&mut self) -> BTreeSet<&'static str> {
        NAMES.into_iter().filter(|_| self.random.random_bool(0.3)).collect()
    }

    fn remove(&mut self, person: usize) {
        let person = &mut self.people[person];
        (person.is_removed, person.has_key) = (true, false);
        person.claimed.clear();
    }

    fn settle(&mut self) {
        let Some(pending) = self.identities.records.load::<Pending>("").expect("intact") else { return };
        for user in self.identities.users_after(None).collect::<Vec<_>>() {
            commit(&mut self.identities, |records, before| {
                pending.apply(records, before, &user.name, unix_ms())
            })
            .expect("applied");
        }
        self.identities.apply(vec![(Pending::key(""), None)]);
    }

    fn sign_in(&mut self, number: usize) {
        // A provider gives a login to one person at a time. SCIM may know it already, or still have it for a leaver.
        let is_free =
            |login: &&str| !self.accounts.iter().any(|account| account.login == *login && account.is_active);
        let own = self.account_of(number).map(|account| account.login);
        let free: Vec<_> = LOGINS.into_iter().filter(is_free).chain(["new"]).collect();
        let login = own.unwrap_or_else(|| self.pick(&free));
        let holder =
            self.accounts.iter().find(|account| account.login == login).map(|account| account.person);
        // Without any sign-in, nothing shows that a provisioned account is another person's.
        if holder.is_some_and(|holder| holder != number && self.people[holder].user.is_none()) {
            return;
        }
        let (claimed, issuer) = (self.some_names(), if number >= IN_DIRECTORY { LDAP } else { ISSUER });
        let mut profile = person(issuer, &format!("id-{number}"), login);
        profile =
            Profile { groups: Some(claimed.iter().map(|name| (*name).to_owned()).collect()), ..profile };
        profile.login.take_if(|_| issuer == LDAP);
        let is_barred =
            self.account_of(number).map_or(self.people[number].is_removed, |account| !account.is_active);
        self.log.push(format!("{number} signs in as {login} with {claimed:?}"));
        let is_first_without_account = self.people[number].user.is_none() && own.is_none();
        let user = match enter(&mut self.identities, &profile, unix_ms()) {
            Ok(user) => user,
            // The name may be that of a deleted account, whose person never signed in.
            Err(barred) => return assert!(is_barred || is_first_without_account, "{barred:?}"),
        };
        assert!(!is_barred || issuer == LDAP, "a removed person signed in");
        let mut others = self.people.iter().enumerate().filter(|(other, _)| *other != number);
        assert!(others.all(|(_, other)| other.user.as_ref() != Some(&user)), "two people share {user}");
        assert!(
            self.people[number].user.as_ref().is_none_or(|known| *known == user),
            "a person has two users"
        );
        give_key(&mut self.identities, &user);
        let claimed = claimed.intersection(&self.mapped).copied().collect();
        self.people[number] = Person { user: Some(user), claimed, is_removed: false, has_key: true };
    }

    fn check_directory(&mut self) {
        let Some(user) = self.people[IN_DIRECTORY].user.clone() else { return };
        let (names, is_disabled) = (self.some_names(), self.random.random_bool(0.2));
        let groups = Finding::Groups(names.iter().map(|name| (*name).to_owned()).collect());
        let finding = if is_disabled { Finding::Disabled } else { groups };
        commit(&mut self.identities, |records, before| {
            directory_check::follow(records, before, &user, &finding, unix_ms())
        })
        .expect("applied");
        self.people[IN_DIRECTORY].claimed = names.intersection(&self.mapped).copied().collect();
        self.people[IN_DIRECTORY].is_removed = false;
        if is_disabled {
            self.remove(IN_DIRECTORY);
        }
    }

    /// Creates or changes the account of a person, or gives a leaver's account to that person.
    fn provision(&mut self, person: usize) {
        let (login, is_active) = (self.pick(&LOGINS), self.random.random_bool(0.7));
        let own = self.accounts.iter().position(|account| account.person == person);
        let holder = self.accounts.iter().position(|account| account.login == login);
        let leaver = holder.filter(|at| own.is_none() && is_active && !self.accounts[*at].is_active);
        // A deactivation by name would also remove whoever signed in with that name, which errs on the safe side.
        if (holder.is_some() && holder != own && leaver.is_none())
            || (!is_active && self.people[person].user.is_none() && self.is_used(login))
        {
            return;
        }
        let (fields, at) = (fields(person, login, is_active), own.or(leaver));
        self.log.push(format!(
            "{person} is provisioned as {login}, active: {is_active}, reusing: {}",
            leaver.is_some()
        ));
        let id = at.map(|at| self.accounts.remove(at).id);
        let stored = commit(&mut self.identities, |records, before| match &id {
            Some(id) => scim::replace(records, before, id, fields, unix_ms()),
            None => scim::insert(records, before, &fields, unix_ms()),
        });
        self.accounts.push(Account { id: stored.expect("stored").id, person, login, is_active });
        self.people[person].is_removed = false;
        if !is_active {
            self.remove(person);
        }
        // Until its person signs in, an account may be linked to a namesake.
        if is_active && self.people[person].user.is_none() && self.is_used(login) {
            self.compare();
            self.sign_in(person);
        }
    }

    /// Whether somebody has signed in with this login.
    fn is_used(&self, login: &str) -> bool {
        self.people.iter().filter_map(|person| person.user.as_ref()).any(|user| {
            user == login
                || self
                    .identities
                    .user(user)
                    .is_some_and(|known| known.status.login.as_deref() == Some(login))
        })
    }

    fn delete_account(&mut self, person: usize) {
        let Some(at) = self.accounts.iter().position(|account| account.person == person) else { return };
        self.log.push(format!("{person} is deleted"));
        let Account { id, .. } = self.accounts.remove(at);
        commit(&mut self.identities, |records, before| scim::delete(records, before, &id, unix_ms()))
            .expect("deleted");
        self.groups.values_mut().for_each(|(_, members)| members.retain(|member| *member != id));
        self.remove(person);
    }

    /// Creates or renames a group, or without a `name` deletes it.
    fn name_group(&mut self, id: &str, name: Option<&'static str>) {
        let old = self.groups.get(id).cloned();
        if self.groups.values().any(|(taken, _)| Some(*taken) == name) || (old.is_none() && name.is_none()) {
            return;
        }
        self.log.push(format!("{id} is named {name:?}"));
        let (old_name, members) = old.unzip();
        if let Some(name) = name {
            let group = ScimGroup {
                id: id.to_owned(),
                display_name: name.to_owned(),
                external_id: None,
                created_ms: 0,
                modified_ms: 0,
            };
            commit(&mut self.identities, |records, _| scim::store_group(records, &group, old_name.is_none()))
                .expect("stored");
            self.groups.insert(id.to_owned(), (name, members.unwrap_or_default()));
        } else {
            members.into_iter().flatten().for_each(|member| self.set_member(id, &member, false));
            commit(&mut self.identities, |records, _| scim::erase_group(records, id)).expect("deleted");
            self.groups.remove(id);
        }
        for person in &mut self.people[..IN_DIRECTORY] {
            person.claimed.retain(|claim| Some(*claim) != old_name);
        }
        self.settle();
    }

    fn set_member(&mut self, group: &str, account: &str, is_member: bool) {
        let Some((name, members)) = self.groups.get_mut(group) else { return };
        self.log.push(format!("{account} is in {group}: {is_member}"));
        let ids = [account.to_owned()];
        commit(&mut self.identities, |records, before| {
            scim::store_members(records, before, group, &ids, is_member, unix_ms())
        })
        .expect("stored");
        if is_member {
            members.insert(account.to_owned());
        } else {
            members.remove(account);
            let person = self.accounts.iter().find(|known| known.id == account).expect("an account").person;
            self.people[person].claimed.remove(name);
        }
    }

    fn toggle_mapping(&mut self, name: &'static str) {
        self.log.push(format!("the mapping of {name} is toggled"));
        if !self.mapped.remove(name) {
            self.mapped.insert(name);
        }
        let new: SignOn = serde_json::from_value(settings(&self.mapped)).expect("settings");
        commit(&mut self.identities, |records, before| super::store(records, before, new)).expect("stored");
        self.settle();
    }

    fn step(&mut self) {
        let (person, group) = (self.random.random_range(0..IN_DIRECTORY), self.pick(&["g1", "g2"]));
        let (name, choice) = (self.pick(&NAMES), self.random.random_range(0..20));
        match choice {
            0..5 => self.sign_in(person),
            5 => self.sign_in(IN_DIRECTORY),
            6 => self.check_directory(),
            7..11 => self.provision(person),
            11 => self.delete_account(person),
            12..15 => self.name_group(group, (choice > 12).then_some(name)),
            15..19 => {
                if let Some(id) = self.account_of(person).map(|account| account.id.clone()) {
                    self.set_member(group, &id, choice > 15);
                }
            }
            _ => self.toggle_mapping(name),
        }
    }

    /// Every credential of a user acts as the user's principal, and has the user's role.
    fn compare(&self) {
        for (number, person) in self.people.iter().enumerate() {
            let Some(user) = &person.user else { continue };
            let id = self.account_of(number).map(|account| &account.id);
            let pushed =
                self.groups.values().filter(|(_, members)| id.is_some_and(|id| members.contains(id)));
            let names = pushed.map(|(name, _)| name).chain(&person.claimed);
            let names = names.filter(|name| self.mapped.contains(*name) && !person.is_removed);
            let groups: BTreeSet<String> = names.map(|name| format!("group:{name}")).collect();
            let role = groups.contains("group:ops").then_some(AdminRole::Administrator);
            let identities = &self.identities;
            assert_eq!(
                (
                    identities.principal(user).map(|user| user.groups.clone()),
                    identities.role_of(user),
                    !identities.keys_of(user).is_empty()
                ),
                ((!person.is_removed).then_some(groups), role, person.has_key),
                "person {number}, user {user}"
            );
        }
    }
}

#[test]
fn every_credential_has_exactly_the_access_of_its_person() {
    for seed in 0..300 {
        let mut world = World::new(seed);
        for step in 0..80 {
            let run = std::panic::AssertUnwindSafe(|| {
                world.step();
                world.compare();
            });
            assert!(std::panic::catch_unwind(run).is_ok(), "seed {seed}, step {step}: {:#?}", world.log);
        }
    }
}
