//! Streams the changes of a space as server-sent events.

use super::{
    error::{ApiError, ApiResult},
    extract::{Query, User},
    model::Entry,
};
use crate::app::App;
use axum::{
    extract::State,
    http::StatusCode,
    response::{
        IntoResponse, Response,
        sse::{Event, Sse},
    },
};
use futures::{StreamExt, stream};
use holdfast_gateway_files::{self as files, ChangePage, Space};
use serde::{Deserialize, Serialize};
use std::time::Duration;
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

/// An idle stream sends an empty event this often, so that proxies keep it open.
const HEARTBEAT: Duration = Duration::from_secs(20);

/// The least time between two events once the stream has caught up. A burst of changes then makes few events.
const SPACING: Duration = Duration::from_millis(100);

const CHANGES_PER_EVENT: u32 = 1000;

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new().routes(routes!(follow_changes))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct EventsQuery {
    space: String,
    /// From a listing or an earlier event.
    cursor: u64,
}

/// The entry is now in the folder with the id `parent`. Without `entry`, it is gone from the space.
#[derive(Serialize, ToSchema)]
struct EntryChange {
    id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    parent: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    entry: Option<Entry>,
}

#[derive(Serialize, ToSchema)]
struct Changes {
    cursor: u64,
    /// Changes were missed: list the folder again.
    reset: bool,
    changes: Vec<EntryChange>,
}

impl From<ChangePage> for Changes {
    fn from(page: ChangePage) -> Self {
        let convert = |change| match change {
            files::EntryChange::Updated(entry) | files::EntryChange::Moved(entry) => Some(EntryChange {
                id: entry.node.to_string(),
                parent: entry.parent.or(page.root).map(|node| node.to_string()),
                entry: Some(entry.into()),
            }),
            files::EntryChange::Removed(node) | files::EntryChange::Left(node) => {
                Some(EntryChange { id: node.to_string(), parent: None, entry: None })
            }
            files::EntryChange::MovedAgain(_) => None,
        };
        let cursor = if page.lost { page.head } else { page.next };
        Self { cursor, reset: page.lost, changes: page.changes.into_iter().filter_map(convert).collect() }
    }
}

struct Follower {
    space: Space,
    cursor: u64,
    has_caught_up: bool,
}

impl Follower {
    async fn next(&mut self) -> files::Result<Changes> {
        if self.has_caught_up {
            tokio::time::sleep(SPACING).await;
            self.space.wait_for_change(self.cursor, HEARTBEAT).await;
        }
        // The user's access may have ended meanwhile.
        let closed = self.space.closed_digest();
        self.space = self.space.reopen().await?;
        let mut page = self.space.changes(self.cursor, CHANGES_PER_EVENT).await?;
        page.lost |= closed != self.space.closed_digest();
        let head = page.head;
        let changes = Changes::from(page);
        (self.cursor, self.has_caught_up) = (changes.cursor, changes.cursor >= head);
        Ok(changes)
    }
}

/// Follow the changes of a space
///
/// Server-sent events. The stream ends when the user's access does.
#[utoipa::path(get, path = "/events", params(EventsQuery),
    responses((status = 200, body = Changes, content_type = "text/event-stream")))]
async fn follow_changes(
    State(app): State<App>,
    user: User,
    Query(query): Query<EventsQuery>,
) -> ApiResult<Response> {
    let space = user.open(&query.space).await?;
    let Some(seat) = app.streams.take(user.caller.user) else {
        let text = "you have too many Holdfast tabs open: close some";
        return Err(ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "busy", text));
    };
    let follower = Follower { space, cursor: query.cursor, has_caught_up: false };
    let events = stream::unfold((follower, seat), |(mut follower, seat)| async move {
        let changes =
            follower.next().await.inspect_err(|error| tracing::debug!(%error, "event stream closed"));
        Some((Event::default().json_data(changes.ok()?), (follower, seat)))
    });
    let mut stopped = app.stopped;
    let events = events.take_until(async move { stopped.wait_for(|stopped| *stopped).await.is_ok() });
    // The header keeps nginx from buffering the stream.
    Ok(([("x-accel-buffering", "no")], Sse::new(events)).into_response())
}
