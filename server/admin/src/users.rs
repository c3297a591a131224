//! Users, keys and policies over HTTP: one set of routes behind the admin API, a local socket and the command line.

use super::{
    audit::Origin,
    http::{Answer, Problem, Refused},
    people::refuse_lockout,
};
use axum::{
    Extension, Json,
    extract::{Path, Query, State},
    http::StatusCode,
};
use holdfast_gateway_identity::{
    Identities, OWNER, User,
    administrators::{self, AdminRole},
    change::{self, IdentityError, NewUser, Pair},
    current, devices,
    root_key::{self, RootKey},
};
use holdfast_meta_raft_machine::{
    ask::{AccountOf, UsedByOwners},
    command::{Command, Request},
};
use holdfast_meta_raft_server::{Meta, MetaError};
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    time::{Duration, SystemTime, UNIX_EPOCH},
};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

const QUOTAS_AT_ONCE: usize = 100;

pub fn now_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis() as u64)
}

impl From<IdentityError> for Refused {
    fn from(error: IdentityError) -> Self {
        let status = match &error {
            IdentityError::Exists(_) => StatusCode::CONFLICT,
            IdentityError::Unknown(_) => StatusCode::NOT_FOUND,
            IdentityError::Invalid(_) => StatusCode::BAD_REQUEST,
            IdentityError::Busy(_) | IdentityError::Meta(_) => StatusCode::SERVICE_UNAVAILABLE,
        };
        Self(status, error.to_string())
    }
}

/// A user.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct UserShown {
    /// Its name, which is also its canonical id.
    pub name: String,
    pub id: String,
    /// The account's twelve digits.
    pub account: String,
    pub arn: String,
    pub display_name: String,
    pub email: Option<String>,
    pub disabled: bool,
    /// The names of its own policies.
    pub policies: Vec<String>,
    /// The names of policies that it shares with others.
    pub attached: Vec<String>,
    /// Milliseconds since 1970.
    pub created_ms: u64,
    /// Bytes that all versions in its buckets may have, where that is limited, and have.
    pub quota: Option<u64>,
    /// In a page of users, it is 0 for those without a quota.
    pub used: u64,
    pub role: Option<AdminRole>,
    pub groups: Vec<String>,
    /// The issuer of the provider that the user signs in through, or `ldap`.
    pub issuer: Option<String>,
    pub has_password: bool,
    /// The user has two-step verification.
    pub totp: bool,
}

impl UserShown {
    pub(super) async fn of(meta: &Meta, user: User) -> Result<Self, IdentityError> {
        Self::with(meta, &*current(meta).await?, user, &used(meta).await?).await
    }

    /// The same of one of many, with what all of them use.
    async fn with(
        meta: &Meta,
        identities: &Identities,
        user: User,
        used: &BTreeMap<String, u64>,
    ) -> Result<Self, IdentityError> {
        let stored = used.get(&user.name).copied().unwrap_or_default();
        let account = meta.ask(AccountOf { owner: user.name.clone() }).await?;
        Ok(Self {
            role: identities.role_of(&user.name),
            groups: identities.groups_of(&user.name).map(str::to_owned).collect(),
            issuer: user.external.map(|external| external.issuer),
            has_password: user.password.is_some(),
            totp: identities.has_totp(&user.name),
            arn: format!("arn:aws:iam::{}:root", user.account),
            id: user.name.clone(),
            policies: user.policies.into_keys().collect(),
            attached: user.attached.into_iter().collect(),
            name: user.name,
            account: user.account,
            display_name: user.display_name,
            email: user.email,
            disabled: user.disabled,
            created_ms: user.created_ms,
            quota: account.map(|account| account.quota),
            used: account.map_or(stored, |account| account.used),
        })
    }
}

/// What users store, by name.
pub(super) async fn used(meta: &Meta) -> Result<BTreeMap<String, u64>, IdentityError> {
    match meta.ask(UsedByOwners {}).await {
        // A member of the version before does not say it.
        Err(MetaError::Refused(_)) => Ok(BTreeMap::new()),
        other => Ok(other?),
    }
}

/// A user to be made.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct UserOrder {
    pub name: String,
    pub display_name: Option<String>,
    pub email: Option<String>,
    /// With which its devices are paired.
    #[serde(default)]
    pub password: Option<String>,
    /// Also creates a first space, named after the user.
    #[serde(default)]
    pub space: bool,
}

