//! Mail over SMTP: the settings, a durable queue, and the loop that sends it.

mod catalogue;
mod message;
mod oauth;
mod outbox;
mod sender;
mod server_settings;
mod smtp;

pub use oauth::{OAuth, SCOPE_DEFAULT};
pub(crate) use outbox::queue_bundle;
pub use outbox::{Letter, QueueStatus, administrator_addresses, queue, report_address_change, status};
pub use sender::{run_sender, send_test};
pub use server_settings::{
    BUNDLE_SECONDS_DEFAULT, Security, Settings, check_address, set_settings, settings,
};
