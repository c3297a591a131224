//! The signed-in user, the first administrator, and links that set a password.

use crate::{Caller, Files, create_first_space, fail};
use holdfast_gateway_bucket::{ErrorKind, Result};
use holdfast_gateway_common::{Peer, clock::unix_ms};
use holdfast_gateway_identity::{
    Identities,
    administrators::{self, AdminRole},
    change::{NewUser, change_user},
    invitations,
    logins::LoginKind,
    mailed_links,
};
use holdfast_gateway_inbox::mail::check_address;
use std::time::Duration;

/// Bytes of a display name.
const DISPLAY_NAME_MAX: usize = 128;

/// After this time without an answer from the metadata, the console shows the outage.
const OUTAGE_AFTER: Duration = Duration::from_secs(3);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Person {
    pub name: String,
    pub display_name: String,
    pub role: Option<AdminRole>,
    /// The user signs in through a provider, and has no password here.
    pub is_external: bool,
    pub guest: Option<holdfast_gateway_identity::guests::Guest>,
}

impl Person {
    fn of(identities: &Identities, name: &str) -> Option<Self> {
        let user = &identities.user(name)?.user;
        Some(Self {
            name: user.name.clone(),
            display_name: user.display_name.clone(),
            role: identities.role_of(name),
            is_external: user.external.is_some(),
            guest: user.guest.clone(),
        })
    }
}

pub struct NewPerson {
    pub name: String,
    pub display_name: Option<String>,
    pub email: Option<String>,
    pub password: String,
}

/// A display name as it is stored. `None` if it is blank.
///
/// # Errors
/// If it is too long or not one line.
pub fn checked_display_name(text: &str) -> Result<Option<String>> {
    let name = crate::composed(text.trim());
    // Line separators, and the characters that reverse the text after the name.
    let is_forbidden =
        |letter: char| letter.is_control() || matches!(u32::from(letter), 0x2028..=0x202e | 0x2066..=0x2069);
    if name.len() > DISPLAY_NAME_MAX || name.chars().any(is_forbidden) {
        let text = format!("a display name must be one line of at most {DISPLAY_NAME_MAX} bytes");
        return fail(ErrorKind::Invalid, text);
    }
    Ok(Some(name).filter(|name| !name.is_empty()))
}