/// What of a user is changed.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct UserChange {
    /// None of its keys opens anything.
    pub disabled: Option<bool>,
    /// Gives it a policy of its own, or another one of that name: name and document.
    pub put_policy: Option<(String, String)>,
    pub delete_policy: Option<String>,
    pub attach: Option<String>,
    pub detach: Option<String>,
    #[serde(default)]
    pub password: Option<String>,
    /// Bytes that all versions in its buckets may have.
    #[serde(default)]
    pub quota: Option<u64>,
    /// It may store as much as there is room for.
    #[serde(default)]
    pub no_quota: bool,
    /// Opens the console to the user.
    #[serde(default)]
    pub role: Option<AdminRole>,
    /// Takes the role away.
    #[serde(default)]
    pub no_role: bool,
}

/// An access key. Its secret is shown when it is made, and never again.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct KeyShown {
    pub user: String,
    pub access_key: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_key: Option<String>,
    /// Milliseconds since 1970; 0 for the root key that the cluster was created with.
    pub created_ms: u64,
    /// Whether it is a root key.
    pub root: bool,
    /// When a replaced root key stops working, as RFC 3339.
    pub expires: Option<String>,
}

impl KeyShown {
    fn of_root(key: &RootKey) -> Self {
        let time = |ms| humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_millis(ms)).to_string();
        Self {
            user: OWNER.to_owned(),
            access_key: key.access.clone(),
            secret_key: None,
            created_ms: key.created_ms,
            root: true,
            expires: key.expires_ms.map(time),
        }
    }
}

/// How the root key is replaced.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RootKeyRotation {
    /// How long earlier root keys still work; 90 days at most.
    #[serde(default)]
    pub overlap_seconds: u64,
}

/// A key to be made: a random one, or the one that is given.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct KeyOrder {
    pub user: String,
    pub access_key: Option<String>,
    pub secret_key: Option<String>,
}

impl UserChange {
    /// Whether it changes nothing but how much there may be.
    fn is_of_quota(&self) -> bool {
        let Self {
            disabled,
            put_policy,
            delete_policy,
            attach,
            detach,
            password,
            role,
            no_role,
            quota: _,
            no_quota: _,
        } = self;
        disabled.is_none()
            && role.is_none()
            && !no_role
            && password.is_none()
            && [attach, detach, delete_policy].into_iter().all(Option::is_none)
            && put_policy.is_none()
    }
}

/// A policy that users can share.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct PolicyShown {
    pub name: String,
    /// In AWS's language, as JSON.
    pub document: String,
}

/// The routes, for a state that is the metadata.
pub fn routes() -> OpenApiRouter<Meta> {
    OpenApiRouter::new()
        .routes(routes!(users, create_user))
        .routes(routes!(change_user, delete_user))
        .routes(routes!(make_code))
        .routes(routes!(keys, create_key))
        .routes(routes!(delete_key))
        .routes(routes!(rotate_root_key))
        .routes(routes!(policies, put_policy))
        .routes(routes!(delete_policy))
}

/// A page of a list that is sorted by name.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct Search {
    /// The last name of the previous page.
    pub after: Option<String>,
    /// Entries in the page, 1000 at most. A shorter page is the last.
    pub limit: Option<usize>,
    /// Only entries that contain this text, in any case.
    pub search: Option<String>,
}

impl Search {
    pub fn limit(&self) -> usize {
        self.limit.unwrap_or(100).clamp(1, 1000)
    }

    pub fn matcher(&self) -> impl Fn(&str) -> bool + use<> {
        let wanted = self.search.as_deref().unwrap_or_default().trim().to_lowercase();
        move |text| wanted.is_empty() || text.to_lowercase().contains(&wanted)
    }
}

/// Users, by name. Without `limit`, all of them.
#[utoipa::path(get, path = "/v1/users", params(Search), responses((status = 200, body = Vec<UserShown>)))]
async fn users(State(meta): State<Meta>, Query(page): Query<Search>) -> Answer<Vec<UserShown>> {
    let (identities, matches) = (current(&meta).await?, page.matcher());
    // Adding up every bucket would make a page as slow as the whole list.
    let (used, limit) =
        if page.limit.is_some() { (BTreeMap::new(), page.limit()) } else { (used(&meta).await?, usize::MAX) };
    let is_wanted = |user: &&User| {
        matches(&user.name) || matches(&user.display_name) || user.email.as_deref().is_some_and(&matches)
    };
    let found: Vec<User> =
        identities.users_after(page.after.as_deref()).filter(is_wanted).take(limit).cloned().collect();
    let mut shown = Vec::new();
    for batch in found.chunks(QUOTAS_AT_ONCE) {
        let reads: Vec<_> =
            batch.iter().map(|user| UserShown::with(&meta, &identities, user.clone(), &used)).collect();
        shown.extend(futures::future::try_join_all(reads).await?);
    }
    Ok(Json(shown))
}

/// Makes a user.
#[utoipa::path(post, path = "/v1/users", request_body = UserOrder,
    responses((status = 200, body = UserShown), (status = 409, body = Problem)))]
