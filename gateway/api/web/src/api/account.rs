//! A user's own account: quota, password, devices, app passwords and S3 keys.

use super::{
    error::{ApiError, ApiResult},
    extract::{Json, Path, User},
};
use crate::app::App;
use axum::{
    extract::State,
    http::{HeaderMap, StatusCode, Uri, header, uri::Authority},
};
use holdfast_gateway_files::{self as files, IamEntry, IamKind};
use holdfast_gateway_teamwork::profile;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(get_account))
        .routes(routes!(change_password))
        .routes(routes!(list_credentials))
        .routes(routes!(revoke_credential))
        .routes(routes!(create_app_password))
        .routes(routes!(create_pairing_code))
        .routes(routes!(list_keys, create_key))
        .routes(routes!(delete_key))
        .routes(routes!(list_iam))
        .routes(routes!(change_iam_user))
        .routes(routes!(sign_out_everywhere))
        .routes(routes!(sign_out_device))
}

pub(super) fn public_routes() -> OpenApiRouter<App> {
    OpenApiRouter::new().routes(routes!(get_sync_endpoint))
}

#[derive(Serialize, ToSchema)]
struct Account {
    used_bytes: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    quota_bytes: Option<u64>,
    s3_url: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    sync_address: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    sync_fingerprint: Option<String>,
    /// For users of OpenID Connect: devices, keys and app passwords lapse at this time, unless the user signs in again.
    #[serde(skip_serializing_if = "Option::is_none")]
    credentials_lapse_ms: Option<u64>,
    /// The confirmed e-mail address.
    #[serde(skip_serializing_if = "Option::is_none")]
    address: Option<String>,
    /// An address that the user has entered. It has no effect until it is confirmed or an administrator sets it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pending_address: Option<String>,
    /// A mail server is set up.
    mail_available: bool,
    /// The version of the server, for choosing a client.
    server_version: String,
    /// Nextcloud's apps can connect.
    nextcloud_apps: bool,
}

/// Show the quota, the e-mail address, and the addresses for S3 and sync
#[utoipa::path(get, path = "/account", responses((status = 200, body = Account)))]
async fn get_account(
    State(app): State<App>,
    user: User,
    uri: Uri,
    headers: HeaderMap,
) -> ApiResult<Json<Account>> {
    let spaces = user.files.list_spaces(&user.caller).await?;
    let addresses = profile::addresses(&user.files, &user.caller).await?;
    let host = &request_host(&uri, &headers);
    // A port that listens on all addresses is reached by the name that the browser used.
    let s3_url = ["//0.0.0.0:", "//[::]:"]
        .iter()
        .fold(app.endpoints.s3_url.clone(), |url, any| url.replace(any, &format!("//{host}:")));
    let (sync_address, sync_fingerprint) =
        sync_endpoint(&app, host).map(|sync| (sync.address, sync.fingerprint)).unzip();
    Ok(Json(Account {
        used_bytes: spaces.used,
        quota_bytes: spaces.quota,
        s3_url,
        sync_address,
        sync_fingerprint,
        credentials_lapse_ms: user.files.accounts().credentials_lapse_ms(&user.caller.user),
        address: addresses.confirmed,
        pending_address: addresses.pending,
        mail_available: addresses.has_mail,
        server_version: env!("CARGO_PKG_VERSION").to_owned(),
        nextcloud_apps: app.endpoints.nextcloud_apps,
    }))
}

#[derive(Serialize, ToSchema)]
struct SyncEndpoint {
    /// HOST:PORT
    address: String,
    /// Of the sync port's certificate.
    fingerprint: String,
}

/// Show where sync clients connect
#[utoipa::path(get, path = "/sync", security(()), responses((status = 200, body = SyncEndpoint)))]
async fn get_sync_endpoint(
    State(app): State<App>,
    uri: Uri,
    headers: HeaderMap,
) -> ApiResult<Json<SyncEndpoint>> {
    let off = || files::GatewayError::new(files::ErrorKind::NotFound, "this server does not offer syncing");
    Ok(Json(sync_endpoint(&app, &request_host(&uri, &headers)).ok_or_else(off)?))
}

