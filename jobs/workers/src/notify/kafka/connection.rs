//! Opens a connection to one Kafka broker: TCP, TLS, version negotiation and SASL.

use crate::notify::{
    delivery::Failure,
    transport::{self, Transport},
};
use holdfast_gateway_identity::targets::Sasl;
use rskafka::{
    SaslError,
    client::{Credentials, SaslConfig},
    messenger::Messenger,
    protocol::error::Error as BrokerError,
};
use rustls::ClientConfig;
use std::{error::Error, sync::Arc};
use tokio_rustls::TlsConnector;

/// The largest reply, which is the list of all topics. Brokers have the same default limit for requests.
const REPLY_BYTES_MAX: usize = 100 << 20;

pub type Connection = Messenger<Box<dyn Transport>>;

pub struct Connector {
    tls: Option<TlsConnector>,
    sasl: Option<SaslConfig>,
}

impl Connector {
    /// `login` is the user and the password.
    pub fn new(tls: Option<ClientConfig>, mechanism: Sasl, login: Option<(String, String)>) -> Self {
        let sasl = login.map(|(user, password)| {
            let credentials = Credentials::new(user, password);
            match mechanism {
                Sasl::Plain => SaslConfig::Plain(credentials),
                Sasl::ScramSha256 => SaslConfig::ScramSha256(credentials),
                Sasl::ScramSha512 => SaslConfig::ScramSha512(credentials),
            }
        });
        Self { tls: tls.map(|config| Arc::new(config).into()), sasl }
    }

    /// Connects to the broker at `HOST:PORT`.
    pub async fn open(&self, address: &str) -> Result<Connection, Failure> {
        let transport =
            transport::open(address, self.tls.as_ref()).await.map_err(|error| failed(address, &error))?;
        let mut connection = Messenger::new(transport, REPLY_BYTES_MAX, "holdfast".into());
        connection.sync_versions().await.map_err(|_| {
            Failure::unavailable(format!(
                "{address} does not answer as a Kafka broker: check the port, and whether it needs kafka+tls://"
            ))
        })?;
        if let Some(sasl) = &self.sasl {
            connection.do_sasl(sasl.clone()).await.map_err(|error| {
                let cause =
                    if let SaslError::ApiError(code) = &error { describe(*code) } else { error.to_string() };
                Failure::unavailable(format!("cannot sign in to Kafka broker {address}: {cause}"))
            })?;
        }
        Ok(connection)
    }
}

pub fn failed(address: &str, error: &(dyn Error + 'static)) -> Failure {
    Failure::of_connection(&format!("Kafka broker {address}"), error)
}

/// Explains the common error codes. Others keep the name that Kafka's protocol gives them.
pub fn describe(error: BrokerError) -> String {
    const CAUSES: [(BrokerError, &str); 8] = [
        (
            BrokerError::SaslAuthenticationFailed,
            "the credentials are wrong: check the URL's user and --secret",
        ),
        (BrokerError::UnsupportedSaslMechanism, "the broker needs another mechanism: set ?sasl= in the URL"),
        (BrokerError::TopicAuthorizationFailed, "the user has no permission to write to the topic"),
        (BrokerError::UnknownTopicOrPartition, "the broker does not have the partition"),
        (BrokerError::NotLeaderOrFollower, "the partition's leader has changed"),
        (BrokerError::NotEnoughReplicas, "too few replicas are in sync"),
        (BrokerError::NotEnoughReplicasAfterAppend, "too few replicas are in sync"),
        (BrokerError::MessageTooLarge, "the event is larger than the topic's max.message.bytes"),
    ];
    let known = CAUSES.iter().find(|(code, _)| *code == error);
    known.map_or_else(|| format!("the broker answered with error {error}"), |(_, cause)| (*cause).to_owned())
}
