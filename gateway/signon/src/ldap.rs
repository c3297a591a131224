//! Checks a password against LDAP or Active Directory, always over TLS.

use crate::ProviderError;
use async_recursion::async_recursion as boxed;
use holdfast_gateway_common::outbound;
use holdfast_gateway_identity::sign_on::{External, LDAP, Ldap, Profile};
use ldap3::{LdapConnAsync, LdapConnSettings, Scope, SearchEntry, ldap_escape};
use std::{sync::Arc, time::Duration};
use tokio::task::JoinSet;

/// How long a whole sign-in may take.
const TIMEOUT: Duration = Duration::from_secs(10);

const INVALID_CREDENTIALS: u32 = 49;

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

/// # Errors
/// `Rejected` if the name or the password is wrong.
#[boxed]
pub async fn authenticate(settings: &Ldap, name: &str, password: &str) -> Result<Profile, ProviderError> {
    // A bind with an empty password succeeds as an anonymous one.
    if password.is_empty() || name.is_empty() {
        return Err(wrong());
    }
    in_time(async {
        let mut connection = Connection::open(settings).await?;
        let filter = settings.user_filter.replace("{user}", &ldap_escape(name));
        let attributes = [&*settings.id_attribute, "displayName", "cn", "memberOf"];
        let found = connection.search(&settings.base_dn, Scope::Subtree, &filter, &attributes).await?;
        let Ok([entry]) = <[SearchEntry; 1]>::try_from(found) else { return Err(wrong()) };
        let mut groups = values(&entry, "memberOf");
        if !settings.group_base_dn.is_empty() {
            let filter = format!("(|(member={0})(uniqueMember={0}))", ldap_escape(&entry.dn));
            let found = connection.search(&settings.group_base_dn, Scope::Subtree, &filter, &["1.1"]).await?;
            groups.extend(found.into_iter().map(|group| group.dn));
        }
        let bound = connection
            .ldap
            .simple_bind(&entry.dn, password)
            .await
            .map_err(|error| failed("binding as the user", error))?;
        if bound.rc == INVALID_CREDENTIALS {
            return Err(wrong());
        }
        bound.success().map_err(|error| failed("binding as the user", error))?;
        let no_id = || {
            failed(
                &entry.dn,
                format!("the entry has no {} attribute: set the ID attribute", settings.id_attribute),
            )
        };
        Ok(Profile {
            external: External {
                issuer: LDAP.to_owned(),
                subject: id_of(&entry, &settings.id_attribute).ok_or_else(no_id)?,
            },
            name: name.to_owned(),
            display_name: ["displayName", "cn"].iter().find_map(|attribute| values(&entry, attribute).pop()),
            groups,
        })
    })
    .await
}

/// Connects, binds, and tries the base DNs and the filter.
///
/// # Errors
/// With what an administrator must fix.
#[boxed]
pub async fn test(settings: &Ldap) -> Result<(), ProviderError> {
    in_time(async {
        let mut connection = Connection::open(settings).await?;
        let filter = settings.user_filter.replace("{user}", "test");
        for base in [&settings.base_dn, &settings.group_base_dn].into_iter().filter(|base| !base.is_empty()) {
            connection.search(base, Scope::Base, &filter, &["1.1"]).await?;
        }
        Ok(())
    })
    .await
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

/// In hexadecimal, because Active Directory's `objectGUID` is binary.
fn id_of(entry: &SearchEntry, attribute: &str) -> Option<String> {
    let binary = entry.bin_attrs.iter().find(|(name, _)| name.eq_ignore_ascii_case(attribute));
    let bytes = binary
        .and_then(|(_, values)| values.first().cloned())
        .or_else(|| values(entry, attribute).pop().map(String::into_bytes));
    bytes.filter(|bytes| !bytes.is_empty()).map(hex::encode)
}
