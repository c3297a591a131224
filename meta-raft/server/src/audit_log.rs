//! Recording actions in the audit log.
//!
//! A front end runs each action inside [`Meta::audited`]. Every command that the action submits is then
//! wrapped in `Command::Audited`, so the change and its entry are one write. Members also wrap the commands
//! of operators that arrive without an event.
//!
//! Below cluster version [`AUDIT_LOG`], nothing is wrapped and an action is only written to a host's log.

use crate::{Meta, MetaError};
use holdfast_core::{seats::address_of, text::in_one_line};
use holdfast_meta_raft_machine::{
    attached::{AttachedChange, Holder},
    cluster_version::AUDIT_LOG,
    command::{Command, Outcome, Request},
    records::{AuditClass, AuditEvent},
};
use std::{
    collections::BTreeMap,
    fmt::Display,
    net::{IpAddr, SocketAddr},
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

/// The actor of whoever holds the operator identity. A colon and a login name may follow.
pub const OPERATOR: &str = "operator";

/// Failed logins that one process records in a window: from one address, and from all.
const FAILURES_OF_ADDRESS: u32 = 5;
const FAILURES_OF_ALL: u32 = 30;
const FAILURE_WINDOW: Duration = Duration::from_secs(60);

/// Entries of one user and kind that one process records in a window before it thins them out. A year of them is
/// about the log's default size.
const REPEATS_OF_ACTOR: u64 = 20;
const REPEAT_WINDOW: Duration = Duration::from_secs(60 * 60);

static REFUSALS: Mutex<ActorLimit> = Mutex::new(ActorLimit::new());
static BULK_ACTIONS: Mutex<ActorLimit> = Mutex::new(ActorLimit::new());

tokio::task_local! {
    static SCOPE: Arc<Scope>;
}

static FAILED_LOGINS: Mutex<FailureLimit> = Mutex::new(FailureLimit::new());

/// The description of an action. It must contain no secret.
#[derive(Debug, Clone)]
pub struct Action(AuditEvent);

impl Action {
    pub fn new(class: AuditClass, actor: impl Display, source: impl Display, name: impl Display) -> Self {
        let (actor, source, action) = (actor.to_string(), source.to_string(), name.to_string());
        Self(AuditEvent {
            id: rand::random(),
            class,
            actor,
            source,
            action,
            details: Vec::new(),
            error: None,
        })
    }

    /// An action of an authenticated user.
    pub fn of_user(user: &str, client: SocketAddr, name: &str) -> Self {
        Self::new(AuditClass::User, format!("user:{user}"), client.ip().to_canonical(), name)
    }

    /// Adds a detail.
    #[must_use]
    pub fn with(mut self, name: impl Display, value: impl Display) -> Self {
        self.0.details.push((name.to_string(), value.to_string()));
        self
    }

    /// `command` with this action's entry, if the cluster has an audit log at `version`. A rejection makes no entry.
    pub(crate) fn wrap(self, id: u64, command: Command, version: u32) -> Command {
        if version >= AUDIT_LOG {
            Command::audited(AuditEvent { id, ..self.0 }, Some(&command))
        } else {
            command
        }
    }
}

/// Whether the current task already runs an audited action.
pub fn is_in_action() -> bool {
    SCOPE.try_with(|_| ()).is_ok()
}

/// The action that the current task runs.
pub(crate) struct Scope {
    event: Mutex<AuditEvent>,
    /// Whether the cluster version has the audit log.
    stored: bool,
    /// Whether a command has made the entry.
    recorded: AtomicBool,
}

impl Scope {
    fn new(event: AuditEvent, stored: bool) -> Arc<Self> {
        Arc::new(Self { event: Mutex::new(event), stored, recorded: AtomicBool::new(false) })
    }

    fn event(&self) -> MutexGuard<'_, AuditEvent> {
        self.event.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Attaches the current action, if there is one, to `requests`.
    pub(crate) fn attach(requests: &mut [Request]) -> Option<Arc<Self>> {
        let scope = SCOPE.try_with(Arc::clone).ok().filter(|scope| scope.stored)?;
        for request in requests.iter_mut().filter(|request| !matches!(request.command, Command::Audited(_))) {
            request.command = Command::audited(scope.event().clone(), Some(&request.command));
        }
        Some(scope)
    }

    pub(crate) fn observe(&self, outcomes: &[Outcome]) {
        if outcomes.iter().any(|outcome| !matches!(outcome, Outcome::Rejected(_))) {
            self.recorded.store(true, Ordering::Relaxed);
        }
    }
}

/// Adds a detail to the current action, such as a generated id. Call it before the change is submitted.
pub fn add_detail(name: &str, value: impl Display) {
    let _no_action = SCOPE.try_with(|scope| {
        let mut event = scope.event();
        event.details.retain(|(other, _)| other != name);
        event.details.insert(0, (name.to_owned(), value.to_string()));
    });
}

/// Runs a preparation that is not the current action's own change, so that it does not make the action's entry.
pub async fn outside_action<T>(work: impl Future<Output = T>) -> T {
    let Ok(event) = SCOPE.try_with(|scope| scope.event().clone()) else { return work.await };
    SCOPE.scope(Scope::new(event, false), work).await
}

impl Meta {
    /// Runs `work` and records it as `action`. `describe` gives the text of a failure. The work must submit
    /// its commands from the calling task.
    ///
    /// # Errors
    /// The outer error: the metadata service did not answer before the work, or could not record a
    /// successful action that submitted no command. Credentials that the work made must not be handed out.
    pub async fn audited<T, E>(
        &self,
        action: Action,
        work: impl Future<Output = Result<T, E>>,
        describe: impl FnOnce(&E) -> String,
    ) -> Result<Result<T, E>, MetaError> {
        let stored = self.has_version(AUDIT_LOG).await?;
        let scope = Scope::new(action.0, stored);
        let result = SCOPE.scope(scope.clone(), Box::pin(work)).await;
        let event = scope.event().clone();
        match result.as_ref().err().map(describe) {
            // With a new id, because an earlier step of the action may have made an entry.
            Some(error) => {
                let event = AuditEvent { id: rand::random(), error: Some(error), ..event };
                let admitted = match event.class {
                    AuditClass::User => limited(&REFUSALS, event, "skipped_failures"),
                    AuditClass::Admin | AuditClass::Anonymous => Some(event),
                };
                if let Some(event) = admitted {
                    self.record_failure(event).await;
                }
            }
            None if scope.recorded.load(Ordering::Relaxed) => {}
            None => self.record(event).await?,
        }
        Ok(result)
    }

    /// Records that a caller failed to authenticate, unless too many did in the last minute.
    pub async fn audit_failed_login(&self, mut action: Action, client: SocketAddr, error: &str) {
        let admitted = FAILED_LOGINS
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .admit(address_of(client), Instant::now());
        let Some(skipped) = admitted else { return };
        if skipped > 0 {
            action = action.with("skipped_failures", skipped);
        }
        let event = AuditEvent { class: AuditClass::Anonymous, error: Some(error.to_owned()), ..action.0 };
        self.record_failure(event).await;
    }

    /// Records a finished action that clients repeat for many objects. Such entries are limited for each actor.
    pub async fn audit_bulk_action(&self, action: Action) {
        if let Some(event) = limited(&BULK_ACTIONS, action.0, "skipped_actions") {
            self.record_failure(event).await;
        }
    }

    async fn record_failure(&self, event: AuditEvent) {
        if self.record(event.clone()).await.is_err() {
            log(None, event);
        }
    }

    async fn record(&self, event: AuditEvent) -> Result<(), MetaError> {
        if !self.has_version(AUDIT_LOG).await? {
            // The operator's command line is no host. The leader logs the commands that it sent.
            if !is_operator(&event.actor) {
                log(None, event);
            }
            return Ok(());
        }
        let outcome = self.request(Request::idempotent(Command::audited(event, None))).await?;
        outcome.accepted().map(drop).map_err(|rejection| MetaError::Refused(rejection.to_string()))
    }
}

fn is_operator(actor: &str) -> bool {
    actor.split(':').next() == Some(OPERATOR)
}

/// The start of the names of the attached records by which administrators' changes take turns.
pub const ADMIN_LEASES: &str = "admin-lease/";

/// Whether a command only takes, renews or releases such a lease. The change under it has its own entry.
fn is_lease(command: &Command) -> bool {
    let Command::Attached(change) = command else { return false };
    matches!(&**change, AttachedChange::Edit { holder: Holder::Cluster, edits } if edits.iter().all(|edit| edit.name.starts_with(ADMIN_LEASES)))
}

/// Makes sure that each request of an operator has an event, with the actor and address that this member
/// sees. Returns the events that cannot be stored at `version`, with the positions of their requests.
pub(crate) fn attribute_to_operator(requests: &mut [Request], version: u32) -> Vec<(usize, AuditEvent)> {
    let address = holdfast_net::caller_address();
    let source =
        address.map_or_else(|| "local".to_owned(), |address| address.ip().to_canonical().to_string());
    let mut unstored = Vec::new();
    for (position, Request { command, .. }) in requests.iter_mut().enumerate() {
        if let Command::Audited(audited) = command {
            audited.event.source.clone_from(&source);
            if !is_operator(&audited.event.actor) {
                audited.event.actor = OPERATOR.to_owned();
            }
            continue;
        }
        if command.is_routing_step() || is_lease(command) {
            continue;
        }
        // Only the name of the variant: its fields can be secret.
        let kind: String = format!("{command:?}").chars().take_while(char::is_ascii_alphanumeric).collect();
        let Action(event) = Action::new(AuditClass::Admin, OPERATOR, &source, format!("rpc.{kind}"));
        match version >= AUDIT_LOG {
            true => *command = Command::audited(event, Some(command)),
            false => unstored.push((position, event)),
        }
    }
    unstored
}

/// Logs the events that [`attribute_to_operator`] returned.
pub(crate) fn log_unstored(events: Vec<(usize, AuditEvent)>, outcomes: &[Outcome]) {
    for (position, event) in events {
        let rejection = outcomes.get(position).cloned().and_then(|outcome| outcome.accepted().err());
        log(None, AuditEvent { error: rejection.map(|rejection| rejection.to_string()), ..event });
    }
}

/// Writes an event as one log line. `number` is missing if the event is not stored.
pub(crate) fn log(number: Option<u64>, mut event: AuditEvent) {
    event.truncate();
    let AuditEvent { actor, source, action, details, error, .. } = event;
    let result = if error.is_some() { "failed" } else { "ok" };
    let details = details_text(details.iter().map(|(name, value)| (name.as_str(), value.as_str())));
    tracing::info!(target: "audit", number, actor, source, action, result, error, details, "audit");
}

/// Details as `name=value` pairs in one line. A text that could be misread is quoted.
pub fn details_text<'a>(details: impl Iterator<Item = (&'a str, &'a str)>) -> String {
    let quoted = |text: &str| match text.is_empty() || text.contains([' ', '"', '=']) {
        true => format!("{text:?}"),
        false => in_one_line(text),
    };
    details.map(|(name, value)| format!("{}={}", quoted(name), quoted(value))).collect::<Vec<_>>().join(" ")
}