impl Files {
    /// Whether the system still needs its first administrator.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn needs_setup(&self) -> Result<bool> {
        self.gateway().refresh_identities().await?;
        Ok(!self.gateway().identities.directory.now().has_administrator())
    }

    /// A token for [`set_up`](Self::set_up), or `None` if there is an administrator.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn new_setup_token(&self) -> Result<Option<String>> {
        Ok(administrators::new_setup_token(self.gateway().meta()).await?)
    }

    /// Creates the first administrator, and returns the secret of a session for `browser`.
    ///
    /// # Errors
    /// If the token is not valid, or the name, the address or the password is not acceptable.
    pub async fn set_up(&self, token: &str, new: NewPerson, browser: &str, peer: Peer) -> Result<String> {
        let is_needed = self.needs_setup().await?;
        if !self.gateway().identities.directory.now().is_setup_token(token) {
            self.accounts().audit_failure("", peer, "web.setup", "the setup token is not valid").await;
            let text = match is_needed {
                true => {
                    "this setup link is not valid: open the whole link that the server printed when it started"
                }
                false => "this setup link has been used: sign in instead",
            };
            return fail(ErrorKind::Denied, text);
        }
        let new = self.new_user(new).await?;
        let caller = Caller { user: new.name.clone(), device: None, peer, via: crate::Via::Web };
        let create = administrators::create_first(self.gateway().meta(), token, &new);
        let user = self.accounts().audited(&caller, "web.setup", &[], create).await?;
        create_first_space(self.gateway().meta(), &user).await;
        self.accounts().start_session(&user, browser, peer).await
    }

    /// Sets a password with the token of an invitation or a reset link. Returns the user's name.
    ///
    /// # Errors
    /// If the token is not valid, or the password is not acceptable.
    pub async fn accept_invitation(&self, token: &str, password: String, peer: Peer) -> Result<String> {
        self.gateway().refresh_identities().await?;
        let identities = self.gateway().identities.directory.now();
        let (meta, records) = (self.gateway().meta(), &identities.records);
        if let Some(link) = mailed_links::find_reset(meta, records, token, unix_ms()).await? {
            let hash = self.accounts().hash_password(password).await?;
            let caller = Caller { user: link.user.clone(), device: None, peer, via: crate::Via::Web };
            let reset = mailed_links::reset_password(meta, &link, &hash, unix_ms());
            self.accounts().audited(&caller, "web.password_reset", &[], reset).await?;
            return Ok(caller.user);
        }
        let Some(user) = invitations::user_of(records, token, unix_ms()) else {
            self.accounts().audit_failure("", peer, "web.invitation", "the link is not valid").await;
            return fail(
                ErrorKind::Denied,
                "this link has been used or has expired: ask its sender for a new one",
            );
        };
        let (hash, caller) = (
            self.accounts().hash_password(password).await?,
            Caller { user: user.to_owned(), device: None, peer, via: crate::Via::Web },
        );
        let accept = invitations::accept(meta, token, &hash, unix_ms());
        self.accounts().audited(&caller, "web.invitation", &[], accept).await?;
        Ok(caller.user)
    }

    /// The user with this name, as of now.
    ///
    /// # Errors
    /// If there is none.
    pub async fn person(&self, name: &str) -> Result<Person> {
        self.gateway().refresh_identities().await?;
        match Person::of(&self.gateway().identities.directory.now(), name) {
            Some(person) => Ok(person),
            None => fail(ErrorKind::NotFound, "there is no user of this name"),
        }
    }

    /// Changes the caller's display name.
    ///
    /// # Errors
    /// If the name is blank or not acceptable, or the caller signs in through a provider.
    pub async fn change_display_name(&self, caller: &Caller, text: &str) -> Result<()> {
        let (_, user) = self.accounts().account(caller).await?;
        if user.external.is_some() {
            return fail(ErrorKind::Invalid, "you sign in through your organization: change this there");
        }
        // Otherwise, a guest could comment under a colleague's name.
        if user.guest.is_some() {
            return fail(
                ErrorKind::Denied,
                "a guest is shown by address: ask an administrator for another name",
            );
        }
        let Some(name) = checked_display_name(text)? else {
            return fail(ErrorKind::Invalid, "the display name is empty: enter a name");
        };
        let change = change_user(self.gateway().meta(), &caller.user, |user| {
            user.display_name.clone_from(&name);
            Ok(())
        });
        self.accounts()
            .audited(caller, "web.display_name", &[("display_name", name.as_str())], change)
            .await
            .map(drop)
    }

    /// The user of a browser session, as this gateway last knew it.
    pub fn last_known_person(&self, secret: &str, peer: Peer) -> Option<Person> {
        let caller = self.accounts().cached_login(LoginKind::Browser, secret, peer)?;
        Person::of(&self.gateway().identities.directory.now(), &caller.user)
    }

    /// Whether the identities could be brought up to date within seconds.
    pub async fn is_metadata_up(&self) -> bool {
        matches!(tokio::time::timeout(OUTAGE_AFTER, self.gateway().refresh_identities()).await, Ok(Ok(())))
    }

    async fn new_user(&self, new: NewPerson) -> Result<NewUser> {
        let display_name = checked_display_name(&new.display_name.unwrap_or_default())?;
        let email =
            new.email.as_deref().filter(|text| !text.trim().is_empty()).map(check_address).transpose()?;
        let password = Some(self.accounts().hash_password(new.password).await?);
        Ok(NewUser { name: new.name, display_name, email, created_ms: unix_ms(), password })
    }
}
