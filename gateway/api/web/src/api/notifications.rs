//! A user's notifications, and the preferences for them.

use super::{
    error::{ApiError, ApiResult},
    extract::{Json, Query, User},
};
use crate::app::App;
use holdfast_core::ids::NodeId;
use holdfast_gateway_files::GatewayError;
use holdfast_gateway_identity::{Identities, groups};
use holdfast_gateway_inbox::{self as inbox, Channels, Event, Language};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

/// Notifications in one page. Each comment among them costs an access check.
const PAGE_MAX: usize = 30;

/// Ids in one request. No list is longer.
const IDS_MAX: usize = 200;

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(list_notifications))
        .routes(routes!(count_unread_notifications))
        .routes(routes!(mark_notifications_read))
        .routes(routes!(get_preferences, set_preferences))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct NotificationQuery {
    /// The `next` of the page before.
    before: Option<u64>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum NotificationKind {
    Shared,
    Mentioned,
    Commented,
    Uploaded,
    Quota,
    UnusualChanges,
    NewFiles,
}

#[derive(Serialize, ToSchema)]
struct NotificationTarget {
    /// For /files/by-id. A whole space has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<String>,
    /// The space to open if there is no `id`.
    #[serde(skip_serializing_if = "Option::is_none")]
    space: Option<String>,
    /// The name at the time of the notification.
    name: String,
    is_folder: bool,
}

#[derive(Serialize, ToSchema)]
struct Notification {
    id: u64,
    at_ms: u64,
    read: bool,
    kind: NotificationKind,
    /// The user who shared, commented or made the unusual changes.
    #[serde(skip_serializing_if = "Option::is_none")]
    by: Option<String>,
    /// That user's display name.
    #[serde(skip_serializing_if = "Option::is_none")]
    by_name: Option<String>,
    /// Absent for the quota of a user or a team.
    #[serde(skip_serializing_if = "Option::is_none")]
    target: Option<NotificationTarget>,
    #[serde(skip_serializing_if = "Option::is_none")]
    can_edit: Option<bool>,
    /// The comment's id.
    #[serde(skip_serializing_if = "Option::is_none")]
    comment: Option<String>,
    /// Absent if the user can no longer reach the file.
    #[serde(skip_serializing_if = "Option::is_none")]
    excerpt: Option<String>,
    /// The name that a visitor gave. It is not verified.
    #[serde(skip_serializing_if = "Option::is_none")]
    sender: Option<String>,
    /// The number of uploaded or new files, or of those affected so far by unusual changes.
    #[serde(skip_serializing_if = "Option::is_none")]
    files: Option<u64>,
    /// The group that the quota belongs to.
    #[serde(skip_serializing_if = "Option::is_none")]
    team: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    used_bytes: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    quota_bytes: Option<u64>,
    /// The device that made unusual changes.
    #[serde(skip_serializing_if = "Option::is_none")]
    device: Option<String>,
    /// The time just before they began.
    #[serde(skip_serializing_if = "Option::is_none")]
    since_ms: Option<u64>,
}

impl Notification {
    fn new(stored: inbox::Notification, identities: &Identities) -> Self {
        let event = stored.event;
        let base = Self {
            id: stored.id,
            at_ms: stored.at_ms,
            read: stored.read,
            kind: NotificationKind::Shared,
            by: event.actor().map(|user| identities.shown_login(user)),
            by_name: event.actor().map(|user| identities.display_name(user)),
            target: event.target().map(|target| NotificationTarget {
                id: (target.node != 0).then(|| target.node.to_string()),
                space: (target.node == 0).then(|| target.bucket.clone()),
                name: target.name.clone(),
                is_folder: target.is_folder,
            }),
            can_edit: None,
            comment: None,
            excerpt: None,
            sender: None,
            files: None,
            team: None,
            used_bytes: None,
            quota_bytes: None,
            device: None,
            since_ms: None,
        };
        match event {
            Event::Shared { can_edit, .. } => Self { can_edit: Some(can_edit), ..base },
            Event::Mentioned { comment, excerpt, .. } => Self {
                kind: NotificationKind::Mentioned,
                comment: Some(comment),
                excerpt: Some(excerpt),
                ..base
            },
            Event::Commented { comment, excerpt, .. } => Self {
                kind: NotificationKind::Commented,
                comment: Some(comment),
                excerpt: Some(excerpt),
                ..base
            },
            Event::Uploaded { sender, files, .. } => {
                Self { kind: NotificationKind::Uploaded, sender, files: Some(files), ..base }
            }
            Event::NewFiles { files, .. } => {
                Self { kind: NotificationKind::NewFiles, files: Some(files), ..base }
            }
            Event::UnusualChanges { user, device, files, since_ms, .. } => Self {
                kind: NotificationKind::UnusualChanges,
                by_name: Some(identities.display_name(&user)),
                by: Some(identities.shown_login(&user)),
                device: identities.alias_of(&user).is_none().then_some(device),
                files: Some(files),
                since_ms: Some(since_ms),
                ..base
            },
            Event::QuotaNearlyFull { owner, used, quota, .. } => Self {
                kind: NotificationKind::Quota,
                team: groups::name_of(&owner).map(str::to_owned),
                used_bytes: Some(used),
                quota_bytes: Some(quota),
                ..base
            },
        }
    }
}

#[derive(Serialize, ToSchema)]
struct NotificationPage {
    /// Newest first.
    notifications: Vec<Notification>,
    /// In all pages.
    unread: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<u64>,
}

#[derive(Serialize, ToSchema)]
struct UnreadNotifications {
    unread: u64,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct ReadNotifications {
    /// Without it, all notifications are marked.
    ids: Option<Vec<u64>>,
}

/// Where the user gets one kind of notification.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NotificationChannels {
    app: bool,
    mail: bool,
}

#[derive(Serialize, ToSchema)]
struct Preferences {
    /// `en` or `de`, or `auto`: the app follows the browser, and mail is in English.
    language: String,
    shares: NotificationChannels,
    mentions: NotificationChannels,
    comments: NotificationChannels,
    uploads: NotificationChannels,
    quota: NotificationChannels,
    /// For administrators. Only `mail` has an effect.
    health: NotificationChannels,
    /// A mail server is set up.
    mail_available: bool,
    /// The user has an email address.
    has_address: bool,
}

/// A field that is left out keeps its value.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct PreferencesChange {
    /// `en`, `de` or `auto`.
    language: Option<String>,
    shares: Option<NotificationChannels>,
    mentions: Option<NotificationChannels>,
    comments: Option<NotificationChannels>,
    uploads: Option<NotificationChannels>,
    quota: Option<NotificationChannels>,
    health: Option<NotificationChannels>,
}

