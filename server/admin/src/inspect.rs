//! Asks all hosts for what only they have: request records, the load, and their part of a bug report.

use crate::{Admin, AdminError};
use bytes::Bytes;
use futures::future::join_all;
use holdfast_core::{buffer::BufferPool, ids::HostId, roles::Role};
pub use holdfast_gateway_bucket::requests::Record;
use holdfast_gateway_bucket::requests::{Load, Requests, Top, TraceBatch, TraceFilter, TraceQuery};
use holdfast_net::{Answer, Remote, Target};
use holdfast_proto::{Done, Failure, Inspect, call::Method, failure::Code, reply};
use prometheus::{Registry, TextEncoder};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::{
    collections::{BTreeMap, HashMap},
    sync::{Arc, Mutex, OnceLock, PoisonError},
    time::Duration,
};
use utoipa::{IntoParams, ToSchema};

/// A host that takes longer is left out, so that one that is down does not stall a trace.
const TIMEOUT: Duration = Duration::from_secs(2);
const REPORT_TIMEOUT: Duration = Duration::from_secs(10);

/// Records in one page of a trace. The gateways share them, but each gets at least [`RECORDS_OF_ONE_MIN`].
const RECORDS_MAX: usize = 1000;
const RECORDS_OF_ONE_MIN: usize = 20;

/// The payload of [`Inspect`].
#[derive(Serialize, Deserialize)]
enum Question {
    Trace(TraceQuery),
    Top,
    Report,
}

/// A host's side of [`Inspect`].
#[derive(Default)]
pub struct Inspector {
    registry: Registry,
    configuration: BTreeMap<String, String>,
    /// Set once the host serves as a gateway.
    pub requests: OnceLock<Arc<Requests>>,
}

impl Inspector {
    /// `configuration` must have no secrets.
    pub fn new(registry: Registry, configuration: BTreeMap<String, String>) -> Self {
        Self { registry, configuration, requests: OnceLock::new() }
    }

    /// It can take milliseconds, so call it on a blocking thread.
    ///
    /// # Errors
    /// If the question is unknown, or is for a gateway that has not started.
    pub fn answer(&self, payload: &[u8]) -> Answer {
        let requests =
            || self.requests.get().ok_or_else(|| Failure::new(Code::Stopping, "the gateway is starting"));
        let question = serde_json::from_slice(payload)
            .map_err(|error| Failure::new(Code::BadRequest, error.to_string()))?;
        let json = match question {
            Question::Trace(query) => serde_json::to_vec(&requests()?.trace(&query)),
            Question::Top => serde_json::to_vec(&requests()?.top()),
            Question::Report => serde_json::to_vec(&self.report()),
        };
        let json = json.map_err(|error| Failure::new(Code::Internal, error.to_string()))?;
        Ok((reply::Result::Done(Done {}), json.into()))
    }

    /// Metrics by bucket are left out, because a personal space is named after its user.
    fn report(&self) -> HostReport {
        let text = TextEncoder::new().encode_to_string(&self.registry.gather()).unwrap_or_default();
        let metrics = text.lines().filter(|line| !line.starts_with('#') && !line.contains("bucket=\""));
        HostReport {
            configuration: self.configuration.clone(),
            metrics: metrics.map(str::to_owned).collect(),
        }
    }
}

/// Connections to hosts, each with its address. A trace calls every gateway several times a second.
pub(crate) type Connections = Arc<Mutex<HashMap<HostId, (String, Remote)>>>;

