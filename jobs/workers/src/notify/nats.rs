//! Publishes events to a subject that a JetStream stream stores.

use super::delivery::{Failure, TIMEOUT};
use async_nats::{Client, ConnectErrorKind, ConnectOptions, RequestErrorKind};
use holdfast_gateway_identity::targets::BrokerAddress;
use serde_json::Value;
use std::time::Duration;

/// The shortest time that one server gets to accept a connection.
const CONNECT_TIMEOUT_MIN: Duration = Duration::from_secs(2);

pub struct Nats {
    client: Client,
    subject: String,
}

impl Nats {
    pub async fn connect(
        address: BrokerAddress,
        secret: Option<String>,
        tls: rustls::ClientConfig,
    ) -> Result<Self, Failure> {
        let options = match (address.user, secret) {
            (Some(user), Some(password)) => ConnectOptions::with_user_and_password(user, password),
            (None, Some(token)) => ConnectOptions::with_token(token),
            (_, None) => ConnectOptions::new(),
        };
        // A server that does not answer must leave time for the next one.
        let servers = address.servers.len();
        let connect_timeout = TIMEOUT.div_f64(servers as f64 + 1.0).max(CONNECT_TIMEOUT_MIN);
        let options = options
            .name("holdfast")
            .tls_client_config(tls)
            .connection_timeout(connect_timeout)
            .request_timeout(Some(TIMEOUT))
            // The client counts one attempt for each server that it tries.
            .max_reconnects(servers);
        // Without `tls_optional`, the TLS configuration alone makes the client require TLS.
        let options = if address.tls { options.require_tls(true) } else { options.tls_optional() };
        let client = options.connect(address.servers).await.map_err(|error| match error.kind() {
            ConnectErrorKind::AuthorizationViolation => {
                Failure::unavailable("NATS rejected the credentials: check the URL's user and --secret")
            }
            ConnectErrorKind::ServerParse
            | ConnectErrorKind::Dns
            | ConnectErrorKind::Authentication
            | ConnectErrorKind::TimedOut
            | ConnectErrorKind::Tls
            | ConnectErrorKind::Io
            | ConnectErrorKind::MaxReconnects
            | ConnectErrorKind::Configuration => Failure::of_connection("NATS", &error),
        })?;
        Ok(Self { client, subject: address.topic })
    }

    /// JetStream replies to a request when it has stored the message.
    pub async fn publish(&self, body: String) -> Result<(), Failure> {
        let no_stream =
            || Failure::unavailable(format!("no JetStream stream has the subject {}", self.subject));
        let reply = self.client.request(self.subject.clone(), body.into()).await.map_err(|error| {
            if error.kind() == RequestErrorKind::NoResponders {
                no_stream()
            } else {
                Failure::unavailable(format!("cannot publish to NATS: {error}"))
            }
        })?;
        let ack: Value = serde_json::from_slice(&reply.payload).unwrap_or_default();
        match ack.get("error") {
            Some(error) => Err(Failure::unavailable(format!("JetStream answered {}", error["description"]))),
            None if ack["stream"].is_string() && ack["seq"].is_u64() => Ok(()),
            None => Err(no_stream()),
        }
    }
}
