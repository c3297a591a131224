//! Sends one event to its target: a webhook or a broker.

use super::{amqp::Amqp, kafka::Kafka, mqtt::Mqtt, nats::Nats, redis::Redis};
use holdfast_gateway_common::outbound;
use holdfast_gateway_identity::targets::{BrokerAddress, BrokerKind, EventFormat, Webhook};
use serde_json::Value;
use std::{error::Error, time::Duration};
use tokio::{sync::OnceCell, time::timeout};

/// How long a target may take to accept a connection, and to acknowledge an event.
pub const TIMEOUT: Duration = Duration::from_secs(10);

/// The HTTP statuses that refuse the event itself, and not its sender, its address or the time.
const REFUSALS: [u16; 7] = [400, 406, 409, 410, 413, 415, 422];

/// Why a target has not taken an event.
#[derive(Debug, Clone)]
pub enum Failure {
    /// It does not want this event.
    Refused(String),
    /// It may take the event later.
    Unavailable(String),
}

impl Failure {
    pub(super) fn unavailable(error: impl std::fmt::Display) -> Self {
        Self::Unavailable(error.to_string())
    }

    pub(super) fn timed_out() -> Self {
        Self::Unavailable(format!("the broker did not answer within {} seconds", TIMEOUT.as_secs()))
    }

    /// A failed connection to `peer`, described by the innermost cause of `error`.
    pub(super) fn of_connection(peer: &str, error: &(dyn Error + 'static)) -> Self {
        let causes = std::iter::successors(Some(error), |&error| error.source());
        let cause = causes.last().map(ToString::to_string).unwrap_or_default();
        let cause = if cause.contains("UnknownIssuer") {
            "its certificate is not trusted. Add its CA to this host's CA certificates or to SSL_CERT_FILE"
        } else if cause.contains("does not offer it") {
            "the URL has +tls, but the server does not offer TLS"
        } else if cause.contains("failed to lookup address") {
            "its host name cannot be resolved"
        } else if cause.contains("Connection is poisoned") {
            "it was closed"
        } else {
            &cause
        };
        Self::Unavailable(format!("the connection to {peer} failed: {cause}"))
    }
}

enum Broker {
    Nats(Box<Nats>),
    Kafka(Box<Kafka>),
    Amqp(Box<Amqp>),
    Mqtt(Mqtt),
    Redis(Box<Redis>),
}

/// A target and its connection. A failed connection stays failed: make a new `Sender` to try again.
pub struct Sender {
    target: Webhook,
    http: reqwest::Client,
    /// `None` inside for a webhook.
    broker: OnceCell<Result<Option<Broker>, Failure>>,
}

impl Sender {
    pub fn new(target: Webhook, http: reqwest::Client) -> Self {
        Self { target, http, broker: OnceCell::new() }
    }

    pub fn format(&self) -> EventFormat {
        self.target.format
    }

    pub fn is_broker(&self) -> bool {
        !matches!(self.broker.get(), None | Some(Ok(None)))
    }

    /// Returns when the target has stored the event. `object` is `BUCKET/KEY`.
    pub async fn send(&self, object: &str, event: &Value) -> Result<(), Failure> {
        let (body, late) = (event.to_string(), |_| Failure::timed_out());
        let connect = || async { timeout(TIMEOUT, self.connect()).await.map_err(late)? };
        match self.broker.get_or_init(connect).await.as_ref().map_err(Failure::clone)? {
            Some(Broker::Nats(nats)) => timeout(TIMEOUT, nats.publish(body)).await.map_err(late)?,
            Some(Broker::Kafka(kafka)) => kafka.publish(object, body).await,
            Some(Broker::Amqp(amqp)) => timeout(TIMEOUT, amqp.publish(event)).await.map_err(late)?,
            Some(Broker::Mqtt(mqtt)) => timeout(TIMEOUT, mqtt.publish(body)).await.map_err(late)?,
            Some(Broker::Redis(redis)) => {
                timeout(TIMEOUT, redis.publish(object, event)).await.map_err(late)?
            }
            None => self.post(body).await,
        }
    }

    async fn connect(&self) -> Result<Option<Broker>, Failure> {
        let Some(address) = BrokerAddress::parse(&self.target.url).map_err(Failure::Unavailable)? else {
            return Ok(None);
        };
        let secret = self.target.token.clone();
        let tls = outbound::tls_config("").await.map_err(Failure::Unavailable)?;
        Ok(Some(match address.kind.clone() {
            BrokerKind::Nats => Broker::Nats(Box::new(Nats::connect(address, secret, tls).await?)),
            BrokerKind::Kafka(sasl) => {
                Broker::Kafka(Box::new(Kafka::connect(address, sasl, secret, tls).await?))
            }
            BrokerKind::Amqp(exchange) => {
                Broker::Amqp(Box::new(Amqp::connect(address, exchange, secret, tls).await?))
            }
            BrokerKind::Mqtt => Broker::Mqtt(Mqtt::connect(address, secret, tls).await?),
            BrokerKind::Redis { database, format } => {
                Broker::Redis(Box::new(Redis::connect(address, (database, format), secret, tls).await?))
            }
        }))
    }

    async fn post(&self, body: String) -> Result<(), Failure> {
        let mut request = self.http.post(&self.target.url).header("content-type", "application/json");
        if let Some(token) = &self.target.token {
            // MinIO sends a token of two words, such as "Basic abc", as the whole header.
            let has_scheme = self.format() == EventFormat::Minio && token.split_whitespace().count() == 2;
            request =
                if has_scheme { request.header("authorization", token) } else { request.bearer_auth(token) };
        }
        let response = request.body(body).send().await;
        let status = response.map_err(|error| Failure::Unavailable(outbound::explain(error)))?.status();
        let reason = || format!("the webhook answered {status}");
        match status.as_u16() {
            200..300 => Ok(()),
            code if REFUSALS.contains(&code) => Err(Failure::Refused(reason())),
            _ => Err(Failure::Unavailable(reason())),
        }
    }
}
