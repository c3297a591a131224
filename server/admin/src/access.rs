//! Who can get in: the IAM entities of all accounts, a user's complete access, and signing a user out everywhere.

use crate::{
    Admin, AdminError,
    people::CredentialShown,
    teams::TeamRoleShown,
    users::{KeyFilter, KeyShown, Search, UserShown},
};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::{
    Identities, IdentityError, User, current, download_keys,
    iam_admin::{self, IamEntry, IamKind},
    invitations, revocation,
};
use serde::Serialize;
use utoipa::ToSchema;

#[derive(Debug, Clone, Copy, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum PendingKind {
    /// An invitation, or a link that resets a password.
    PasswordLink,
    PairingCode,
}

/// A link or a code that has not been used yet.
#[derive(Serialize, ToSchema)]
pub struct PendingCredential {
    pub kind: PendingKind,
    /// Whose account it opens.
    pub user: String,
    /// Named as in the audit log, such as `user:NAME` or `token:NAME`.
    pub issuer: Option<String>,
    pub expires_ms: u64,
}

/// Everything that gives a user access, and the credentials that the user gave to others.
#[derive(Serialize, ToSchema)]
pub struct UserAccess {
    /// With the password, the role and the groups.
    pub user: UserShown,
    /// Roles in team spaces, except where the user's only role is that of a group which owns and manages the space.
    pub team_roles: Vec<TeamRoleShown>,
    /// Sync devices, browser sessions and app passwords.
    pub credentials: Vec<CredentialShown>,
    /// The user's access keys, and those of the account's IAM users.
    pub keys: Vec<KeyShown>,
    pub iam_users: Vec<IamEntry>,
    pub iam_roles: Vec<IamEntry>,
    /// Links and codes that open this account.
    pub pending: Vec<PendingCredential>,
    /// Links and codes that the user created for others. They end with the user's role.
    pub issued: Vec<PendingCredential>,
    /// Access keys that the user created for others. They belong to their users, and do not end with the issuer.
    pub issued_keys: Vec<KeyShown>,
    /// When the last download link that the user created in the console expires.
    pub download_links_expire_ms: Option<u64>,
}

fn pending_credentials(identities: &Identities, now_ms: u64) -> impl Iterator<Item = PendingCredential> {
    let links = invitations::pending(&identities.records, now_ms).map(|(user, link)| PendingCredential {
        kind: PendingKind::PasswordLink,
        user,
        issuer: link.issuer,
        expires_ms: link.until_ms,
    });
    let codes = identities.pairing_codes().filter(move |(_, code)| now_ms < code.until_ms);
    links.chain(codes.map(|(user, code)| PendingCredential {
        kind: PendingKind::PairingCode,
        user,
        issuer: code.issuer,
        expires_ms: code.until_ms,
    }))
}

/// The IAM user that `name` means, and the number of its account.
fn find_iam_user(identities: &Identities, name: &str) -> Result<(IamEntry, String), IdentityError> {
    let user = identities.iam_user(name)?;
    let account = identities.account_number(&user.owner).ok_or(IdentityError::Unknown("user"))?;
    Ok((user, account))
}

/// Says who else has `name` as an IAM user name or as an address. Such a name means the user: otherwise, anybody could
/// prevent being disabled by creating an IAM user.
pub(crate) fn ambiguity_warnings(identities: &Identities, name: &str) -> Vec<String> {
    let mut others = identities.iam_users_named(name);
    others.retain(|other| other.owner != name);
    let by_iam = (!others.is_empty()).then(|| format!(
        "the name {name} is ambiguous: the user was changed, and these IAM users were not: {}. To change one, repeat the command with its full name",
        iam_admin::ids_of(&others)
    ));
    let holder = identities.by_email(name).filter(|known| known.user.name != name);
    let by_address = holder.map(|known| {
        format!("the user named {name} was changed, and not {}, who has that e-mail address", known.user.name)
    });
    by_iam.into_iter().chain(by_address).collect()
}

/// The result of signing a user out.
#[derive(Serialize, ToSchema)]
pub struct SignedOut {
    /// The user, or `OWNER:NAME` of the IAM user.
    pub name: String,
    pub warnings: Vec<String>,
}

impl Admin {
    /// IAM users, groups, roles or policies, by owner and name. Without `limit`, all of them.
    pub async fn iam_entries(
        &self,
        kind: IamKind,
        owner: Option<String>,
        page: Search,
    ) -> Result<Vec<IamEntry>, AdminError> {
        let identities = current(&self.metadata()).await?;
        let limit = if page.limit.is_some() { page.limit() } else { usize::MAX };
        Ok(identities.iam_entries(kind, owner.as_deref(), page.after.as_deref(), limit, page.matcher()))
    }

    /// Everything that gives a user access, and the credentials that the user gave to others.
    pub async fn user_access(&self, name: String) -> Result<UserAccess, AdminError> {
        let user = self.user(name.clone()).await?;
        let credentials = self.user_credentials(name.clone()).await?;
        let keys = self.keys(KeyFilter { user: Some(name.clone()) }).await?;
        let identities = current(&self.metadata()).await?;
        let (issuer, now_ms) = (revocation::issuer_of(&name), unix_ms());
        let (pending, mut issued): (Vec<_>, Vec<_>) =
            pending_credentials(&identities, now_ms).partition(|credential| credential.user == name);
        issued.retain(|credential| credential.issuer.as_ref() == Some(&issuer));
        let issued_keys = identities
            .keys_issued_by(&issuer)
            .into_iter()
            .map(|(access, key)| KeyShown::of(&identities, &access, &key))
            .filter(|key| key.user != name)
            .collect();
        let [iam_users, iam_roles] = [IamKind::Users, IamKind::Roles]
            .map(|kind| identities.iam_entries(kind, Some(name.as_str()), None, usize::MAX, |_| true));
        let download_links_expire_ms =
            download_keys::last_expiry(&identities.records, &issuer).filter(|until_ms| now_ms < *until_ms);
        Ok(UserAccess {
            user,
            team_roles: self.team_roles(&name).await?,
            credentials,
            keys,
            iam_users,
            iam_roles,
            pending,
            issued,
            issued_keys,
            download_links_expire_ms,
        })
    }

    /// Ends all credentials of a user or an IAM user, except the password.
    pub async fn sign_out_everywhere(&self, name: String) -> Result<SignedOut, AdminError> {
        let meta = self.metadata();
        let identities = current(&meta).await?;
        if identities.has_user(&name) {
            revocation::sign_out_everywhere(&meta, &name).await?;
            return Ok(SignedOut { warnings: ambiguity_warnings(&identities, &name), name });
        }
        let (user, account) = find_iam_user(&identities, &name)?;
        iam_admin::sign_out(&meta, &account, &user.name).await?;
        Ok(SignedOut { name: user.id, warnings: Vec::new() })
    }

    /// Disables or enables the IAM user `NAME` or `OWNER:NAME`.
    pub(crate) async fn set_iam_user_disabled(
        &self,
        name: &str,
        disabled: bool,
    ) -> Result<UserShown, AdminError> {
        let meta = self.metadata();
        let identities = current(&meta).await?;
        let (entry, account) = find_iam_user(&identities, name)?;
        iam_admin::set_disabled(&meta, &account, &entry.name, disabled).await?;
        let user = User {
            name: entry.id,
            account,
            display_name: entry.name,
            created_ms: entry.created_ms,
            disabled,
            policies: entry.policies,
            attached: entry.attached.into_iter().collect(),
            ..User::default()
        };
        Ok(UserShown { arn: entry.arn, ..UserShown::of(&meta, user).await? })
    }
}