/// A host whose answer is missing.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct SilentHost {
    pub host: String,
    pub error: String,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct TracePosition {
    /// The `next` of the previous page. Without it the trace begins now, and the page is empty. A trace ends ten seconds
    /// after its last request.
    pub after: Option<String>,
    /// Returns the latest denied, throttled and failed requests, which gateways keep without a trace.
    pub recent: Option<bool>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct TracePage {
    /// In the order of their start.
    pub requests: Vec<Record>,
    pub next: String,
    /// At most this many matching requests are missing, because they came faster than they were read.
    pub dropped: u64,
    pub silent: Vec<SilentHost>,
}

#[derive(Clone, Copy, Default, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum TopOrder {
    #[default]
    Requests,
    Bytes,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct TopQuery {
    #[param(inline)]
    pub by: Option<TopOrder>,
    /// Rows in each list: 10 by default, and 100 at most.
    pub limit: Option<usize>,
}

/// The requests that ended in the last minute, on all gateways.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct TopShown {
    #[serde(flatten)]
    pub top: Top,
    pub silent: Vec<SilentHost>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct HostReport {
    pub configuration: BTreeMap<String, String>,
    /// In Prometheus's text format.
    pub metrics: Vec<String>,
}

#[derive(Serialize, ToSchema)]
pub struct HostReports {
    pub hosts: BTreeMap<String, HostReport>,
    pub silent: Vec<SilentHost>,
}

/// Reads `HOST:NUMBER,…`.
fn parse_cursor(text: &str) -> Option<BTreeMap<HostId, u64>> {
    let pair = |pair: &str| {
        let (host, number) = pair.split_once(':')?;
        Some((HostId(host.parse().ok()?), number.parse().ok()?))
    };
    text.split(',').filter(|pair| !pair.is_empty()).map(pair).collect()
}

impl Admin {
    /// Asks the gateways, or all hosts. `question` gets a host and the number of hosts.
    async fn inspect<T: DeserializeOwned>(
        &self,
        only_gateways: bool,
        question: impl Fn(HostId, usize) -> Question,
    ) -> Result<(Vec<(HostId, String, T)>, Vec<SilentHost>), AdminError> {
        let topology = self.meta.refresh().await?;
        let hosts = topology
            .hosts
            .iter()
            .filter(|(_, host)| !host.revoked && (!only_gateways || host.roles.has(Role::Gateway)));
        let (hosts, mut calls): (Vec<_>, _) = (hosts.collect(), Vec::new());
        for (id, host) in &hosts {
            let (remote, payload) =
                (self.connection(*id, &host.address), serde_json::to_vec(&question(*id, hosts.len())));
            calls.push(async move {
                let payload = Bytes::from(payload.map_err(|error| error.to_string())?);
                let timeout = if only_gateways { TIMEOUT } else { REPORT_TIMEOUT };
                let answer = remote.call(Method::Inspect(Inspect {}), payload, timeout).await;
                let (_, json) =
                    answer.map_err(|error| format!("it is down, or runs an older release ({error})"))?;
                serde_json::from_slice::<T>(&json).map_err(|error| error.to_string())
            });
        }
        let (mut answers, mut silent) = (Vec::new(), Vec::new());
        for ((id, host), answer) in hosts.into_iter().zip(join_all(calls).await) {
            match answer {
                Ok(answer) => answers.push((*id, host.name.clone(), answer)),
                Err(error) => silent.push(SilentHost { host: host.name.clone(), error }),
            }
        }
        Ok((answers, silent))
    }

    fn connection(&self, id: HostId, address: &str) -> Remote {
        let mut connections = self.connections.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, remote)) = connections.get(&id).filter(|(known, _)| known == address) {
            return remote.clone();
        }
        let remote = Remote::new(self.tls.clone(), Target::Host(id), address.to_owned(), BufferPool::new(0));
        connections.insert(id, (address.to_owned(), remote.clone()));
        remote
    }

    /// The requests of all gateways since the previous page.
    pub async fn trace(&self, filter: TraceFilter, position: TracePosition) -> Result<TracePage, AdminError> {
        let cursor = parse_cursor(position.after.as_deref().unwrap_or_default());
        let mut cursor = cursor.ok_or_else(|| {
            AdminError::invalid("`after` must be the value of `next` from the previous page")
        })?;
        let question = |host, hosts: usize| {
            let (limit, recent) =
                ((RECORDS_MAX / hosts).max(RECORDS_OF_ONE_MIN), position.recent == Some(true));
            Question::Trace(TraceQuery {
                filter: filter.clone(),
                recent,
                after: cursor.get(&host).copied(),
                limit,
            })
        };
        let (batches, silent) = self.inspect::<TraceBatch>(true, question).await?;
        let (mut requests, mut dropped) = (Vec::new(), 0);
        for (id, gateway, batch) in batches {
            cursor.insert(id, batch.next);
            dropped += batch.dropped;
            requests.extend(
                batch.requests.into_iter().map(|record| Record { gateway: gateway.clone(), ..record }),
            );
        }
        requests.sort_by_key(|record| record.time_ms);
        let next =
            cursor.iter().map(|(host, number)| format!("{}:{number}", host.0)).collect::<Vec<_>>().join(",");
        Ok(TracePage { requests, next, dropped, silent })
    }

    /// The busiest buckets, users, keys and addresses.
    pub async fn top(&self, query: TopQuery) -> Result<TopShown, AdminError> {
        let (answers, silent) = self.inspect::<Top>(true, |_, _| Question::Top).await?;
        let tops: Vec<Top> = answers.into_iter().map(|(.., top)| top).collect();
        let rank: fn(&Load) -> u64 = match query.by.unwrap_or_default() {
            TopOrder::Requests => |load| load.requests,
            TopOrder::Bytes => Load::bytes,
        };
        Ok(TopShown { top: Top::merge(&tops, rank, query.limit.unwrap_or(10).clamp(1, 100)), silent })
    }

    /// Each host's configuration and metrics.
    pub async fn host_reports(&self) -> Result<HostReports, AdminError> {
        let (answers, silent) = self.inspect(false, |_, _| Question::Report).await?;
        Ok(HostReports {
            hosts: answers.into_iter().map(|(_, name, report)| (name, report)).collect(),
            silent,
        })
    }
}
