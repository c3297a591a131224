//! Sets up the log on standard error, as text or as JSON.

use holdfast_server_config::host::HostConfig;
use std::io::IsTerminal;
use tracing_subscriber::EnvFilter;

/// These crates log whole requests and frames, with signatures and keys.
const QUIET: &str =
    "s3s=off,tungstenite=info,tokio_tungstenite=info,async_nats=warn,rskafka=off,lapin=off,rumqttc=off";

pub fn init() {
    let wanted = std::env::var("HOLDFAST_LOG")
        .ok()
        .filter(|text| !text.is_empty() && EnvFilter::try_new(text).is_ok());
    let filter = EnvFilter::new(format!("{},{QUIET}", wanted.as_deref().unwrap_or("info")));
    let log =
        tracing_subscriber::fmt().with_env_filter(filter).with_writer(std::io::stderr).with_target(false);
    let format = std::env::var("HOLDFAST_LOG_FORMAT").unwrap_or_default().trim().to_ascii_lowercase();
    if format == "json" {
        return log.json().flatten_event(true).with_span_list(false).init();
    }
    log.with_ansi(std::io::stderr().is_terminal()).init();
    if !["", "text"].contains(&format.as_str()) {
        tracing::warn!("HOLDFAST_LOG_FORMAT is {format:?}, which is ignored: use text or json");
    }
}

/// Whether standard output ends up in a log, and so must show no secret: in a container, or in systemd's journal.
pub fn output_is_logged(config: &HostConfig) -> bool {
    let is_journal = |stream: String| {
        rustix::fs::fstat(std::io::stdout())
            .is_ok_and(|out| stream == format!("{}:{}", out.st_dev, out.st_ino))
    };
    config.from_environment || std::env::var("JOURNAL_STREAM").is_ok_and(is_journal)
}
