//! Checks passwords and users against LDAP or Active Directory, always over TLS.

use crate::ProviderError;
use holdfast_boxed::boxed;
use holdfast_gateway_common::{clock::unix_ms, outbound};
use holdfast_gateway_identity::sign_on::{External, LDAP, Ldap, Profile, directory_check::Finding};
use ldap3::{LdapConnAsync, LdapConnSettings, Scope, SearchEntry, SearchOptions, ldap_escape};
use std::{sync::Arc, time::Duration};
use tokio::task::JoinSet;

/// How long one step may take: finding a user, or checking a password.
const TIMEOUT: Duration = Duration::from_secs(10);

const SIZE_LIMIT_EXCEEDED: u32 = 4;
const INVALID_CREDENTIALS: u32 = 49;

/// What is read of a user's entry, besides its ID.
const ATTRIBUTES: [&str; 11] = [
    "displayName",
    "mail",
    "cn",
    "uid",
    "memberOf",
    "objectSid",
    "primaryGroupID",
    "userAccountControl",
    "accountExpires",
    "nsAccountLock",
    "pwdAccountLockedTime",
];

/// The bit of Active Directory's `userAccountControl` that disables an account.
const ACCOUNT_DISABLED: u64 = 2;

/// Milliseconds from 1601, where Active Directory's times begin, to 1970.
const WINDOWS_EPOCH_MS: u64 = 11_644_473_600_000;

/// OpenLDAP's `pwdAccountLockedTime` for a lock by an administrator. Other values follow wrong passwords, which anybody can send.
const LOCKED_PERMANENTLY: &str = "000001010000Z";

struct Connection {
    ldap: ldap3::Ldap,
    /// Closes the connection when it is dropped.
    _driver: JoinSet<()>,
}

fn failed(step: &str, error: impl std::fmt::Display) -> ProviderError {
    ProviderError::Unavailable(format!("{step}: {error}"))
}

fn wrong() -> ProviderError {
    ProviderError::Rejected("wrong user name or password".to_owned())
}

async fn in_time<T>(work: impl Future<Output = Result<T, ProviderError>>) -> Result<T, ProviderError> {
    tokio::time::timeout(TIMEOUT, work)
        .await
        .map_err(|_| failed("the LDAP server", "no answer within 10 seconds"))?
}

/// The entry that a typed name leads to, before its password is checked.
pub struct Candidate {
    connection: Connection,
    entry: SearchEntry,
}

/// The entry with this name, or else that of the user who is `known` by it as an address.
///
/// # Errors
/// `Rejected` unless there is exactly one.
#[boxed]
pub async fn find(settings: &Ldap, name: &str, known: Option<&External>) -> Result<Candidate, ProviderError> {
    if name.is_empty() {
        return Err(wrong());
    }
    in_time(async {
        let mut connection = Connection::open(settings).await?;
        let mut found = connection.users(settings, &user_filter(settings, &ldap_escape(name))).await?;
        if let Some(id) =
            known.filter(|_| found.is_empty()).and_then(|known| hex::decode(&known.subject).ok())
        {
            found = connection.users(settings, &id_filter(settings, &id)).await?;
        }
        let Ok([entry]) = <[SearchEntry; 1]>::try_from(found) else { return Err(wrong()) };
        Ok(Candidate { connection, entry })
    })
    .await
}

impl Candidate {
    /// The same for every spelling of the name.
    pub fn dn(&self) -> &str {
        &self.entry.dn
    }

    /// # Errors
    /// `Rejected` if the password is wrong, or the entry is disabled.
    #[boxed]
    pub async fn authenticate(
        self,
        settings: &Ldap,
        name: &str,
        password: &str,
    ) -> Result<Profile, ProviderError> {
        let Candidate { mut connection, entry } = self;
        // A bind with an empty password succeeds as an anonymous one.
        if password.is_empty() || is_disabled(&entry, unix_ms()) {
            return Err(wrong());
        }
        let groups = in_time(async {
            let groups = connection.groups(settings, &entry).await?;
            let bound = connection
                .ldap
                .simple_bind(&entry.dn, password)
                .await
                .map_err(|error| failed("binding as the user", error))?;
            if bound.rc == INVALID_CREDENTIALS {
                return Err(wrong());
            }
            bound.success().map_err(|error| failed("binding as the user", error))?;
            Ok(groups)
        })
        .await?;
        let id = bytes(&entry, &settings.id_attribute).ok_or_else(|| lacks_id(settings, &entry))?;
        Ok(Profile {
            // In hexadecimal, because Active Directory's `objectGUID` is binary.
            external: External { issuer: LDAP.to_owned(), subject: hex::encode(id) },
            former_subject: None,
            name: name.to_owned(),
            login: None,
            domain: None,
            display_name: ["displayName", "cn"].iter().find_map(|attribute| values(&entry, attribute).pop()),
            address: values(&entry, "mail").into_iter().next(),
            groups: Some(groups),
        })
    }
}

