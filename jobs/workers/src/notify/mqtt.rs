//! Publishes events to an MQTT topic, with QoS 1.

use super::delivery::Failure;
use holdfast_gateway_identity::targets::BrokerAddress;
use rumqttc::{AsyncClient, Broker, ConnectionError, MqttOptions, PublishOptions, Transport};
use tokio::task::JoinSet;

/// Above the largest event, whose object's metadata has some kilobytes.
const PACKET_BYTES_MAX: usize = 1 << 20;

pub struct Mqtt {
    client: AsyncClient,
    topic: String,
    /// Drives the connection until it fails or is dropped.
    _connection: JoinSet<()>,
}

impl Mqtt {
    pub async fn connect(
        address: BrokerAddress,
        secret: Option<String>,
        tls: rustls::ClientConfig,
    ) -> Result<Self, Failure> {
        let (host, port) = address.host_and_port();
        // A broker disconnects the earlier client of an id, and each rule has its own connection.
        let id = format!("holdfast{:015x}", rand::random::<u64>() >> 4);
        let mut options = MqttOptions::new(id, Broker::tcp(host, port));
        options.set_max_packet_size(PACKET_BYTES_MAX, PACKET_BYTES_MAX);
        if let Some((user, password)) = address.user.clone().zip(secret) {
            options.set_credentials(user, password);
        }
        if address.tls {
            options.set_transport(Transport::tls_with_config(tls.into()));
        }
        let (client, mut events) = AsyncClient::builder(options).try_build().map_err(Failure::unavailable)?;
        if let Err(error) = events.poll().await {
            return Err(if let ConnectionError::ConnectionRefused(code) = error {
                Failure::unavailable(format!(
                    "the MQTT broker refused the client ({code:?}): check the URL's user and --secret"
                ))
            } else {
                Failure::of_connection("the MQTT broker", &error)
            });
        }
        let mut connection = JoinSet::new();
        connection.spawn(async move { while events.poll().await.is_ok() {} });
        Ok(Self { client, topic: address.topic, _connection: connection })
    }

    pub async fn publish(&self, body: String) -> Result<(), Failure> {
        let closed = || Failure::unavailable("the MQTT broker has closed the connection");
        let sent =
            self.client.publish_tracked(self.topic.clone(), body, PublishOptions::at_least_once()).await;
        sent.map_err(|_| closed())?.wait_completion_async().await.map_err(|_| closed())
    }
}