/// The event, if its actor is within the limit. The detail `name` says how many events were left out before it.
fn limited(limit: &Mutex<ActorLimit>, mut event: AuditEvent, name: &str) -> Option<AuditEvent> {
    let skipped = limit.lock().unwrap_or_else(PoisonError::into_inner).admit(&event.actor, Instant::now())?;
    if skipped > 0 {
        event.details.insert(0, (name.to_owned(), skipped.to_string()));
    }
    Some(event)
}

/// Counts the events of each actor in fixed windows. It has one record for a user or an account.
struct ActorLimit(BTreeMap<String, ActorWindow>);

struct ActorWindow {
    start: Instant,
    events: u64,
    skipped: u64,
}

impl ActorLimit {
    const fn new() -> Self {
        Self(BTreeMap::new())
    }

    /// If this event is to be recorded: how many were skipped since the last recorded one. Above the limit, an event is
    /// recorded whenever the count has doubled, so the log shows the size of a flood while it lasts.
    fn admit(&mut self, actor: &str, now: Instant) -> Option<u64> {
        // An account can make any number of IAM users and role sessions, so they count together.
        let account = actor.strip_prefix("arn:").and_then(|arn| arn.split(':').nth(3)).unwrap_or(actor);
        let window =
            self.0.entry(account.to_owned()).or_insert(ActorWindow { start: now, events: 0, skipped: 0 });
        if now.duration_since(window.start) >= REPEAT_WINDOW {
            (window.start, window.events) = (now, 0);
        }
        window.events += 1;
        if window.events > REPEATS_OF_ACTOR && !window.events.is_power_of_two() {
            window.skipped += 1;
            return None;
        }
        Some(std::mem::take(&mut window.skipped))
    }
}

