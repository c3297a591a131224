//! The chart of changes, and restores to a point in time.

use super::{
    error::{ApiError, ApiResult},
    extract::{Json, Query, User},
    model::path_text,
};
use crate::app::App;
use axum::{extract::State, http::StatusCode};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_files::{Author, Authors, Failure, Foreseen, RestoreReport, RewindRequest, Timeline};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

/// Paths and authors that a response names.
const FAILURES_MAX: usize = 1000;
const CHANGES_MAX: usize = 200;
const AUTHORS_MAX: usize = 200;

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(rewind))
        .routes(routes!(preview_rewind))
        .routes(routes!(chart_changes))
}

fn authors(caller: &User, user: Option<String>, device: Option<String>) -> ApiResult<Option<Authors>> {
    if user.is_none() && device.is_some() {
        return Err(ApiError::invalid("a device needs its user: add the field user"));
    }
    let identities = caller.files.gateway().identities.directory.now();
    Ok(user.map(|user| match identities.anonymized_as(&user) {
        Some(user) => Authors { user, device: None },
        None => Authors { user, device },
    }))
}

#[derive(Deserialize, ToSchema)]
struct Rewind {
    space: String,
    path: String,
    at_ms: u64,
    /// Undoes only the changes of this user.
    user: Option<String>,
    /// With `user`, only those from this device.
    device: Option<String>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum RewindReason {
    Erased,
    Pruned,
    Thinned,
    ChangedMeanwhile,
    EditedByOthers,
    NameTaken,
    Refused,
    BeforePeriod,
    Unencrypted,
    OutOfReach,
    WouldReveal,
    Restricted,
}

#[derive(Serialize, ToSchema)]
struct RewindFailure {
    path: String,
    reason: RewindReason,
}

impl From<(Vec<u8>, Failure)> for RewindFailure {
    fn from((path, failure): (Vec<u8>, Failure)) -> Self {
        let reason = match failure {
            Failure::Erased => RewindReason::Erased,
            Failure::Pruned => RewindReason::Pruned,
            Failure::Thinned => RewindReason::Thinned,
            Failure::ChangedMeanwhile => RewindReason::ChangedMeanwhile,
            Failure::EditedByOthers => RewindReason::EditedByOthers,
            Failure::NameTaken => RewindReason::NameTaken,
            Failure::Refused => RewindReason::Refused,
            Failure::BeforePeriod => RewindReason::BeforePeriod,
            Failure::Unencrypted => RewindReason::Unencrypted,
            Failure::OutOfReach => RewindReason::OutOfReach,
            Failure::WouldReveal => RewindReason::WouldReveal,
            Failure::Restricted => RewindReason::Restricted,
        };
        Self { path: path_text(path), reason }
    }
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum RewindAction {
    Restore,
    Move,
    Remove,
}

#[derive(Serialize, ToSchema)]
struct RewindChange {
    path: String,
    action: RewindAction,
    /// The present path, if it differs.
    #[serde(skip_serializing_if = "Option::is_none")]
    from: Option<String>,
}

impl From<Foreseen> for RewindChange {
    fn from(Foreseen { from, to, restores }: Foreseen) -> Self {
        let Some(to) = to else {
            return Self {
                path: path_text(from.unwrap_or_default()),
                action: RewindAction::Remove,
                from: None,
            };
        };
        let action = if restores { RewindAction::Restore } else { RewindAction::Move };
        Self { from: from.filter(|from| *from != to).map(path_text), path: path_text(to), action }
    }
}

#[derive(Default, Serialize, ToSchema)]
struct Rewound {
    /// Nothing failed, and all renames are undone.
    complete: bool,
    /// The protection period covers the time. Otherwise only versions and the trash were searched.
    exact: bool,
    /// Files that were changed.
    files: u64,
    /// Of these, files that did not exist at that time, and went to the trash.
    removed: u64,
    /// Renames that were undone, and folders that were removed or created again.
    names: u64,
    /// Files and folders that are not as they were.
    failed: u64,
    /// The first 1,000 of them.
    failures: Vec<RewindFailure>,
    /// Of the failures, files whose version of that time is no longer kept.
    unavailable: u64,
    /// Up to 1,000 paths of the other failures.
    skipped: Vec<String>,
    /// The history of renames may not reach back to that time.
    renames_incomplete: bool,
    /// In a preview, the first 200 changes.
    changes: Vec<RewindChange>,
    /// A rewind to this time undoes this one.
    started_ms: u64,
}

impl Rewound {
    fn add(&mut self, report: RestoreReport) {
        self.started_ms = report.undo_ms.unwrap_or(self.started_ms);
        self.files += u64::from(report.files);
        self.removed += u64::from(report.removed);
        self.names += u64::from(report.names);
        self.failed += report.failures.len() as u64;
        self.unavailable += u64::from(report.count(&[Failure::Erased, Failure::Pruned, Failure::Thinned]));
        self.renames_incomplete |= report.is_cut;
        self.complete = self.failed == 0 && !self.renames_incomplete;
        self.skipped.extend(report.skipped().take(FAILURES_MAX - self.skipped.len()).map(path_text));
        self.failures
            .extend(report.failures.into_iter().take(FAILURES_MAX - self.failures.len()).map(Into::into));
        self.changes
            .extend(report.foreseen.into_iter().take(CHANGES_MAX - self.changes.len()).map(Into::into));
    }
}

async fn run(user: User, given: Rewind, is_preview: bool) -> ApiResult<Json<Rewound>> {
    let authors = authors(&user, given.user, given.device)?;
    let request = RewindRequest { at_ms: given.at_ms, path: given.path.into_bytes(), authors, is_preview };
    let mut result = Rewound { started_ms: unix_ms().saturating_sub(1), ..Rewound::default() };
    let mut next = Some(Vec::new());
    while let Some(after) = next {
        let mut report = user.rewinder(&given.space).await?.step(&request, after).await?;
        (next, result.exact) = (report.after.take(), report.is_exact);
        result.add(report);
    }
    if !result.exact {
        let mut names = user.open(&given.space).await?.restore_names(&request.path, request.at_ms).await?;
        while let Some(report) = names.step().await? {
            result.add(report);
        }
    }
    Ok(Json(result))
}

/// Restore a folder to a point in time
///
/// The restore runs to its end even if the client disconnects. Check `complete` in the result.
#[utoipa::path(post, path = "/rewind", request_body = Rewind, responses((status = 200, body = Rewound)))]
async fn rewind(State(app): State<App>, user: User, Json(request): Json<Rewind>) -> ApiResult<Json<Rewound>> {
    let busy = |text| ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "busy", text);
    let Some(seat) = app.restores.take(user.caller.user.clone()) else {
        return Err(busy("another restore of yours is still running: try again when it has finished"));
    };
    let task = tokio::spawn(async move {
        let _seat = seat;
        run(user, request, false).await
    });
    task.await.map_err(|_| busy("the restore was interrupted: run it again"))?
}

/// Show what a restore within the protection period would change
#[utoipa::path(post, path = "/rewind/preview", request_body = Rewind, responses((status = 200, body = Rewound)))]
async fn preview_rewind(user: User, Json(request): Json<Rewind>) -> ApiResult<Json<Rewound>> {
    run(user, request, true).await
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct ChangesQuery {
    space: String,
    start_ms: u64,
    /// The length of a slot. There can be 1,000 until now.
    slot_ms: u64,
    /// The slots count only the changes of this user.
    user: Option<String>,
    device: Option<String>,
}

#[derive(Serialize, ToSchema)]
struct ChangeSlot {
    start_ms: u64,
    added: u64,
    changed: u64,
    moved: u64,
    deleted: u64,
}

#[derive(Serialize, ToSchema)]
struct ChangeAuthor {
    user: String,
    /// The user's display name.
    name: String,
    /// `S3` stands for all of the user's keys.
    device: String,
    changes: u64,
    /// The device is signed in, and the caller may sign it out.
    can_sign_out: bool,
}

#[derive(Serialize, ToSchema)]
struct ChangeChart {
    /// The space's display name.
    name: String,
    /// False without a protection period, and for guests. The lists are then empty.
    protected: bool,
    days: u32,
    /// You are an administrator and the space is on a legal hold, so /holds/files works.
    may_browse: bool,
    /// The earliest time that a rewind can reach.
    #[serde(skip_serializing_if = "Option::is_none")]
    oldest_ms: Option<u64>,
    /// What the period keeps beyond the quota.
    held_bytes: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    limit_bytes: Option<u64>,
    now_ms: u64,
    /// Only those with changes.
    slots: Vec<ChangeSlot>,
    /// The 200 with the most changes.
    authors: Vec<ChangeAuthor>,
}

/// Count a space's changes by time and by author
#[utoipa::path(get, path = "/changes", params(ChangesQuery), responses((status = 200, body = ChangeChart)))]
async fn chart_changes(user: User, Query(query): Query<ChangesQuery>) -> ApiResult<Json<ChangeChart>> {
    let rewinder = user.rewinder(&query.space).await?;
    let Timeline { name, status, days, may_browse, chart } =
        rewinder.timeline(query.start_ms, query.slot_ms, authors(&user, query.user, query.device)?).await?;
    let slots = chart.slots.into_iter().map(|(number, counts)| ChangeSlot {
        start_ms: query.start_ms + number * query.slot_ms,
        added: counts.added,
        changed: counts.changed,
        moved: counts.moved,
        deleted: counts.deleted,
    });
    let mut busiest = Vec::from_iter(chart.authors);
    busiest.sort_by_key(|(_, changes)| std::cmp::Reverse(*changes));
    let identities = user.files.gateway().identities.directory.now();
    let authors = busiest.into_iter().take(AUTHORS_MAX).filter_map(|(author, changes)| {
        let Author { user: name, device } = Author::shown(&identities, &author)
            // A hired guest keeps the login here, by which those changes are undone.
            .filter(|shown| !identities.has_user(&shown.user))
            .or(Author::parse(&author))?;
        let can_sign_out = user.files.accounts().devices_named(&user.caller, &name, &device).is_ok();
        Some(ChangeAuthor { name: identities.display_name(&name), user: name, device, changes, can_sign_out })
    });
    Ok(Json(ChangeChart {
        name,
        protected: status.is_some(),
        days,
        may_browse,
        oldest_ms: status.as_ref().map(|status| status.oldest_ms),
        held_bytes: status.as_ref().map_or(0, |status| status.state.bytes),
        limit_bytes: status.and_then(|status| status.limit_bytes),
        now_ms: unix_ms(),
        slots: slots.collect(),
        authors: authors.collect(),
    }))
}