impl Preferences {
    fn new(stored: inbox::Preferences, user: &User) -> Self {
        let identities = user.files.gateway().identities.directory.now();
        let shown = |Channels { app, mail }: Channels| NotificationChannels { app, mail };
        Self {
            language: stored.language.map_or("auto", Language::code).to_owned(),
            shares: shown(stored.shares),
            mentions: shown(stored.mentions),
            comments: shown(stored.comments),
            uploads: shown(stored.uploads),
            quota: shown(stored.quota),
            health: shown(stored.health),
            mail_available: inbox::mail::settings(&identities).is_some(),
            has_address: identities.user(&user.caller.user).is_some_and(|known| known.user.email.is_some()),
        }
    }
}

/// List the user's notifications
#[utoipa::path(get, path = "/notifications", params(NotificationQuery), responses((status = 200, body = NotificationPage)))]
async fn list_notifications(
    user: User,
    Query(query): Query<NotificationQuery>,
) -> ApiResult<Json<NotificationPage>> {
    user.files.identify(&user.caller).await?;
    let gateway = user.files.gateway();
    let mut stored =
        inbox::notifications(gateway.meta(), &user.caller.user).await.map_err(GatewayError::from)?;
    let unread = stored.iter().filter(|entry| !entry.read).count() as u64;
    stored.retain(|entry| query.before.is_none_or(|before| entry.id < before));
    let next = (stored.len() > PAGE_MAX).then(|| stored[PAGE_MAX - 1].id);
    stored.truncate(PAGE_MAX);
    let identities = gateway.identities.directory.now();
    let (mut notifications, mut reachable) = (Vec::new(), BTreeMap::new());
    for entry in stored {
        let node = entry.event.target().map_or(0, |target| target.node);
        let mut shown = Notification::new(entry, &identities);
        if shown.excerpt.is_some() {
            let is_reachable = match reachable.get(&node).copied() {
                Some(known) => known,
                None => user.files.locate(&user.caller, NodeId(node)).await.is_ok(),
            };
            reachable.insert(node, is_reachable);
            shown.excerpt = shown.excerpt.filter(|_| is_reachable);
        }
        notifications.push(shown);
    }
    Ok(Json(NotificationPage { notifications, unread, next }))
}

