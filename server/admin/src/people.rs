//! One user in detail: devices and sessions, password links, two-step verification, and handing spaces over.

use crate::{
    Admin, AdminError, Code,
    audit::Origin,
    buckets,
    mail::not_set_up,
    users::{PolicyShown, UserShown},
};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_files::{CredentialKind, credentials_of};
use holdfast_gateway_identity::{
    IdentityError, current, devices,
    discovery::{self, Discovery},
    invitations, logins, totp,
};
use holdfast_gateway_inbox::mail::{self, Letter};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Administrators cannot take away their own access, so the console always keeps one.
pub(super) fn refuse_lockout(origin: &Origin, user: &str) -> Result<(), AdminError> {
    match origin.actor.strip_prefix("user:") == Some(user) {
        true => Err(AdminError::new(
            Code::OwnAccount,
            "you cannot do this to your own account: ask another administrator",
        )),
        false => Ok(()),
    }
}

#[derive(Serialize, ToSchema)]
pub struct CredentialShown {
    pub id: String,
    /// `device`, `browser` or `app_password`.
    pub kind: &'static str,
    pub name: String,
    pub created_ms: u64,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Revocation {
    pub id: String,
}

#[derive(Serialize, ToSchema)]
pub struct InvitationShown {
    /// Append it to the web app's address.
    pub path: String,
    pub expires_ms: u64,
    /// The whole link, if the mail settings name the web app's address.
    pub url: Option<String>,
    pub mail_queued: bool,
    /// Why the mail was not queued. The link works all the same.
    pub mail_error: Option<String>,
}

#[derive(Default, Serialize, Deserialize, ToSchema)]
pub struct InvitationOrder {
    /// Also sends the link to the user's address.
    #[serde(default)]
    pub send_mail: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DiscoverySetting {
    pub mode: Discovery,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct HandOver {
    /// A user, or `group:NAME`.
    pub to: String,
}

impl Admin {
    /// One user.
    pub async fn user(&self, name: String) -> Result<UserShown, AdminError> {
        let meta = self.metadata();
        let user = current(&meta).await?.user(&name).ok_or(IdentityError::Unknown("user"))?.user.clone();
        Ok(UserShown::of(&meta, user).await?)
    }

    /// A user's own policies.
    pub async fn user_policies(&self, name: String) -> Result<Vec<PolicyShown>, AdminError> {
        let meta = self.metadata();
        let user = current(&meta).await?.user(&name).ok_or(IdentityError::Unknown("user"))?.user.clone();
        Ok(user.policies.into_iter().map(|(name, document)| PolicyShown { name, document }).collect())
    }

    /// A user's sync devices, browser sessions and app passwords, newest first.
    pub async fn user_credentials(&self, name: String) -> Result<Vec<CredentialShown>, AdminError> {
        let meta = self.metadata();
        let shown =
            credentials_of(&*current(&meta).await?, &name).into_iter().map(|credential| CredentialShown {
                id: credential.id,
                kind: match credential.kind {
                    CredentialKind::SyncDevice => "device",
                    CredentialKind::Browser => "browser",
                    CredentialKind::AppPassword => "app_password",
                },
                name: credential.name,
                created_ms: credential.created_ms,
            });
        Ok(shown.collect())
    }

    /// Revokes a device, a session or an app password.
    pub async fn revoke_credential(&self, name: String, revocation: Revocation) -> Result<(), AdminError> {
        let meta = self.metadata();
        let id = revocation.id;
        match current(&meta).await?.device(&id).is_some() {
            true => devices::revoke(&meta, &name, &id).await?,
            false => logins::revoke(&meta, &name, &id).await?,
        }
        Ok(())
    }

    /// Makes a link with which the user sets a password, once. It replaces an earlier link.
    pub async fn invite_user(
        &self,
        origin: &Origin,
        name: String,
        order: InvitationOrder,
    ) -> Result<InvitationShown, AdminError> {
        let meta = self.metadata();
        let identities = current(&meta).await?;
        let user = &identities.user(&name).ok_or(IdentityError::Unknown("user"))?.user;
        let web_url = mail::settings(&identities).map(|settings| settings.web_url);
        // Checked first, so that a refusal leaves the earlier link valid.
        let to = match (order.send_mail, &web_url, &user.email) {
            (false, _, _) => None,
            (true, None, _) => return Err(not_set_up()),
            (true, Some(_), None) => {
                return Err(AdminError::invalid(format!(
                    "{name} has no email address: add one in the console, or with \"holdfast user edit\""
                )));
            }
            (true, Some(_), Some(address)) => Some(mail::check_address(address)?),
        };
        let until_ms = self.within_lifetime_of(&origin.actor, unix_ms() + invitations::LIFETIME_MS).await?;
        let token = invitations::create(&meta, &name, &origin.actor, until_ms).await?;
        let path = format!("/invitation#{token}");
        let url = web_url.map(|base| format!("{base}{path}"));
        let mut shown =
            InvitationShown { path, expires_ms: until_ms, url, mail_queued: false, mail_error: None };
        if let Some(to) = to {
            let by = origin.actor.strip_prefix("user:").unwrap_or_default().to_owned();
            let letter = match user.password.is_some() {
                true => Letter::PasswordReset { user: name, token, until_ms },
                false => Letter::Invitation { user: name, by, token, until_ms },
            };
            shown.mail_error =
                mail::queue(&meta, &to, None, letter).await.err().map(|error| error.to_string());
            shown.mail_queued = shown.mail_error.is_none();
        }
        Ok(shown)
    }

    /// Whom users can find when they share.
    pub async fn discovery(&self) -> Result<DiscoverySetting, AdminError> {
        let identities = current(&self.metadata()).await?;
        Ok(DiscoverySetting { mode: Discovery::of_cluster(&identities.records) })
    }

    /// Sets whom users can find when they share.
    pub async fn set_discovery(&self, setting: DiscoverySetting) -> Result<DiscoverySetting, AdminError> {
        discovery::set(&self.metadata(), setting.mode).await?;
        Ok(setting)
    }

    /// Turns a user's two-step verification off, as after the loss of a phone.
    pub async fn reset_totp(&self, origin: Origin, name: String) -> Result<(), AdminError> {
        let meta = self.metadata();
        refuse_lockout(&origin, &name)?;
        totp::remove(&meta, &name).await?;
        Ok(())
    }

    /// Gives all buckets of a user, who may be deleted already, to a new owner. Returns their names.
    pub async fn hand_over(&self, name: String, order: HandOver) -> Result<Vec<String>, AdminError> {
        let meta = self.metadata();
        let identities = current(&meta).await?;
        // The root account's buckets, among them the metadata archive, are stored with an empty owner.
        if name.is_empty() || !(identities.is_subject(&name) || identities.records.was_deleted(&name)) {
            let message = format!("no user is or was named {name:?}: see `holdfast user list`");
            return Err(AdminError::new(Code::NotFound, message));
        }
        let to = buckets::new_owner(&meta, &order.to).await?;
        let mut names = Vec::new();
        for (bucket, _) in meta.buckets(Some(&name)).await? {
            buckets::change_owner(&meta, bucket.id, &to).await?;
            names.push(bucket.name);
        }
        Ok(names)
    }
}
