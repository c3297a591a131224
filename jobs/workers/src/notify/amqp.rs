//! Publishes events to an AMQP 0-9-1 exchange, such as RabbitMQ's.

use super::delivery::Failure;
use holdfast_gateway_identity::targets::{BrokerAddress, Exchange};
use lapin::{
    BasicProperties, Channel, Confirmation, Connection, ConnectionProperties, ExchangeKind,
    options::{BasicPublishOptions, ConfirmSelectOptions, ExchangeDeclareOptions},
    tcp::{AMQPUriTcpExt, RustlsConnector},
    types::{AMQPValue, FieldTable},
    uri::{AMQPAuthority, AMQPUri, AMQPUserInfo},
};
use serde_json::Value;

/// The delivery mode with which a durable queue keeps a message through a restart.
const PERSISTENT: u8 = 2;

pub struct Amqp {
    /// Dropping it closes the channel.
    _connection: Connection,
    channel: Channel,
    exchange: String,
    routing_key: String,
}

fn failed(error: lapin::Error) -> Failure {
    Failure::of_connection("the AMQP broker", &error)
}

impl Amqp {
    pub async fn connect(
        address: BrokerAddress,
        exchange: Exchange,
        secret: Option<String>,
        tls: rustls::ClientConfig,
    ) -> Result<Self, Failure> {
        let (host, port) = address.host_and_port();
        let login = address.user.clone().zip(secret);
        let userinfo =
            login.map(|(username, password)| AMQPUserInfo { username, password }).unwrap_or_default();
        let authority = AMQPAuthority { userinfo, host: host.to_owned(), port };
        let uri = AMQPUri { authority, vhost: exchange.vhost, ..AMQPUri::default() };
        let tls = address.tls.then(|| RustlsConnector::from(tls));
        let connection = Connection::connector(
            uri,
            lapin::runtime::default_runtime().map_err(failed)?,
            async move |uri: AMQPUri, runtime| {
                let stream = uri.connect_async(&runtime).await?;
                Ok(match &tls {
                    Some(tls) => stream.into_rustls(tls, &uri.authority.host).await?,
                    None => stream,
                })
            },
            ConnectionProperties::default().with_connection_name("holdfast".into()),
        )
        .await
        .map_err(failed)?;
        let channel = connection.create_channel().await.map_err(failed)?;
        channel.confirm_select(ConfirmSelectOptions::default()).await.map_err(failed)?;
        if let Some(kind) = exchange.kind {
            let options = ExchangeDeclareOptions {
                durable: exchange.is_durable,
                auto_delete: exchange.auto_delete,
                ..ExchangeDeclareOptions::default()
            };
            let (name, kind) = (exchange.name.as_str().into(), ExchangeKind::Custom(kind));
            channel.exchange_declare(name, kind, options, FieldTable::default()).await.map_err(failed)?;
        }
        Ok(Self { _connection: connection, channel, exchange: exchange.name, routing_key: address.topic })
    }

    /// The broker confirms a message when each of its queues has it, and returns one that no queue takes.
    pub async fn publish(&self, event: &Value) -> Result<(), Failure> {
        let (record, mut headers) = (&event["Records"][0], FieldTable::default());
        for (name, value) in
            [("minio-bucket", &record["s3"]["bucket"]["name"]), ("minio-event", &event["EventName"])]
        {
            if let Some(value) = value.as_str() {
                headers.insert(name.into(), AMQPValue::LongString(value.into()));
            }
        }
        let properties = BasicProperties::default()
            .with_content_type("application/json".into())
            .with_delivery_mode(PERSISTENT)
            .with_headers(headers);
        let (options, body) = (BasicPublishOptions { mandatory: true, immediate: false }, event.to_string());
        let (exchange, key) = (self.exchange.as_str(), self.routing_key.as_str());
        let sent =
            self.channel.basic_publish(exchange.into(), key.into(), options, body.as_bytes(), properties);
        match sent.await.map_err(failed)?.await.map_err(failed)? {
            Confirmation::Ack(None) => Ok(()),
            Confirmation::Ack(Some(_)) => Err(Failure::unavailable(format!(
                "no queue is bound to the exchange {exchange:?} for the routing key {key:?}"
            ))),
            Confirmation::Nack(_) | Confirmation::NotRequested => {
                Err(Failure::unavailable("the AMQP broker did not confirm the event: a queue may be full"))
            }
        }
    }
}