/// Count the unread notifications
#[utoipa::path(get, path = "/notifications/unread", responses((status = 200, body = UnreadNotifications)))]
async fn count_unread_notifications(user: User) -> ApiResult<Json<UnreadNotifications>> {
    user.files.identify(&user.caller).await?;
    let unread = inbox::unread_count(user.files.gateway().meta(), &user.caller.user).await;
    Ok(Json(UnreadNotifications { unread: unread.map_err(GatewayError::from)? }))
}

/// Mark some or all notifications as read
#[utoipa::path(post, path = "/notifications/read", request_body = ReadNotifications, responses((status = 200, body = UnreadNotifications)))]
async fn mark_notifications_read(
    user: User,
    Json(given): Json<ReadNotifications>,
) -> ApiResult<Json<UnreadNotifications>> {
    user.files.identify(&user.caller).await?;
    if given.ids.as_ref().is_some_and(|ids| ids.len() > IDS_MAX) {
        return Err(ApiError::invalid(format!("give at most {IDS_MAX} ids, or leave ids out to mark all")));
    }
    let unread = inbox::mark_read(user.files.gateway().meta(), &user.caller.user, given.ids).await;
    Ok(Json(UnreadNotifications { unread: unread.map_err(GatewayError::from)? }))
}

/// Show the user's language and notification settings
#[utoipa::path(get, path = "/account/preferences", responses((status = 200, body = Preferences)))]
async fn get_preferences(user: User) -> ApiResult<Json<Preferences>> {
    user.files.identify(&user.caller).await?;
    let stored = inbox::preferences(user.files.gateway().meta(), &user.caller.user).await;
    Ok(Json(Preferences::new(stored.map_err(GatewayError::from)?, &user)))
}

/// Change the user's language or notification settings
#[utoipa::path(put, path = "/account/preferences", request_body = PreferencesChange, responses((status = 200, body = Preferences)))]
async fn set_preferences(user: User, Json(given): Json<PreferencesChange>) -> ApiResult<Json<Preferences>> {
    user.files.identify(&user.caller).await?;
    let language = given.language.as_deref().map(Language::from_code);
    if language == Some(None) && given.language.as_deref() != Some("auto") {
        return Err(ApiError::invalid("the language must be en, de or auto"));
    }
    let change = |stored: &mut inbox::Preferences| {
        stored.language = language.unwrap_or(stored.language);
        for (channels, wanted) in [
            (&mut stored.shares, &given.shares),
            (&mut stored.mentions, &given.mentions),
            (&mut stored.comments, &given.comments),
            (&mut stored.uploads, &given.uploads),
            (&mut stored.quota, &given.quota),
            (&mut stored.health, &given.health),
        ] {
            if let Some(wanted) = wanted {
                *channels = Channels { app: wanted.app, mail: wanted.mail };
            }
        }
    };
    let stored = inbox::set_preferences(user.files.gateway().meta(), &user.caller.user, change).await;
    Ok(Json(Preferences::new(stored.map_err(GatewayError::from)?, &user)))
}
