//! Waits for what a server does in the background.

use serde_json::Value;
use std::time::{Duration, Instant};

/// For work without a promised time, on a busy machine.
pub const SOON: Duration = Duration::from_secs(240);
/// What a debug build on a busy machine may add to a promised time.
const SLACK: Duration = Duration::from_secs(30);

/// The limit for a reaction that the manual promises within `seconds`.
pub const fn promised(seconds: u64) -> Duration {
    SLACK.saturating_add(Duration::from_secs(seconds))
}

/// Asks until the answer is yes; panics with `what` where it never is.
pub fn eventually(what: &str, mut check: impl FnMut() -> bool) {
    let start = Instant::now();
    while !check() {
        assert!(start.elapsed() < SOON, "it did not come about: {what}");
        std::thread::park_timeout(Duration::from_millis(50));
    }
}

/// Runs a command until its JSON output is as `wanted`, and returns that output. The command may fail while servers
/// start or elect a leader. Once it has succeeded, a failure is an error.
pub fn until_output(
    limit: Duration,
    run: impl Fn() -> (bool, String),
    wanted: impl Fn(&Value) -> bool,
) -> Result<Value, String> {
    let (start, mut has_succeeded) = (Instant::now(), false);
    loop {
        let (succeeded, text) = run();
        if succeeded {
            let output = serde_json::from_str(&text).map_err(|error| format!("{error}: {text}"))?;
            if wanted(&output) {
                return Ok(output);
            }
        } else if has_succeeded {
            return Err(format!("the command failed meanwhile: {text}"));
        }
        has_succeeded = succeeded;
        if start.elapsed() > limit {
            return Err(format!("not within {limit:?}: {text}"));
        }
        std::thread::park_timeout(Duration::from_millis(100));
    }
}