async fn create_user(State(meta): State<Meta>, Json(order): Json<UserOrder>) -> Answer<UserShown> {
    let UserOrder { name, display_name, email, password, space } = order;
    let password = hashed(password).await?;
    let new = NewUser { name, display_name, email, created_ms: now_ms(), password };
    let user = change::create_user(&meta, &new).await?;
    if space {
        holdfast_gateway_files::create_first_space(&meta, &user.name).await;
    }
    Ok(Json(UserShown::with(&meta, &*current(&meta).await?, user, &BTreeMap::new()).await?))
}

/// The hash of a password, which takes a while.
async fn hashed(password: Option<String>) -> Result<Option<String>, IdentityError> {
    let Some(password) = password else { return Ok(None) };
    let hashed = tokio::task::spawn_blocking(move || devices::hash(&password)).await;
    hashed.unwrap_or_else(|error| Err(IdentityError::Invalid(error.to_string()))).map(Some)
}

/// Whether there was such a user. What it owns is still there, and others may write to it.
async fn is_gone(meta: &Meta, name: &str) -> Result<bool, IdentityError> {
    Ok(current(meta).await?.records.contains_key(&format!("gone/{name}")))
}

/// Changes a user.
#[utoipa::path(patch, path = "/v1/users/{user}", params(("user" = String, Path)), request_body = UserChange,
    responses((status = 200, body = UserShown), (status = 404, body = Problem)))]
async fn change_user(
    State(meta): State<Meta>,
    Extension(origin): Extension<Origin>,
    Path(name): Path<String>,
    Json(wanted): Json<UserChange>,
) -> Answer<UserShown> {
    if wanted.disabled == Some(true)
        || wanted.no_role
        || wanted.role == Some(AdminRole::ReadOnly)
        || wanted.password.is_some()
    {
        refuse_lockout(&origin, &name)?;
    }
    if let Some((_, document)) = &wanted.put_policy {
        change::check_policy(document)?;
    }
    let password = hashed(wanted.password.clone()).await?;
    let changed = change::change_user(&meta, &name, |user| {
        user.password = password.clone().or(user.password.take());
        user.disabled = wanted.disabled.unwrap_or(user.disabled);
        if let Some((name, document)) = &wanted.put_policy {
            user.policies.insert(name.clone(), document.clone());
        }
        match &wanted.delete_policy {
            Some(name) => user.policies.remove(name).map(drop).ok_or(IdentityError::Unknown("policy")),
            None => Ok(()),
        }
    })
    .await;
    let mut user = match changed {
        Err(IdentityError::Unknown("user")) if wanted.is_of_quota() && is_gone(&meta, &name).await? => {
            User { name: name.clone(), disabled: true, ..User::default() }
        }
        changed => changed?,
    };
    if wanted.quota.is_some() || wanted.no_quota {
        let order = Command::SetQuota { owner: user.name.clone(), bytes: wanted.quota };
        let outcome = meta.request(Request::idempotent(order)).await.map_err(IdentityError::from)?;
        outcome.accepted().map_err(|rejection| IdentityError::Invalid(rejection.to_string()))?;
    }
    if wanted.role.is_some() || wanted.no_role {
        administrators::set(&meta, &name, wanted.role).await?;
    }
    for (policy, attach) in [(&wanted.attach, true), (&wanted.detach, false)] {
        if let Some(policy) = policy {
            user = change::attach_policy(&meta, &name, policy, attach).await?;
        }
    }
    Ok(Json(UserShown::of(&meta, user).await?))
}

/// Makes a code by which one device of a user's can be paired.
#[utoipa::path(post, path = "/v1/users/{user}/code", params(("user" = String, Path)),
    responses((status = 200, body = CodeShown), (status = 404, body = Problem)))]
async fn make_code(State(meta): State<Meta>, Path(name): Path<String>) -> Answer<CodeShown> {
    let code = devices::make_code(&meta, &name, now_ms()).await?;
    Ok(Json(CodeShown { code, seconds: devices::CODE_SECONDS }))
}

/// Removes a user with its keys.
#[utoipa::path(delete, path = "/v1/users/{user}", params(("user" = String, Path)),
    responses((status = 200), (status = 404, body = Problem)))]
async fn delete_user(
    State(meta): State<Meta>,
    Extension(origin): Extension<Origin>,
    Path(name): Path<String>,
) -> Answer<()> {
    refuse_lockout(&origin, &name)?;
    Ok(Json(change::delete_user(&meta, &name).await?))
}

