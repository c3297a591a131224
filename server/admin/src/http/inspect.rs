//! The routes that show who sends requests, why they fail, and what fills a bucket.

use super::{Answer, Problem, SignedIn};
use crate::{
    Admin, AdminError, Code,
    contents::{ContentsPage, ContentsQuery},
    inspect::{HostReports, TopQuery, TopShown, TracePage, TracePosition},
};
use axum::{
    Extension, Json,
    extract::{Path, Query, State},
};
use holdfast_gateway_bucket::requests::TraceFilter;
use std::time::{Duration, Instant};
use utoipa_axum::{router::OpenApiRouter, routes};

const CONSOLE_SCAN_TIME: Duration = Duration::from_secs(25);

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new()
        .routes(routes!(trace))
        .routes(routes!(top))
        .routes(routes!(host_reports))
        .routes(routes!(bucket_contents))
}

/// The requests of all gateways since the previous page. They have file names, so the console cannot read them.
#[utoipa::path(get, path = "/v1/trace", params(TraceFilter, TracePosition),
    responses((status = 200, body = TracePage), (status = 400, body = Problem)))]
async fn trace(
    State(admin): State<Admin>,
    Query(filter): Query<TraceFilter>,
    Query(position): Query<TracePosition>,
) -> Answer<TracePage> {
    admin.trace(filter, position).await.map(Json)
}

/// The busiest buckets, users, keys and addresses of the last minute.
#[utoipa::path(get, path = "/v1/top", params(TopQuery), responses((status = 200, body = TopShown)))]
async fn top(State(admin): State<Admin>, Query(query): Query<TopQuery>) -> Answer<TopShown> {
    admin.top(query).await.map(Json)
}

/// Each host's configuration and metrics, without secrets, for a bug report.
#[utoipa::path(get, path = "/v1/host-reports", responses((status = 200, body = HostReports)))]
async fn host_reports(State(admin): State<Admin>) -> Answer<HostReports> {
    admin.host_reports().await.map(Json)
}

/// Splits a bucket's usage into current data, old versions, the trash and unfinished uploads. It scans all versions.
#[utoipa::path(get, path = "/v1/buckets/{bucket}/usage", params(("bucket" = String, Path), ContentsQuery),
    responses((status = 200, body = ContentsPage), (status = 404, body = Problem)))]
async fn bucket_contents(
    State(admin): State<Admin>,
    Path(name): Path<String>,
    Query(query): Query<ContentsQuery>,
    console: Option<Extension<SignedIn>>,
) -> Answer<ContentsPage> {
    if console.is_none() {
        return admin.bucket_contents(&name, query).await.map(Json);
    }
    if query.prefix.is_some() || query.after.is_some() {
        return Err(AdminError::new(
            Code::Forbidden,
            "the console cannot ask about folders: use \"holdfast usage\"",
        ));
    }
    // A cursor has a file's name, so the console gets the sum of all pages.
    let (began, mut page) = (Instant::now(), admin.bucket_contents(&name, query).await?);
    while let Some(after) = page.next.take() {
        if began.elapsed() > CONSOLE_SCAN_TIME {
            let text = format!("this bucket is too large to scan here: run \"holdfast usage {name}\"");
            return Err(AdminError::new(Code::Conflict, text));
        }
        let more = admin.bucket_contents(&name, ContentsQuery { prefix: None, after: Some(after) }).await?;
        page.versions.add(more.versions);
        page.next = more.next;
    }
    page.folders.clear();
    Ok(Json(page))
}
