//! Explains why the web app could not be reached, without the HTTP and TLS libraries' texts.

use holdfast_client_link::{CHECK_ADDRESS, describe_tls, local_network_hint};
use std::{error::Error, io};

/// The message for a failed request to the web app at the origin `web`.
pub fn describe(web: &str, error: &reqwest::Error) -> String {
    let has_kind = |kind| {
        causes(error).filter_map(|cause| cause.downcast_ref::<io::Error>()).any(|cause| cause.kind() == kind)
    };
    let reason = if let Some(tls) = causes(error).find_map(|cause| cause.downcast_ref::<rustls::Error>()) {
        describe_tls(web, tls)
    } else if error.is_dns() {
        format!("the host name was not found in DNS. {CHECK_ADDRESS}, and your network connection")
    } else if error.is_timeout() {
        format!("the server did not answer in time. {CHECK_ADDRESS}, and your network connection")
    } else if has_kind(io::ErrorKind::ConnectionRefused) {
        format!("the connection was refused. {CHECK_ADDRESS}, including the port and http:// or https://")
    } else if has_kind(io::ErrorKind::HostUnreachable) {
        format!(
            "there is no route to the host{}. {CHECK_ADDRESS}",
            local_network_hint(io::ErrorKind::HostUnreachable)
        )
    } else if error.is_connect() {
        format!("{}. {CHECK_ADDRESS}", causes(error).last().map(ToString::to_string).unwrap_or_default())
    } else if error.is_body() || error.is_decode() {
        "the response was cut off. Check your network connection, and try again".to_owned()
    } else {
        tracing::info!(?error, "request failed");
        format!(
            "the server sent no valid HTTP response, so the port may be another service's. {CHECK_ADDRESS}"
        )
    };
    format!("cannot reach {web}: {reason}")
}

/// An error and its causes. `io::Error::source` would skip the error that it wraps.
fn causes<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(Some(error), |&error| {
        match error.downcast_ref::<io::Error>().and_then(io::Error::get_ref) {
            Some(wrapped) => Some(wrapped as &(dyn Error + 'static)),
            None => error.source(),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustls::CertificateError;

    #[test]
    fn a_tls_error_is_found_inside_nested_io_errors() {
        let tls = rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer);
        let error = io::Error::other(io::Error::new(io::ErrorKind::InvalidData, tls.clone()));
        assert_eq!(causes(&error).find_map(|cause| cause.downcast_ref::<rustls::Error>()), Some(&tls));
    }
}
