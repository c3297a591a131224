//! Comments on files, and suggestions for mentions.

use super::{
    error::{ApiError, ApiResult},
    extract::{Json, Query, User},
    model::AtPath,
};
use crate::app::App;
use axum::http::StatusCode;
use holdfast_gateway_bucket::admission::Work;
use holdfast_gateway_teamwork::{self as teamwork, Added, open_thread};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(list_comments, add_comment, edit_comment, delete_comment))
        .routes(routes!(suggest_mentions))
}

/// A user or a group.
#[derive(Serialize, ToSchema)]
pub(super) struct Collaborator {
    /// A login, or `group:NAME`.
    user: String,
    display_name: String,
}

impl From<teamwork::Named> for Collaborator {
    fn from(named: teamwork::Named) -> Self {
        Self { user: named.subject, display_name: named.display_name }
    }
}

fn collaborators(people: Vec<teamwork::Named>) -> Vec<Collaborator> {
    people.into_iter().map(Collaborator::from).collect()
}

#[derive(Serialize, ToSchema)]
struct Comment {
    id: String,
    author: Collaborator,
    /// Plain text.
    text: String,
    /// The mentioned people who could read the file.
    mentions: Vec<Collaborator>,
    created_ms: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    edited_ms: Option<u64>,
    can_edit: bool,
    can_delete: bool,
    /// The comment is about a deleted file that had the same name. Only its author and the space's owner see it.
    earlier_file: bool,
}

impl From<teamwork::Comment> for Comment {
    fn from(comment: teamwork::Comment) -> Self {
        Self {
            id: comment.id,
            author: comment.author.into(),
            text: comment.text,
            mentions: collaborators(comment.mentions),
            created_ms: comment.created_ms,
            edited_ms: comment.edited_ms,
            can_edit: comment.can_edit,
            can_delete: comment.can_delete,
            earlier_file: comment.earlier_file,
        }
    }
}

#[derive(Serialize, ToSchema)]
struct SavedComment {
    comment: Comment,
    /// Mentioned people who were not notified, because they cannot read the file.
    not_notified: Vec<Collaborator>,
}

impl From<teamwork::SavedComment> for SavedComment {
    fn from(saved: teamwork::SavedComment) -> Self {
        Self { comment: saved.comment.into(), not_notified: collaborators(saved.not_notified) }
    }
}

/// List the comments of a file, oldest first
#[utoipa::path(get, path = "/comments", params(AtPath), responses((status = 200, body = Vec<Comment>)))]
async fn list_comments(user: User, Query(at): Query<AtPath>) -> ApiResult<Json<Vec<Comment>>> {
    let _turn = user.reserve(Work::Listing).await?;
    let space = user.open(&at.space).await?;
    let thread = open_thread(&user.files, &user.caller, &space, at.path.as_bytes()).await?;
    Ok(Json(thread.list().await?.into_iter().map(Comment::from).collect()))
}

#[derive(Deserialize, ToSchema)]
struct NewComment {
    space: String,
    path: String,
    /// Up to 4,000 characters. `@login` mentions a person.
    text: String,
    /// A random id of up to 64 letters, digits, hyphens and underscores. With it, a repeated request adds nothing.
    id: Option<String>,
}

/// Comment on a file
#[utoipa::path(post, path = "/comments", request_body = NewComment, responses((status = 200, body = SavedComment)))]
async fn add_comment(user: User, Json(new): Json<NewComment>) -> ApiResult<Json<SavedComment>> {
    let _turn = user.reserve(Work::Listing).await?;
    let space = user.open(&new.space).await?;
    let thread = open_thread(&user.files, &user.caller, &space, new.path.as_bytes()).await?;
    match thread.add(new.id, &new.text).await? {
        Added::Saved(saved) => Ok(Json(saved.into())),
        Added::RateLimited(wait) => {
            let seconds = wait.as_secs() + 1;
            let message = format!("too many comments in a short time: try again in {seconds} s");
            Err(ApiError::rate_limited(message, seconds))
        }
    }
}

#[derive(Deserialize, ToSchema)]
struct CommentEdit {
    space: String,
    path: String,
    id: String,
    text: String,
}

/// Change your own comment
#[utoipa::path(put, path = "/comments", request_body = CommentEdit, responses((status = 200, body = SavedComment)))]
async fn edit_comment(user: User, Json(edit): Json<CommentEdit>) -> ApiResult<Json<SavedComment>> {
    let _turn = user.reserve(Work::Listing).await?;
    let space = user.open(&edit.space).await?;
    let thread = open_thread(&user.files, &user.caller, &space, edit.path.as_bytes()).await?;
    Ok(Json(thread.edit(&edit.id, &edit.text).await?.into()))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct CommentQuery {
    space: String,
    path: String,
    id: String,
}

/// Delete your own comment, or any comment in your space
#[utoipa::path(delete, path = "/comments", params(CommentQuery), responses((status = 204)))]
async fn delete_comment(user: User, Query(query): Query<CommentQuery>) -> ApiResult<StatusCode> {
    let space = user.open(&query.space).await?;
    let thread = open_thread(&user.files, &user.caller, &space, query.path.as_bytes()).await?;
    thread.delete(&query.id).await?;
    Ok(StatusCode::NO_CONTENT)
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct MentionQuery {
    space: String,
    path: String,
    /// Part of a login or a name.
    q: Option<String>,
}

/// Suggest people to mention who can read a file
#[utoipa::path(get, path = "/comments/people", params(MentionQuery), responses((status = 200, body = Vec<Collaborator>)))]
async fn suggest_mentions(
    user: User,
    Query(query): Query<MentionQuery>,
) -> ApiResult<Json<Vec<Collaborator>>> {
    let _turn = user.reserve(Work::Listing).await?;
    let space = user.open(&query.space).await?;
    let thread = open_thread(&user.files, &user.caller, &space, query.path.as_bytes()).await?;
    Ok(Json(collaborators(thread.suggest(query.q.as_deref().unwrap_or_default()).await?)))
}