/// The name by which the client reached this server, without the port.
fn request_host(uri: &Uri, headers: &HeaderMap) -> String {
    let from_header = || Authority::try_from(headers.get(header::HOST)?.as_bytes()).ok();
    let authority = uri.authority().cloned().or_else(from_header);
    authority.as_ref().map_or("localhost", Authority::host).to_owned()
}

fn sync_endpoint(app: &App, host: &str) -> Option<SyncEndpoint> {
    let (address, fingerprint) = app.endpoints.sync.clone()?;
    let address = match &app.endpoints.public_sync_address {
        Some(public) => public.clone(),
        None if address.ip().is_unspecified() => format!("{host}:{}", address.port()),
        None => address.to_string(),
    };
    Some(SyncEndpoint { address, fingerprint })
}

#[derive(Deserialize, ToSchema)]
struct PasswordChange {
    current: String,
    new: String,
}

/// Change the password, and end the other browser sessions
#[utoipa::path(put, path = "/account/password", request_body = PasswordChange, responses((status = 204)))]
async fn change_password(user: User, Json(change): Json<PasswordChange>) -> ApiResult<StatusCode> {
    user.files
        .accounts()
        .change_password(&user.caller, &change.current, change.new)
        .await
        .map_err(ApiError::of_confirmation)?;
    Ok(StatusCode::NO_CONTENT)
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum CredentialKind {
    Device,
    Browser,
    AppPassword,
}

#[derive(Serialize, ToSchema)]
struct Credential {
    id: String,
    kind: CredentialKind,
    name: String,
    created_ms: u64,
    /// This request used it.
    current: bool,
}

/// List sync devices, browser sessions and app passwords
#[utoipa::path(get, path = "/account/credentials", responses((status = 200, body = [Credential])))]
async fn list_credentials(user: User) -> ApiResult<Json<Vec<Credential>>> {
    let convert = |files::Credential { id, kind, name, created_ms }| {
        let kind = match kind {
            files::CredentialKind::SyncDevice => CredentialKind::Device,
            files::CredentialKind::Browser => CredentialKind::Browser,
            files::CredentialKind::AppPassword => CredentialKind::AppPassword,
        };
        Credential { current: user.caller.device.as_ref() == Some(&id), id, kind, name, created_ms }
    };
    Ok(Json(user.files.accounts().list_credentials(&user.caller).await?.into_iter().map(convert).collect()))
}

/// Revoke a sync device, a browser session or an app password
#[utoipa::path(delete, path = "/account/credentials/{id}", params(("id" = String, Path)), responses((status = 204)))]
async fn revoke_credential(user: User, Path(id): Path<String>) -> ApiResult<StatusCode> {
    user.files.accounts().revoke_credential(&user.caller, &id).await?;
    Ok(StatusCode::NO_CONTENT)
}

#[derive(Deserialize, ToSchema)]
struct NewAppPassword {
    name: String,
}

#[derive(Serialize, ToSchema)]
struct AppPassword {
    id: String,
    /// Shown only once.
    password: String,
}

/// Create a password for WebDAV and this API
#[utoipa::path(post, path = "/account/app-passwords", request_body = NewAppPassword,
    responses((status = 200, body = AppPassword)))]
async fn create_app_password(user: User, Json(new): Json<NewAppPassword>) -> ApiResult<Json<AppPassword>> {
    let (id, password) = user.files.accounts().create_app_password(&user.caller, new.name.trim()).await?;
    Ok(Json(AppPassword { id, password }))
}

#[derive(Serialize, ToSchema)]
struct PairingCode {
    code: String,
    /// How long the code is valid.
    seconds: u32,
}