/// Counts failed logins in fixed windows.
struct FailureLimit {
    window_start: Option<Instant>,
    admitted: BTreeMap<IpAddr, u32>,
    skipped: u64,
}

impl FailureLimit {
    const fn new() -> Self {
        Self { window_start: None, admitted: BTreeMap::new(), skipped: 0 }
    }

    /// If this failure is to be recorded: how many were skipped since the last recorded one.
    fn admit(&mut self, address: IpAddr, now: Instant) -> Option<u64> {
        if self.window_start.is_none_or(|start| now.duration_since(start) >= FAILURE_WINDOW) {
            self.window_start = Some(now);
            self.admitted.clear();
        }
        let of_address = self.admitted.get(&address).copied().unwrap_or(0);
        if of_address >= FAILURES_OF_ADDRESS || self.admitted.values().sum::<u32>() >= FAILURES_OF_ALL {
            self.skipped += 1;
            return None;
        }
        self.admitted.insert(address, of_address + 1);
        Some(std::mem::take(&mut self.skipped))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_logins_are_limited_by_address_and_in_total() {
        let (mut limit, now) = (FailureLimit::new(), Instant::now());
        let address = |host: u8| IpAddr::from([192, 0, 2, host]);
        assert_eq!((0..100).filter_map(|_| limit.admit(address(0), now)).count(), 5);
        assert_eq!(limit.admit(address(1), now), Some(95));
        assert_eq!((2..102).filter_map(|host| limit.admit(address(host), now)).count(), 24);
        assert_eq!(limit.admit(address(0), now + FAILURE_WINDOW), Some(76));
    }

    #[test]
    fn refusals_are_limited_by_actor_and_the_rest_are_counted() {
        let (mut limit, now) = (ActorLimit::new(), Instant::now());
        let recorded: Vec<u64> = (0..1200).filter_map(|_| limit.admit("user:bob", now)).collect();
        assert_eq!(recorded.len(), 26);
        assert_eq!(limit.admit("user:ann", now), Some(0));
        let rest = limit.admit("user:bob", now + REPEAT_WINDOW).expect("a new window");
        assert_eq!(26 + recorded.iter().sum::<u64>() + rest, 1200);
        let session = |number: u32| format!("arn:aws:sts::123456789012:assumed-role/r/{number}");
        assert_eq!((0..1200).filter_map(|number| limit.admit(&session(number), now)).count(), 26);
    }

    #[test]
    fn an_operator_cannot_omit_the_event_or_name_another_actor() {
        let Action(forged) = Action::new(AuditClass::Admin, "user:alice", "192.0.2.1", "job.pause");
        let bare = Request::idempotent(Command::ResumeCollection);
        let mut requests = [bare.clone(), Request::idempotent(Command::audited(forged, None))];
        assert!(attribute_to_operator(&mut requests, AUDIT_LOG).is_empty());
        for (request, action) in requests.iter().zip(["rpc.ResumeCollection", "job.pause"]) {
            let Command::Audited(audited) = &request.command else { panic!("{request:?}") };
            let event = &audited.event;
            assert_eq!((&*event.actor, &*event.source, &*event.action), (OPERATOR, "local", action));
        }
        // Older members could not decode a wrapped command.
        let mut requests = [bare.clone()];
        assert_eq!(attribute_to_operator(&mut requests, AUDIT_LOG - 1).len(), 1);
        assert_eq!(requests, [bare]);
    }
}
