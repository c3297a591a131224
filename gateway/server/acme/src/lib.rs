//! Gets and renews the certificate of the S3 and web ports by ACME (RFC 8555).
//!
//! Gateways with the same directory and domains share one attached record. It has the certificate, the pending
//! challenges and the lease of the gateway that is ordering. Each gateway polls it, and writes a [`Report`] for the
//! health model. This crate has no listener: `gateway/server` serves the certificate and the challenges.

mod challenges;
mod failure;
mod keys;
mod order;
mod report;
mod service;
mod settings;
mod state;
mod transport;

pub use keys::KeyError;
pub use report::{Report, read_reports, remove_report};
pub use service::Acme;
pub use settings::{
    AccountBinding, LETS_ENCRYPT, Settings, check_ca, check_directory, check_domains, check_email,
};
pub use state::Validity;
