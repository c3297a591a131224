//! Invites guests when something is shared with an outside address.

use crate::{Caller, Files, Space, fail, tree::paths::not_found};
use holdfast_boxed::boxed;
use holdfast_gateway_bucket::{ErrorKind, Result};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::{groups, guests, invitations::LIFETIME_MS};
use holdfast_gateway_inbox::{
    Target,
    mail::{self, Letter},
};
use holdfast_meta_raft_server::audit_log::Action;
use std::time::Duration;

const MESSAGE_CHARS_MAX: usize = 1000;

/// Shares with guests by one user at once, and the pause between further ones. Each can mail an address of the user's choice.
const INVITATIONS_AT_ONCE: u32 = 50;
const INVITATION_PAUSE: Duration = Duration::from_secs(5 * 60);

/// What a share with a guest can have besides its role.
#[derive(Debug, Clone, Default)]
pub struct Invitation {
    pub message: Option<String>,
    /// When all of the guest's access ends. Without it, an earlier end date stays.
    pub until_ms: Option<u64>,
}

/// A user, a group or a guest who is about to get a share.
pub(crate) struct Recipient {
    pub subject: String,
    pub guest: Option<GuestMail>,
}

pub(crate) struct GuestMail {
    address: String,
    message: Option<String>,
    token: Option<String>,
    end_ms: Option<u64>,
}

impl GuestMail {
    pub fn token(&self) -> Option<String> {
        self.token.clone()
    }

    /// Whether the guest must get a mail even if the share is not new.
    pub fn has_news(&self) -> bool {
        self.message.is_some() || self.token.is_some()
    }
}

impl Files {
    /// Whether sharing with `text` would mail a guest, as of the last lookup of the identities.
    pub fn can_invite(&self, caller: &Caller, text: &str) -> bool {
        let identities = self.gateway().identities.directory.now();
        let subject = identities.resolve_login(text);
        !identities.is_guest(&caller.user)
            && identities.guest_policy.allows(text)
            && mail::check_address(text).is_ok()
            && (identities.is_guest(&subject) || !identities.is_subject(&subject))
    }
}

impl Space {
    /// The recipient of a share of `path`. An outside address becomes a guest. The caller must be allowed to share.
    #[boxed]
    pub(crate) async fn recipient(
        &self,
        path: &[u8],
        subject: &str,
        invitation: Invitation,
    ) -> Result<Recipient> {
        let identities = self.gateway().identities.directory.now();
        let message = invitation.message.map(|text| text.trim().to_owned()).filter(|text| !text.is_empty());
        if identities.is_subject(subject) && !identities.is_guest(subject) {
            if message.is_some() || invitation.until_ms.is_some() {
                return fail(
                    ErrorKind::Invalid,
                    "only a guest's share can have a message or an end date: leave them out",
                );
            }
            return Ok(Recipient { subject: subject.to_owned(), guest: None });
        }
        let known = identities.user(subject).map(|known| known.user.email.clone().unwrap_or_default());
        let Ok(address) = mail::check_address(known.as_deref().unwrap_or(subject)) else {
            let missing = groups::name_of(subject)
                .map_or_else(|| format!("user {subject}"), |group| format!("group {group}"));
            return fail(ErrorKind::NotFound, format!("there is no {missing}"));
        };
        if !identities.guest_policy.enabled {
            let text = format!(
                "there is no user {subject}, and guests are turned off: ask an administrator, or send a link"
            );
            return fail(ErrorKind::NotFound, text);
        }
        if mail::settings(&identities).is_none() {
            return fail(
                ErrorKind::Invalid,
                "guests are invited by mail: ask an administrator to set up a mail server",
            );
        }
        if message.as_ref().is_some_and(|text| text.chars().count() > MESSAGE_CHARS_MAX) {
            return fail(
                ErrorKind::Invalid,
                format!("the message must have at most {MESSAGE_CHARS_MAX} characters"),
            );
        }
        let path = path.strip_suffix(b"/").unwrap_or(path);
        if !path.is_empty() && self.node_at(path).await?.is_none() {
            return Err(not_found(path));
        }
        let (by, meta) = (self.caller.user.as_str(), self.gateway().meta());
        let counter = format!("invitation/{by}");
        if let Some(wait) =
            self.files.accounts().count_attempt(&counter, INVITATIONS_AT_ONCE, INVITATION_PAUSE).await?
        {
            let text =
                format!("you have sent too many invitations: try again in {} min", wait.as_secs() / 60 + 1);
            return fail(ErrorKind::Invalid, text);
        }
        let action = Action::of_user(by, self.caller.peer.address, "guest.invite").with("address", &address);
        let invite = guests::invite(meta, by, &address, invitation.until_ms, unix_ms());
        let guests::Invited { user, token } = meta.audited(action, invite, ToString::to_string).await??;
        let end_ms = user.guest.and_then(|guest| guest.until_ms);
        Ok(Recipient { subject: user.name, guest: Some(GuestMail { address, message, token, end_ms }) })
    }

    pub(crate) async fn mail_guest(&self, user: &str, guest: GuestMail, target: Target) -> Result<()> {
        let GuestMail { address, message, token, end_ms } = guest;
        let (user, by) = (user.to_owned(), self.caller.user.clone());
        let link = token.map(|token| (token, unix_ms() + LIFETIME_MS));
        // The guest has no preference yet, and probably understands the inviter.
        let language = holdfast_gateway_inbox::preferences(self.gateway().meta(), &by).await?.language;
        let language = language.filter(|_| link.is_some());
        let letter = Letter::GuestInvitation { user, by, target, message, link, end_ms };
        Ok(mail::queue(self.gateway().meta(), &address, language, letter).await?)
    }
}
