//! Publishes events to a Kafka topic. All events of one object go to one partition, which keeps their order.

use super::delivery::{Failure, TIMEOUT};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::targets::{BrokerAddress, Sasl};
use rskafka::{
    BackoffConfig,
    chrono::DateTime,
    client::{
        Client, ClientBuilder, Credentials, SaslConfig,
        partition::{Compression, PartitionClient, UnknownTopicHandling},
    },
    record::Record,
};
use std::sync::Arc;
use tokio::sync::OnceCell;

pub struct Kafka {
    client: Client,
    topic: String,
    /// Each partition's number, and its connection once an event needs it.
    partitions: Vec<(i32, OnceCell<PartitionClient>)>,
}

impl Kafka {
    pub async fn connect(
        address: BrokerAddress,
        sasl: Sasl,
        secret: Option<String>,
        tls: rustls::ClientConfig,
    ) -> Result<Self, Failure> {
        // The client gives up early, so that the log shows its reason and not a timeout.
        let backoff = BackoffConfig { deadline: Some(TIMEOUT / 5), ..BackoffConfig::default() };
        let mut builder = ClientBuilder::new(address.servers).client_id("holdfast").backoff_config(backoff);
        if address.tls {
            builder = builder.tls_config(Arc::new(tls));
        }
        if let Some((user, password)) = address.user.zip(secret) {
            let credentials = Credentials::new(user, password);
            builder = builder.sasl_config(match sasl {
                Sasl::Plain => SaslConfig::Plain(credentials),
                Sasl::ScramSha256 => SaslConfig::ScramSha256(credentials),
                Sasl::ScramSha512 => SaslConfig::ScramSha512(credentials),
            });
        }
        let client = builder.build().await.map_err(Failure::unavailable)?;
        let topics = client.list_topics().await.map_err(Failure::unavailable)?;
        let found =
            topics.into_iter().find(|topic| topic.name == address.topic && !topic.partitions.is_empty());
        let missing = || Failure::unavailable(format!("Kafka has no topic {}: create it", address.topic));
        let partitions = found.ok_or_else(missing)?.partitions;
        let partitions = partitions.into_iter().map(|number| (number, OnceCell::new())).collect();
        Ok(Self { client, topic: address.topic, partitions })
    }

    /// Returns when all in-sync replicas have the record.
    pub async fn publish(&self, object: &str, body: String) -> Result<(), Failure> {
        let [a, b, c, d, ..] = *blake3::hash(object.as_bytes()).as_bytes();
        let (number, client) =
            &self.partitions[u32::from_le_bytes([a, b, c, d]) as usize % self.partitions.len()];
        let connect =
            || self.client.partition_client(self.topic.clone(), *number, UnknownTopicHandling::Error);
        let client = client.get_or_try_init(connect).await.map_err(Failure::unavailable)?;
        let record = Record {
            key: Some(object.as_bytes().to_vec()),
            value: Some(body.into_bytes()),
            headers: Default::default(),
            timestamp: DateTime::from_timestamp_millis(unix_ms() as i64).unwrap_or_default(),
        };
        client.produce(vec![record], Compression::NoCompression).await.map(drop).map_err(Failure::unavailable)
    }
}
