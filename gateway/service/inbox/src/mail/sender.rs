//! The loop that sends queued mail. Every gateway runs it.

use super::{
    Settings, catalogue, message,
    outbox::{self, Content, Job, QueueStatus, Queued, Wake},
    settings,
    smtp::{Connection, Failure, SEND_TIMEOUT},
};
use crate::{DAY_MS, Event, HOUR_MS, MINUTE_MS, invalid, list, preferences, quota};
use holdfast_boxed::boxed;
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::{Identities, IdentityError, current, pause::are_jobs_paused};
use holdfast_meta_raft_server::Meta;
use holdfast_net_timers::Backoff;
use std::time::{Duration, Instant};

/// Mails that one round reads and sends over one connection.
const ROUND_MAX: u32 = 20;

/// How often a gateway looks for mail that others have queued, and for settings while there are none.
const POLL: Duration = Duration::from_secs(5);

/// A claimed mail becomes due again after this time. It leaves room for slow metadata and for clocks that differ.
const LEASE_MS: u64 = 3 * SEND_TIMEOUT.as_millis() as u64;

const RETRY: Backoff = Backoff::new(Duration::from_secs(2), Duration::from_millis(HOUR_MS));

/// No mail is delayed this long, unless it was queued with a wrong clock.
const DELAY_MS_MAX: u64 = 2 * DAY_MS;

/// The pauses between attempts to reach a server that is down.
const RECONNECT: Backoff = Backoff::new(Duration::from_secs(2), Duration::from_secs(60));

/// A mail that the server still defers after this time is given up. A server that is down makes no mail expire.
const GIVE_UP_MS: u64 = 5 * DAY_MS;

/// A mail that has waited through an outage or a pause still gets this many attempts, which take about eight hours.
const GIVE_UP_ATTEMPTS: u32 = 20;

/// A bundle that is this much later than its bundling time quotes no comments: its reader may have lost access.
const QUOTE_DELAY_MS_MAX: u64 = 10 * MINUTE_MS;

fn is_given_up(job: &Job, now_ms: u64) -> bool {
    now_ms.saturating_sub(job.created_ms) >= GIVE_UP_MS && job.attempts >= GIVE_UP_ATTEMPTS
}

fn is_late(job: &Job, bundle_seconds: u64, now_ms: u64) -> bool {
    now_ms.saturating_sub(job.created_ms).saturating_sub(QUOTE_DELAY_MS_MAX) / 1000 > bundle_seconds
}

/// Whether a failure may have delayed the mail. A server that cannot be reached costs no mail an attempt.
fn is_retried(job: &Job, last_error_ms: Option<u64>) -> bool {
    job.attempts > 1 || last_error_ms.is_some_and(|error_ms| error_ms >= job.created_ms)
}

/// A server that failed. All mail waits for the next attempt, so no mail waits for a timeout of its own.
struct Outage {
    settings: Settings,
    failures: u32,
    retry_at: Instant,
}

/// Whether a mail's link has expired, or its recipient is disabled or deleted.
fn is_obsolete(job: &Job, identities: &Identities, now_ms: u64) -> bool {
    let (user, until_ms) = match &job.content {
        Content::Letter { letter, .. } => (letter.user(), letter.until_ms()),
        Content::Bundle { user } => (user.as_str(), None),
    };
    until_ms.is_some_and(|until_ms| until_ms <= now_ms) || !identities.is_enabled(user)
}

