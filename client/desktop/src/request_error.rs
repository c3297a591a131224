//! Explains why the web app could not be reached, without the HTTP and TLS libraries' texts.

use rustls::CertificateError;
use std::{error::Error, io};

const CHECK_ADDRESS: &str = "Check the address at which you open Holdfast in a browser";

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

fn describe_tls(web: &str, error: &rustls::Error) -> String {
    if let rustls::Error::InvalidCertificate(error) = error {
        return describe_certificate(error);
    }
    match matches!(error, rustls::Error::InvalidMessage(_)) {
        true => format!(
            "the server does not use HTTPS on this port. If it uses plain HTTP, enter {}",
            web.replacen("https://", "http://", 1)
        ),
        false => format!("the TLS handshake failed. {CHECK_ADDRESS}"),
    }
}

fn describe_certificate(error: &CertificateError) -> String {
    use CertificateError::{
        Expired, ExpiredContext, NotValidForName, NotValidForNameContext, NotValidYet, NotValidYetContext,
        UnknownIssuer,
    };
    if matches!(error, UnknownIssuer) {
        let fix = if cfg!(target_os = "linux") { ", or set SSL_CERT_FILE to its PEM file" } else { "" };
        format!(
            "this computer does not trust the authority that issued the server's certificate. Get the authority's \
             certificate from your administrator and add it to this computer's trusted certificates{fix}"
        )
    } else if matches!(error, NotValidForName | NotValidForNameContext { .. }) {
        format!("the server's certificate is for another host name. {CHECK_ADDRESS}")
    } else if matches!(error, Expired | ExpiredContext { .. } | NotValidYet | NotValidYetContext { .. }) {
        "the server's certificate has expired or is not valid yet. Check this computer's clock, or tell your administrator"
            .to_owned()
    } else {
        "this computer does not accept the server's certificate, which may be self-signed or revoked. Ask your \
         administrator, or set HF_LOG=info for details"
            .to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tls_error_is_found_inside_nested_io_errors() {
        let tls = rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer);
        let error = io::Error::other(io::Error::new(io::ErrorKind::InvalidData, tls.clone()));
        assert_eq!(causes(&error).find_map(|cause| cause.downcast_ref::<rustls::Error>()), Some(&tls));
    }

    #[test]
    fn certificate_errors_name_their_cause() {
        for (error, expected) in [
            (CertificateError::UnknownIssuer, "does not trust the authority"),
            (CertificateError::NotValidForName, "another host name"),
            (CertificateError::Expired, "has expired"),
            (CertificateError::Revoked, "does not accept"),
        ] {
            let text = describe_tls("https://files.example.org", &error.into());
            assert!(text.contains(expected), "{text}");
        }
    }
}
