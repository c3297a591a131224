//! The first administrator, and the users that administrators manage.

use crate::{Caller, Files, NewSpace, fail};
use holdfast_gateway_bucket::{ErrorKind, Result};
use holdfast_gateway_common::{Peer, clock::unix_ms};
use holdfast_gateway_identity::{
    Identities, User, administrators,
    change::{self, NewUser},
};
use std::sync::Arc;

/// Bytes of a display name.
const DISPLAY_NAME_MAX: usize = 128;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Person {
    pub name: String,
    pub display_name: String,
    pub administrator: bool,
    pub disabled: bool,
}

impl Person {
    fn of(user: &User, identities: &Identities) -> Self {
        Self {
            name: user.name.clone(),
            display_name: user.display_name.clone(),
            administrator: identities.administrators.contains(&user.name),
            disabled: user.disabled,
        }
    }
}

pub struct NewPerson {
    pub name: String,
    pub display_name: Option<String>,
    pub password: String,
}

/// What to change about a user. `None` keeps a value.
pub struct PersonChange {
    pub disabled: Option<bool>,
    pub administrator: Option<bool>,
    pub password: Option<String>,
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
    /// If the token is not valid, or the name or the password is not acceptable.
    pub async fn set_up(&self, token: &str, new: NewPerson, browser: &str, peer: Peer) -> Result<String> {
        let is_needed = self.needs_setup().await?;
        if !self.gateway().identities.directory.now().is_setup_token(token) {
            self.audit_failure("", peer, "web.setup", "the setup token is not valid").await;
            let text = match is_needed {
                true => {
                    "this setup link is not valid: open the whole link that the server printed when it started"
                }
                false => "this setup link has been used: sign in instead",
            };
            return fail(ErrorKind::Denied, text);
        }
        let new = self.new_user(new).await?;
        let caller = Caller { user: new.name.clone(), device: None, peer };
        let create = administrators::create_first(self.gateway().meta(), token, &new);
        let user = self.audited(&caller, "web.setup", &[], create).await?;
        self.create_first_space(&caller).await;
        self.start_session(&user, browser, peer).await
    }

    /// The user with this name, as of now.
    ///
    /// # Errors
    /// If there is none.
    pub async fn person(&self, name: &str) -> Result<Person> {
        self.gateway().refresh_identities().await?;
        let identities = self.gateway().identities.directory.now();
        match identities.users.get(name) {
            Some(known) => Ok(Person::of(&known.user, &identities)),
            None => fail(ErrorKind::NotFound, "there is no user of this name"),
        }
    }

    async fn require_administrator(&self, caller: &Caller) -> Result<Arc<Identities>> {
        let (identities, user) = self.account(caller).await?;
        if !identities.administrators.contains(&user.name) {
            return fail(ErrorKind::Denied, "only an administrator can manage users");
        }
        Ok(identities)
    }

    /// # Errors
    /// Here and below: `Denied` unless the caller is an administrator.
    pub async fn list_people(&self, caller: &Caller) -> Result<Vec<Person>> {
        let identities = self.require_administrator(caller).await?;
        Ok(identities.users.values().map(|known| Person::of(&known.user, &identities)).collect())
    }

    /// Creates a user with a first space.
    ///
    /// # Errors
    /// If the name is taken, or the name or the password is not acceptable.
    pub async fn create_person(
        &self,
        caller: &Caller,
        new: NewPerson,
        administrator: bool,
    ) -> Result<Person> {
        self.require_administrator(caller).await?;
        let new = self.new_user(new).await?;
        let create = change::create_user(self.gateway().meta(), &new);
        self.audited(caller, "user.create", &[("user", &new.name)], create).await?;
        self.create_first_space(&Caller { user: new.name.clone(), device: None, peer: caller.peer }).await;
        let change =
            PersonChange { disabled: None, administrator: administrator.then_some(true), password: None };
        self.change_person(caller, &new.name, change).await
    }

    /// # Errors
    /// If the user does not exist, or the caller would lock themselves out.
    pub async fn change_person(&self, caller: &Caller, name: &str, change: PersonChange) -> Result<Person> {
        self.require_administrator(caller).await?;
        self.person(name).await?;
        let PersonChange { disabled, administrator, password } = change;
        if name == caller.user && (disabled == Some(true) || administrator == Some(false)) {
            let text = "you cannot disable yourself or give up your role: ask another administrator";
            return fail(ErrorKind::Invalid, text);
        }
        if name == caller.user && password.is_some() {
            return fail(ErrorKind::Invalid, "change your own password on the Account page");
        }
        let hash = match password {
            Some(password) => Some(self.hash_password(password).await?),
            None => None,
        };
        let meta = self.gateway().meta();
        if disabled.is_some() || hash.is_some() {
            let flag = disabled.map(|disabled| disabled.to_string());
            let mut details = vec![("user", name)];
            details.extend(flag.as_deref().map(|flag| ("disabled", flag)));
            details.extend(hash.as_ref().map(|_| ("password", "changed")));
            let edit = change::change_user(meta, name, |user| {
                user.disabled = disabled.unwrap_or(user.disabled);
                user.password = hash.clone().or(user.password.take());
                Ok(())
            });
            self.audited(caller, "user.update", &details, edit).await?;
        }
        if let Some(administrator) = administrator {
            let details = [("user", name), ("administrator", &administrator.to_string())];
            self.audited(caller, "user.update", &details, administrators::set(meta, name, administrator))
                .await?;
        }
        self.person(name).await
    }

    async fn new_user(&self, new: NewPerson) -> Result<NewUser> {
        let display_name =
            new.display_name.map(|name| name.trim().to_owned()).filter(|name| !name.is_empty());
        let is_bad = |name: &String| name.len() > DISPLAY_NAME_MAX || name.chars().any(char::is_control);
        if display_name.as_ref().is_some_and(is_bad) {
            return fail(
                ErrorKind::Invalid,
                format!("a display name is one line of at most {DISPLAY_NAME_MAX} bytes"),
            );
        }
        let password = Some(self.hash_password(new.password).await?);
        Ok(NewUser { name: new.name, display_name, email: None, created_ms: unix_ms(), password })
    }

    /// Gives a new user a space with their name. If that fails, the web app asks the user to create one.
    async fn create_first_space(&self, user: &Caller) {
        let stem = user.user.split('@').next().unwrap_or_default().to_ascii_lowercase();
        let stem = stem.replace(|letter: char| !letter.is_ascii_alphanumeric(), "-");
        for name in [stem.clone(), format!("{stem}-files")] {
            match self.create_space(user, NewSpace::named(name)).await {
                Ok(()) => return,
                Err(error) => tracing::debug!(%error, user = user.user, "no first space was created"),
            }
        }
    }
}
