//! Publishes events to a subject that a JetStream stream stores.

use super::delivery::{Failure, TIMEOUT};
use async_nats::{Client, ConnectOptions, RequestErrorKind};
use holdfast_gateway_identity::targets::BrokerAddress;
use serde_json::Value;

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
        let options = options
            .name("holdfast")
            .require_tls(address.tls)
            .tls_client_config(tls)
            .request_timeout(Some(TIMEOUT))
            .max_reconnects(1);
        let client = options.connect(address.servers).await.map_err(Failure::unavailable)?;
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
                Failure::unavailable(error)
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