/// Connects, binds, and checks that the settings find a user who has an ID.
///
/// # Errors
/// With what an administrator must fix.
#[boxed]
pub async fn test(settings: &Ldap) -> Result<(), ProviderError> {
    in_time(open_checked(settings)).await.map(drop)
}

/// What the directory says now about each user, given as a name and a subject. Accounts expire by `now_ms`.
///
/// # Errors
/// If any search fails, or the directory shows no users at all.
#[boxed]
pub async fn look_up(
    settings: &Ldap,
    users: Vec<(String, String)>,
    now_ms: u64,
) -> Result<Vec<(String, Finding)>, ProviderError> {
    let mut connection = in_time(open_checked(settings)).await?;
    let mut findings = Vec::new();
    for (name, subject) in users {
        let id = hex::decode(&subject).map_err(|error| failed(&format!("the stored ID of {name}"), error))?;
        let filter = id_filter(settings, &id);
        let finding = match in_time(connection.users(settings, &filter)).await?.pop() {
            None => Finding::Gone,
            Some(entry) if is_disabled(&entry, now_ms) => Finding::Disabled,
            Some(entry) => Finding::Groups(in_time(connection.groups(settings, &entry)).await?),
        };
        findings.push((name, finding));
    }
    Ok(findings)
}

fn id_filter(settings: &Ldap, id: &[u8]) -> String {
    format!("(&({}={}){})", settings.id_attribute, escape_bytes(id), user_filter(settings, "*"))
}

async fn open_checked(settings: &Ldap) -> Result<Connection, ProviderError> {
    let mut connection = Connection::open(settings).await?;
    if !settings.group_base_dn.is_empty() {
        connection.search(&settings.group_base_dn, Scope::Base, "(objectClass=*)", &["1.1"]).await?;
    }
    let everybody = user_filter(settings, "*");
    let with_id = format!("(&({}=*){everybody})", settings.id_attribute);
    let mut found = connection.users(settings, &with_id).await?;
    if found.is_empty() {
        found = connection.users(settings, &everybody).await?;
    }
    match found.first() {
        Some(entry) if bytes(entry, &settings.id_attribute).is_some() => Ok(connection),
        Some(entry) => Err(lacks_id(settings, entry)),
        None => Err(failed(
            &format!("searching {}", settings.base_dn),
            "no user was found: check the base DN, the user filter, and what the bind account may read",
        )),
    }
}

fn lacks_id(settings: &Ldap, entry: &SearchEntry) -> ProviderError {
    failed(&entry.dn, format!("the entry has no {} attribute: set the ID attribute", settings.id_attribute))
}

/// The user filter in parentheses, for an escaped name or for `*`.
fn user_filter(settings: &Ldap, name: &str) -> String {
    let filter = settings.user_filter.replace("{user}", name);
    if filter.starts_with('(') { filter } else { format!("({filter})") }
}

fn escape_bytes(value: &[u8]) -> String {
    value.iter().map(|byte| format!("\\{byte:02x}")).collect::<Vec<_>>().concat()
}

impl Connection {
    async fn open(settings: &Ldap) -> Result<Self, ProviderError> {
        let tls =
            outbound::tls_config(&settings.ca).await.map_err(|error| failed("the CA certificate", error))?;
        // The library skips StartTLS for ldaps://.
        let options = LdapConnSettings::new().set_starttls(true).set_config(Arc::new(tls));
        let connected = LdapConnAsync::with_settings(options, &settings.url).await;
        let (driver, mut ldap) = connected.map_err(|error| {
            failed(&format!("connecting to {}", settings.url), outbound::plain_cause(&error.to_string()))
        })?;
        let mut task = JoinSet::new();
        task.spawn(async move { drop(driver.drive().await) });
        if !settings.bind_dn.is_empty() {
            let bound = ldap
                .simple_bind(&settings.bind_dn, settings.bind_password.as_deref().unwrap_or_default())
                .await;
            bound
                .and_then(ldap3::LdapResult::success)
                .map_err(|error| failed(&format!("binding as {}", settings.bind_dn), error))?;
        }
        Ok(Self { ldap, _driver: task })
    }

    /// At most two users, which is enough to see that a name is ambiguous.
    async fn users(&mut self, settings: &Ldap, filter: &str) -> Result<Vec<SearchEntry>, ProviderError> {
        let mut attributes: Vec<&str> = ATTRIBUTES.to_vec();
        attributes.push(&settings.id_attribute);
        let base = &settings.base_dn;
        let searching = |error: ldap3::LdapError| failed(&format!("searching {base}"), error);
        self.ldap.with_search_options(SearchOptions::new().sizelimit(2));
        let found = self.ldap.search(base, Scope::Subtree, filter, attributes).await;
        let ldap3::SearchResult(entries, result) = found.map_err(searching)?;
        if result.rc != SIZE_LIMIT_EXCEEDED || entries.len() < 2 {
            result.success().map_err(searching)?;
        }
        Ok(entries.into_iter().map(SearchEntry::construct).collect())
    }

