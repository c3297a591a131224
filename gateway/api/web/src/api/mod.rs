//! The JSON API of the web app. Handlers only translate: the `files` crate authorizes and does the work.

mod account;
mod app_login;
mod auth;
mod client_packages;
mod comments;
mod console;
pub(crate) mod content;
mod details;
mod digest;
pub(crate) mod error;
mod events;
mod extract;
mod files;
mod follow;
mod history;
mod holds;
mod home;
mod links;
mod listing;
mod locks;
mod members;
mod model;
mod notifications;
mod openapi;
mod people;
mod photos;
mod restrictions;
mod rewind;
mod scim;
mod search;
mod session;
mod sharing;
mod spaces;
mod sso;
mod thumbnails;
mod trash;
mod two_step;
mod uploads;

use crate::app::App;
use axum::{
    Router,
    http::StatusCode,
    middleware,
    routing::{any, get},
};
use error::ApiError;
use std::sync::LazyLock;
use utoipa_axum::router::OpenApiRouter;

const PREFIX: &str = "/api/v1";

fn public_routes() -> OpenApiRouter<App> {
    session::public_routes().merge(account::public_routes()).merge(people::public_routes())
}

/// The routes that need a signed-in user.
fn protected_routes() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .merge(account::routes())
        .merge(app_login::routes())
        .merge(client_packages::routes())
        .merge(comments::routes())
        .merge(content::routes())
        .merge(details::routes())
        .merge(digest::routes())
        .merge(home::routes())
        .merge(events::routes())
        .merge(files::routes())
        .merge(follow::routes())
        .merge(history::routes())
        .merge(listing::routes())
        .merge(locks::routes())
        .merge(members::routes())
        .merge(notifications::routes())
        .merge(people::routes())
        .merge(photos::routes())
        .merge(restrictions::routes())
        .merge(rewind::routes())
        .merge(holds::routes())
        .merge(search::routes())
        .merge(session::routes())
        .merge(sharing::routes())
        .merge(links::routes())
        .merge(spaces::routes())
        .merge(thumbnails::routes())
        .merge(trash::routes())
        .merge(two_step::routes())
        .merge(uploads::routes())
}

static DOCUMENT: LazyLock<String> = LazyLock::new(|| {
    let all = OpenApiRouter::new().nest(PREFIX, protected_routes().merge(public_routes()));
    openapi::render(all.into_openapi())
});

pub(crate) fn router(app: &App) -> Router<App> {
    let unknown = || async {
        ApiError::new(StatusCode::NOT_FOUND, "not_found", "there is no such route: see /api/v1/openapi.json")
    };
    let wrong_method = || async {
        ApiError::new(StatusCode::METHOD_NOT_ALLOWED, "invalid", "this route does not take this method")
    };
    let routes = Router::from(protected_routes())
        .route_layer(middleware::from_fn_with_state(app.clone(), auth::require_user))
        .merge(public_routes())
        .route("/openapi.json", get(openapi::serve))
        .method_not_allowed_fallback(wrong_method)
        .route_layer(middleware::from_fn(auth::refuse_cross_site));
    // The provider's redirect is a request from another site.
    let routes = routes.route("/sso/start", get(sso::start)).route("/sso/callback", get(sso::callback));
    let console = any(console::forward).layer(middleware::from_fn(auth::refuse_cross_site));
    Router::new()
        .nest(PREFIX, routes)
        .route("/api/admin/{*rest}", console)
        .route("/scim/v2/{*rest}", any(scim::answer))
        .route("/api/{*rest}", any(unknown))
}