/// The address and the content of a mail. `None` if nothing is left to say.
async fn compose(
    meta: &Meta,
    settings: &Settings,
    job: &Job,
    last_error_ms: Option<u64>,
) -> Result<Option<(String, message::Draft)>, IdentityError> {
    let identities = current(meta).await?;
    if is_obsolete(job, &identities, unix_ms()) {
        return Ok(None);
    }
    match &job.content {
        Content::Letter { to, language, letter } => {
            Ok(Some((to.clone(), catalogue::letter(&identities, *language, letter))))
        }
        Content::Bundle { user } => {
            let wanted = preferences(meta, user).await?;
            let mut events =
                list::update(meta, user, |list: &mut list::List| list.take_for_mail(&job.id)).await?;
            events.retain(|event| wanted.channels(event).mail);
            let may_quote =
                !is_retried(job, last_error_ms) && !is_late(job, settings.bundle_seconds, unix_ms());
            for event in &mut events {
                if let Event::Mentioned { target, comment, excerpt, .. }
                | Event::Commented { target, comment, excerpt, .. } = event
                    && !(may_quote && target.has_comment(meta, comment).await?)
                {
                    excerpt.clear();
                }
            }
            let to = identities.user(user).and_then(|known| known.user.email.clone());
            Ok(to.zip(catalogue::bundle(&identities, wanted.language.unwrap_or_default(), &events)))
        }
    }
}

fn note_failure(report: &mut QueueStatus, text: String) {
    tracing::warn!(error = %text, "cannot send mail");
    report.last_error = Some(text);
    report.last_error_ms = Some(unix_ms());
}

/// Sends the mails over one connection. Returns false if the server has failed.
#[boxed]
async fn send_all(
    meta: &Meta,
    settings: &Settings,
    due: Vec<Queued>,
    report: &mut QueueStatus,
) -> Result<bool, IdentityError> {
    let last_error_ms = outbox::status(meta).await?.last_error_ms;
    let mut connection = match Connection::open(settings).await {
        Ok(connection) => connection,
        Err(failure) => {
            note_failure(report, failure.into_text());
            return Ok(false);
        }
    };
    for queued in due {
        let Some(claimed) = queued.claim(meta, unix_ms() + LEASE_MS).await? else { continue };
        let job = &claimed.job;
        let Some((to, draft)) = compose(meta, settings, job, last_error_ms).await? else {
            claimed.remove(meta).await?;
            continue;
        };
        let sent = match message::build(settings, &to, &job.id, &draft) {
            Ok(message) => connection.send(&message).await,
            Err(error) => Err(Failure::Refused(error.to_string())),
        };
        let now_ms = unix_ms();
        let retry_ms = now_ms + RETRY.pause(job.attempts.saturating_sub(1)).as_millis() as u64;
        match sent {
            Ok(()) => {
                report.last_sent_ms = Some(now_ms);
                claimed.remove(meta).await?;
                continue;
            }
            Err(Failure::Server(text)) => {
                note_failure(report, text);
                claimed.postpone(meta, retry_ms).await?;
                return Ok(false);
            }
            Err(Failure::Deferred(text)) if !is_given_up(job, now_ms) => {
                note_failure(report, format!("a mail to {to} was deferred: {text}"));
                claimed.postpone(meta, retry_ms).await?;
            }
            Err(Failure::Deferred(text) | Failure::Refused(text)) => {
                note_failure(report, format!("a mail to {} was refused: {text}", to.escape_debug()));
                report.failed += 1;
                claimed.remove(meta).await?;
            }
        }
        if !connection.reset().await {
            return Ok(false);
        }
    }
    connection.close().await;
    Ok(true)
}

/// Sends the mail that is due, and returns the pause before the next round.
#[boxed]
async fn round(meta: &Meta, outage: &mut Option<Outage>) -> Result<Duration, IdentityError> {
    let identities = current(meta).await?;
    let Some(settings) = settings(&identities) else { return Ok(POLL) };
    outage.take_if(|outage| outage.settings != settings);
    let wait = outage.as_ref().and_then(|outage| outage.retry_at.checked_duration_since(Instant::now()));
    if let Some(wait) = wait {
        return Ok(wait.min(POLL));
    }
    let first = outbox::first(meta, ROUND_MAX).await?;
    if !first.is_empty() && are_jobs_paused(meta).await? {
        return Ok(POLL);
    }
    let (now_ms, mut due, mut pause) = (unix_ms(), Vec::new(), POLL);
    for queued in first {
        if (now_ms + 1..now_ms + DELAY_MS_MAX).contains(&queued.due_ms) {
            pause = pause.min(Duration::from_millis(queued.due_ms - now_ms));
        } else if is_obsolete(&queued.job, &identities, now_ms) {
            queued.remove(meta).await?;
            pause = Duration::ZERO;
        } else {
            due.push(queued);
        }
    }
    if due.is_empty() {
        return Ok(pause);
    }
    let mut report = QueueStatus::default();
    if send_all(meta, &settings, due, &mut report).await? {
        *outage = None;
    } else {
        let earlier = outage.as_ref().filter(|_| report.last_sent_ms.is_none());
        let failures = earlier.map_or(1, |outage| outage.failures.saturating_add(1));
        let retry_at = Instant::now() + RECONNECT.pause(failures - 1);
        *outage = Some(Outage { settings, failures, retry_at });
    }
    outbox::record_round(meta, &report).await?;
    Ok(Duration::ZERO)
}