/// Create a code that pairs one sync device
#[utoipa::path(post, path = "/account/pairing-code", responses((status = 200, body = PairingCode)))]
async fn create_pairing_code(user: User) -> ApiResult<Json<PairingCode>> {
    let (code, seconds) = user.files.accounts().create_pairing_code(&user.caller).await?;
    Ok(Json(PairingCode { code, seconds }))
}

#[derive(Serialize, ToSchema)]
struct AccessKey {
    access_key: String,
    created_ms: u64,
    disabled: bool,
    /// The IAM user in this account that has the key.
    #[serde(skip_serializing_if = "Option::is_none")]
    iam_user: Option<String>,
}

#[derive(Serialize, ToSchema)]
struct NewAccessKey {
    access_key: String,
    /// Shown only once.
    secret_key: String,
}

/// List S3 keys
#[utoipa::path(get, path = "/account/keys", responses((status = 200, body = [AccessKey])))]
async fn list_keys(user: User) -> ApiResult<Json<Vec<AccessKey>>> {
    let convert = |files::AccessKeyInfo { access_key, created_ms, disabled, iam_user }| AccessKey {
        access_key,
        created_ms,
        disabled,
        iam_user,
    };
    Ok(Json(user.files.accounts().list_access_keys(&user.caller).await?.into_iter().map(convert).collect()))
}

/// Create an S3 key
#[utoipa::path(post, path = "/account/keys", responses((status = 200, body = NewAccessKey)))]
async fn create_key(user: User) -> ApiResult<Json<NewAccessKey>> {
    let pair = user.files.accounts().create_access_key(&user.caller).await?;
    Ok(Json(NewAccessKey { access_key: pair.access, secret_key: pair.secret }))
}

/// Delete an S3 key
#[utoipa::path(delete, path = "/account/keys/{access_key}", params(("access_key" = String, Path)),
    responses((status = 204)))]
async fn delete_key(user: User, Path(access_key): Path<String>) -> ApiResult<StatusCode> {
    user.files.accounts().delete_access_key(&user.caller, &access_key).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// List the account's IAM users, groups, roles or policies
#[utoipa::path(get, path = "/account/iam/{kind}",
    params(("kind" = String, Path, description = "`users`, `groups`, `roles` or `policies`")),
    responses((status = 200, body = [IamEntry])))]
async fn list_iam(user: User, Path(kind): Path<IamKind>) -> ApiResult<Json<Vec<IamEntry>>> {
    Ok(Json(user.files.accounts().list_iam(&user.caller, kind).await?))
}

#[derive(Deserialize, ToSchema)]
struct IamUserChange {
    disabled: bool,
}

/// Disable or enable an IAM user
#[utoipa::path(put, path = "/account/iam-users/{name}", params(("name" = String, Path)), request_body = IamUserChange,
    responses((status = 204)))]
async fn change_iam_user(
    user: User,
    Path(name): Path<String>,
    Json(change): Json<IamUserChange>,
) -> ApiResult<StatusCode> {
    user.files.accounts().set_iam_user_disabled(&user.caller, &name, change.disabled).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// End all sessions, devices, app passwords, S3 keys and STS sessions, including this session
#[utoipa::path(post, path = "/account/sign-out-everywhere", responses((status = 204)))]
async fn sign_out_everywhere(user: User) -> ApiResult<StatusCode> {
    user.files.accounts().sign_out_everywhere(&user.caller).await?;
    Ok(StatusCode::NO_CONTENT)
}

#[derive(Deserialize, ToSchema)]
struct NamedDevice {
    /// The caller, or for an administrator anybody.
    user: String,
    /// As the history names it.
    device: String,
}

/// Sign out a user's devices, app passwords and other sessions with this name
#[utoipa::path(post, path = "/account/sign-out-device", request_body = NamedDevice, responses((status = 204)))]
async fn sign_out_device(user: User, Json(given): Json<NamedDevice>) -> ApiResult<StatusCode> {
    user.files.accounts().sign_out_device(&user.caller, &given.user, &given.device).await?;
    Ok(StatusCode::NO_CONTENT)
}