    /// The DNs of an entry's groups.
    async fn groups(&mut self, settings: &Ldap, entry: &SearchEntry) -> Result<Vec<String>, ProviderError> {
        let mut groups = values(entry, "memberOf");
        if !settings.group_base_dn.is_empty() {
            let by_uid: Vec<String> =
                values(entry, "uid").iter().map(|uid| format!("(memberUid={})", ldap_escape(uid))).collect();
            let filter =
                format!("(|(member={0})(uniqueMember={0}){1})", ldap_escape(&entry.dn), by_uid.concat());
            let found = self.search(&settings.group_base_dn, Scope::Subtree, &filter, &["1.1"]).await?;
            groups.extend(found.into_iter().map(|group| group.dn));
        }
        // Active Directory lists the primary group, usually Domain Users, in neither `memberOf` nor `member`.
        if let Some((domain, sid)) = primary_group(entry) {
            let filter = format!("(objectSid={})", escape_bytes(&sid));
            let found = self.search(&domain, Scope::Subtree, &filter, &["1.1"]).await?;
            groups.extend(found.into_iter().map(|group| group.dn));
        }
        Ok(groups)
    }

    async fn search(
        &mut self,
        base: &str,
        scope: Scope,
        filter: &str,
        attributes: &[&str],
    ) -> Result<Vec<SearchEntry>, ProviderError> {
        let found =
            self.ldap.search(base, scope, filter, attributes).await.and_then(ldap3::SearchResult::success);
        let (entries, _) = found.map_err(|error| failed(&format!("searching {base}"), error))?;
        Ok(entries.into_iter().map(SearchEntry::construct).collect())
    }
}

fn values(entry: &SearchEntry, attribute: &str) -> Vec<String> {
    entry
        .attrs
        .iter()
        .filter(|(name, _)| name.eq_ignore_ascii_case(attribute))
        .flat_map(|(_, values)| values.clone())
        .collect()
}

/// The value of an attribute that may be binary.
fn bytes(entry: &SearchEntry, attribute: &str) -> Option<Vec<u8>> {
    let binary = entry.bin_attrs.iter().find(|(name, _)| name.eq_ignore_ascii_case(attribute));
    let bytes = binary
        .and_then(|(_, values)| values.first().cloned())
        .or_else(|| values(entry, attribute).pop().map(String::into_bytes));
    bytes.filter(|bytes| !bytes.is_empty())
}

fn number(entry: &SearchEntry, attribute: &str) -> Option<u64> {
    values(entry, attribute).pop()?.parse().ok()
}

/// The domain's DN, and the SID of the entry's primary group: its own SID with `primaryGroupID` as the last part.
fn primary_group(entry: &SearchEntry) -> Option<(String, Vec<u8>)> {
    let id = u32::try_from(number(entry, "primaryGroupID")?).ok()?;
    let mut sid = bytes(entry, "objectSid")?;
    sid.truncate(sid.len().checked_sub(4)?);
    sid.extend(id.to_le_bytes());
    let start = entry.dn.to_ascii_lowercase().find(",dc=")? + 1;
    Some((entry.dn.get(start..)?.to_owned(), sid))
}

fn is_disabled(entry: &SearchEntry, now_ms: u64) -> bool {
    // In units of 100 ns. 0 means never.
    let has_expired = |time: u64| time != 0 && time / 10_000 <= now_ms + WINDOWS_EPOCH_MS;
    number(entry, "userAccountControl").is_some_and(|flags| flags & ACCOUNT_DISABLED != 0)
        || number(entry, "accountExpires").is_some_and(has_expired)
        || values(entry, "nsAccountLock").iter().any(|value| value.eq_ignore_ascii_case("true"))
        || values(entry, "pwdAccountLockedTime").iter().any(|value| value == LOCKED_PERMANENTLY)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(attribute: &str, value: &str) -> SearchEntry {
        SearchEntry {
            dn: "CN=Dana,OU=People,DC=example,DC=org".to_owned(),
            attrs: [(attribute.to_owned(), vec![value.to_owned()])].into(),
            bin_attrs: [("objectSid".to_owned(), vec![vec![1, 5, 200, 0x51, 4, 0, 0]])].into(),
        }
    }

    #[test]
    fn disabled_entries_are_recognized_and_a_temporary_lockout_is_not() {
        for (attribute, value, expected) in [
            ("userAccountControl", "512", false),
            ("userAccountControl", "514", true),
            ("accountExpires", "0", false),
            ("accountExpires", "9223372036854775807", false),
            ("accountExpires", "132000000000000000", true),
            ("nsaccountlock", "TRUE", true),
            ("pwdAccountLockedTime", "000001010000Z", true),
            ("pwdAccountLockedTime", "20240101120000Z", false),
        ] {
            assert_eq!(
                is_disabled(&entry(attribute, value), 1_700_000_000_000),
                expected,
                "{attribute}: {value}"
            );
        }
    }

    #[test]
    fn the_primary_group_is_searched_by_sid_in_the_domain() {
        let (domain, sid) = primary_group(&entry("primaryGroupID", "513")).expect("a group");
        assert_eq!(
            (domain.as_str(), escape_bytes(&sid).as_str()),
            ("DC=example,DC=org", r"\01\05\c8\01\02\00\00")
        );
    }
}