async fn send_forever(meta: &Meta) {
    let (wake, mut outage) = (meta.shared::<Wake>(), None);
    loop {
        let pause = round(meta, &mut outage).await.unwrap_or_else(|error| {
            tracing::debug!(%error, "cannot read or update the mail queue");
            POLL
        });
        let _woken = tokio::time::timeout(pause, wake.0.notified()).await;
    }
}

/// Sends queued mail, and warns of nearly full quotas and unusual changes, until `stop` completes.
pub async fn run_sender(meta: Meta, stop: impl Future<Output = ()> + Send) {
    tokio::select! {
        () = stop => {}
        () = send_forever(&meta) => {}
        () = quota::watch(&meta) => {}
        () = crate::unusual::watch(&meta) => {}
    }
}

/// Sends a test mail at once, without the queue.
///
/// # Errors
/// `Invalid`, with the server's answer, if the mail was not accepted.
#[boxed]
pub async fn send_test(settings: &Settings, to: &str) -> Result<(), IdentityError> {
    let message = message::build(settings, to, &outbox::new_id(), &catalogue::test_mail())?;
    let failed =
        |failure: Failure| invalid::<()>(format!("the test mail was not sent: {}", failure.into_text()));
    let mut connection = match Connection::open(settings).await {
        Ok(connection) => connection,
        Err(failure) => return failed(failure),
    };
    let sent = connection.send(&message).await;
    connection.close().await;
    sent.or_else(failed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Language, mail::Letter};

    #[test]
    fn expired_letters_and_mail_to_missing_users_are_dropped() {
        let job = |user: &str| {
            let letter = Letter::PasswordReset { user: user.to_owned(), token: "t".to_owned(), until_ms: 10 };
            let content =
                Content::Letter { to: "a@example.org".to_owned(), language: Language::English, letter };
            Job { id: "1".to_owned(), created_ms: 0, attempts: 0, content }
        };
        // The empty name is the system's owner, who is always enabled.
        for (user, now_ms, obsolete) in [("", 9, false), ("", 10, true), ("deleted", 9, true)] {
            assert_eq!(is_obsolete(&job(user), &Identities::default(), now_ms), obsolete, "{user} {now_ms}");
        }
    }

    #[test]
    fn mail_that_waited_is_retried_and_quotes_no_comments() {
        let job = |attempts| {
            let content = Content::Bundle { user: "ann".to_owned() };
            Job { id: "1".to_owned(), created_ms: 0, attempts, content }
        };
        for (attempts, now_ms, expected) in
            [(1, 9 * DAY_MS, false), (99, DAY_MS, false), (20, 5 * DAY_MS, true)]
        {
            assert_eq!(is_given_up(&job(attempts), now_ms), expected, "{attempts} {now_ms}");
        }
        for (attempts, last_error_ms, expected) in [(1, None, false), (2, None, true), (1, Some(5), true)] {
            assert_eq!(is_retried(&job(attempts), last_error_ms), expected, "{attempts} {last_error_ms:?}");
        }
        for (bundle_seconds, now_ms, expected) in
            [(0, 5000, false), (60, HOUR_MS, true), (3600, HOUR_MS, false)]
        {
            assert_eq!(is_late(&job(1), bundle_seconds, now_ms), expected, "{bundle_seconds} {now_ms}");
        }
    }
}
