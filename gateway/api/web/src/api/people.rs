//! Finding people, a user's own name and address, and forgotten passwords.

use super::{
    error::{ApiError, ApiResult},
    extract::{Json, Query, User},
};
use crate::app::App;
use axum::{Extension, extract::State, http::StatusCode};
use holdfast_gateway_common::Peer;
use holdfast_gateway_identity::{discovery::Discovery, groups, search::Found};
use holdfast_gateway_teamwork::{password_reset, profile, suggestions};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(suggest_people))
        .routes(routes!(change_display_name))
        .routes(routes!(change_address))
        .routes(routes!(cancel_pending_address))
}

pub(super) fn public_routes() -> OpenApiRouter<App> {
    OpenApiRouter::new().routes(routes!(confirm_address)).routes(routes!(request_password_reset))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct PeopleSearch {
    /// The beginnings of words of a name, a login or an address.
    q: String,
}

#[derive(Serialize, ToSchema)]
struct Suggestion {
    /// A login or `group:NAME`, as a share takes it.
    user: String,
    display_name: String,
    is_group: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    address: Option<String>,
}

#[derive(Serialize, ToSchema)]
struct Suggestions {
    /// Best match first.
    matches: Vec<Suggestion>,
    discovery: Discovery,
    /// The text is an outside address. Sharing with it sends an invitation.
    can_invite: bool,
}

/// Suggest up to 10 people and groups
#[utoipa::path(get, path = "/people", params(PeopleSearch), responses((status = 200, body = Suggestions)))]
async fn suggest_people(user: User, Query(search): Query<PeopleSearch>) -> ApiResult<Json<Suggestions>> {
    let convert = |Found { subject, display_name, address }| Suggestion {
        is_group: groups::name_of(&subject).is_some(),
        user: subject,
        display_name,
        address,
    };
    let matches =
        suggestions::suggest(&user.files, &user.caller, &search.q).await?.into_iter().map(convert).collect();
    let discovery = Discovery::of_cluster(&user.files.gateway().identities.directory.now().records);
    Ok(Json(Suggestions {
        matches,
        discovery,
        can_invite: user.files.can_invite(&user.caller, search.q.trim()),
    }))
}

#[derive(Deserialize, ToSchema)]
struct DisplayNameChange {
    name: String,
}

/// Change the display name
#[utoipa::path(put, path = "/account/display-name", request_body = DisplayNameChange, responses((status = 204)))]
async fn change_display_name(user: User, Json(change): Json<DisplayNameChange>) -> ApiResult<StatusCode> {
    user.files.change_display_name(&user.caller, &change.name).await?;
    Ok(StatusCode::NO_CONTENT)
}

#[derive(Deserialize, ToSchema)]
struct AddressChange {
    /// Empty to remove the address.
    address: String,
    /// The current password.
    current: String,
}

/// Change the e-mail address. The new one is pending until it is confirmed
#[utoipa::path(put, path = "/account/address", request_body = AddressChange, responses((status = 204)))]
async fn change_address(user: User, Json(change): Json<AddressChange>) -> ApiResult<StatusCode> {
    profile::change_address(&user.files, &user.caller, &change.current, &change.address)
        .await
        .map_err(ApiError::of_confirmation)?;
    Ok(StatusCode::NO_CONTENT)
}

/// Forget the pending e-mail address
#[utoipa::path(delete, path = "/account/pending-address", responses((status = 204)))]
async fn cancel_pending_address(user: User) -> ApiResult<StatusCode> {
    profile::cancel_address(&user.files, &user.caller).await?;
    Ok(StatusCode::NO_CONTENT)
}

#[derive(Deserialize, ToSchema)]
struct AddressConfirmation {
    /// The part of the link after `#`.
    token: String,
}

#[derive(Serialize, ToSchema)]
struct ConfirmedAddress {
    user: String,
    address: String,
}

/// Confirm a new e-mail address with the link that was mailed to it
#[utoipa::path(post, path = "/confirm-address", security(()), request_body = AddressConfirmation,
    responses((status = 200, body = ConfirmedAddress)))]
async fn confirm_address(
    State(app): State<App>,
    Extension(peer): Extension<Peer>,
    Json(given): Json<AddressConfirmation>,
) -> ApiResult<Json<ConfirmedAddress>> {
    let (user, address) = profile::confirm_address(&app.files, given.token.trim(), peer).await?;
    Ok(Json(ConfirmedAddress { user, address }))
}

#[derive(Deserialize, ToSchema)]
struct PasswordResetRequest {
    /// A login or an e-mail address.
    user: String,
}

/// Ask for a mail with a link that sets a new password. The answer is the same whether or not the account exists
#[utoipa::path(post, path = "/password-reset", security(()), request_body = PasswordResetRequest,
    responses((status = 204)))]
async fn request_password_reset(
    State(app): State<App>,
    Extension(peer): Extension<Peer>,
    Json(request): Json<PasswordResetRequest>,
) -> ApiResult<StatusCode> {
    let Some(wait) = password_reset::request(&app.files, &request.user, peer).await? else {
        return Ok(StatusCode::NO_CONTENT);
    };
    let message =
        format!("too many links were requested from this network: try again in {} s", wait.as_secs() + 1);
    Err(ApiError::new(StatusCode::TOO_MANY_REQUESTS, "too_many_attempts", message))
}
