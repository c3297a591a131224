//! Mail over SMTP: the settings, a durable queue, and the loop that sends it.

mod catalogue;
mod message;
mod outbox;
mod sender;
mod server_settings;
mod smtp;

pub(crate) use outbox::queue_bundle;
pub use outbox::{Letter, QueueStatus, queue, status};
pub use sender::{run_sender, send_test};
pub use server_settings::{
    BUNDLE_SECONDS_DEFAULT, Security, Settings, check_address, set_settings, settings,
};
