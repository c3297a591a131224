//! The routes for outgoing mail.

use super::{Answer, Problem};
use crate::{
    Admin,
    mail::{MailOrder, MailShown, MailTest},
};
use axum::{Json, extract::State};
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new().routes(routes!(mail, set_mail, disable_mail)).routes(routes!(test_mail))
}

/// The mail settings without the password, and the state of the queue.
#[utoipa::path(get, path = "/v1/mail", responses((status = 200, body = MailShown)))]
async fn mail(State(admin): State<Admin>) -> Answer<MailShown> {
    admin.mail().await.map(Json)
}

/// Replaces the mail settings.
#[utoipa::path(put, path = "/v1/mail", request_body = MailOrder,
    responses((status = 200, body = MailShown), (status = 400, body = Problem)))]
async fn set_mail(State(admin): State<Admin>, Json(order): Json<MailOrder>) -> Answer<MailShown> {
    admin.set_mail(order).await.map(Json)
}

/// Removes the mail settings. No more mail is sent.
#[utoipa::path(delete, path = "/v1/mail", responses((status = 200)))]
async fn disable_mail(State(admin): State<Admin>) -> Answer<()> {
    admin.disable_mail().await.map(Json)
}

/// Sends a test message at once, with the stored settings.
#[utoipa::path(post, path = "/v1/mail/test", request_body = MailTest,
    responses((status = 200), (status = 400, body = Problem)))]
async fn test_mail(State(admin): State<Admin>, Json(test): Json<MailTest>) -> Answer<()> {
    admin.test_mail(test).await.map(Json)
}