/// A pairing code.
#[derive(Serialize, ToSchema)]
pub struct CodeShown {
    code: String,
    /// How long it is good for.
    seconds: u32,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct Of {
    /// Only this user's.
    user: Option<String>,
}

/// Access keys, without their secrets.
#[utoipa::path(get, path = "/v1/keys", params(Of), responses((status = 200, body = Vec<KeyShown>)))]
async fn keys(State(meta): State<Meta>, Query(of): Query<Of>) -> Answer<Vec<KeyShown>> {
    let identities = current(&meta).await?;
    let wanted = |name: &&String| of.user.as_ref().is_none_or(|user| user == *name);
    let shown = |name: &String| {
        let user = name.clone();
        let show = move |(access, created_ms): (&str, u64)| KeyShown {
            user: user.clone(),
            access_key: access.to_owned(),
            secret_key: None,
            created_ms,
            root: false,
            expires: None,
        };
        let keys = identities.keys_of(name);
        keys.iter().map(|(access, key)| (*access, key.created_ms)).map(show).collect::<Vec<_>>()
    };
    let root = root_key::list(&meta).await?;
    let root = root.iter().map(KeyShown::of_root).filter(|key| wanted(&&key.user));
    let own: Vec<KeyShown> = match &of.user {
        Some(user) => shown(user),
        None => identities.users.keys().flat_map(shown).collect(),
    };
    Ok(Json(own.into_iter().chain(root).collect()))
}

/// Replaces the root key, and returns the new one with its secret.
#[utoipa::path(post, path = "/v1/root-key/rotate", request_body = RootKeyRotation,
    responses((status = 200, body = KeyShown), (status = 400, body = Problem)))]
async fn rotate_root_key(
    State(meta): State<Meta>,
    Json(rotation): Json<RootKeyRotation>,
) -> Answer<KeyShown> {
    let key = root_key::rotate(&meta, rotation.overlap_seconds.saturating_mul(1000)).await?;
    Ok(Json(KeyShown { secret_key: Some(key.secret.clone()), ..KeyShown::of_root(&key) }))
}

/// Makes an access key.
#[utoipa::path(post, path = "/v1/keys", request_body = KeyOrder,
    responses((status = 200, body = KeyShown), (status = 404, body = Problem)))]
async fn create_key(State(meta): State<Meta>, Json(order): Json<KeyOrder>) -> Answer<KeyShown> {
    let given = match (order.access_key, order.secret_key) {
        (Some(access), Some(secret)) => Some(Pair { access, secret }),
        (None, None) => None,
        _ => {
            let text = "an access key is given with its secret key, or neither is";
            return Err(IdentityError::Invalid(text.to_owned()).into());
        }
    };
    let created_ms = now_ms();
    let pair = change::create_key(&meta, &order.user, given, created_ms).await?;
    let (access_key, secret_key) = (pair.access, Some(pair.secret));
    Ok(Json(KeyShown { user: order.user, access_key, secret_key, created_ms, root: false, expires: None }))
}

/// Removes an access key.
#[utoipa::path(delete, path = "/v1/keys/{access_key}", params(("access_key" = String, Path)),
    responses((status = 200), (status = 404, body = Problem)))]
async fn delete_key(State(meta): State<Meta>, Path(access): Path<String>) -> Answer<()> {
    Ok(Json(change::delete_key(&meta, &access).await?))
}

/// Policies that users can share.
#[utoipa::path(get, path = "/v1/policies", params(Search), responses((status = 200, body = Vec<PolicyShown>)))]
async fn policies(State(meta): State<Meta>, Query(page): Query<Search>) -> Answer<Vec<PolicyShown>> {
    let (identities, matches) = (current(&meta).await?, page.matcher());
    let found = identities.records.page("policy/", page.after.as_deref()).filter(|(name, _)| matches(name));
    let found = found.take(if page.limit.is_some() { page.limit() } else { usize::MAX });
    Ok(Json(
        found
            .map(|(name, document)| PolicyShown { name: name.to_owned(), document: document.clone() })
            .collect(),
    ))
}

/// Keeps a policy that users can share.
#[utoipa::path(post, path = "/v1/policies", request_body = PolicyShown,
    responses((status = 200, body = PolicyShown), (status = 400, body = Problem)))]
async fn put_policy(State(meta): State<Meta>, Json(policy): Json<PolicyShown>) -> Answer<PolicyShown> {
    change::put_policy(&meta, &policy.name, &policy.document).await?;
    Ok(Json(policy))
}

/// Removes a policy that nobody has attached.
#[utoipa::path(delete, path = "/v1/policies/{policy}", params(("policy" = String, Path)),
    responses((status = 200), (status = 404, body = Problem)))]
async fn delete_policy(State(meta): State<Meta>, Path(name): Path<String>) -> Answer<()> {
    Ok(Json(change::delete_policy(&meta, &name).await?))
}
