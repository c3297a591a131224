//! Publishes events to a Kafka topic. All events of one object go to one partition, which keeps their order.
//!
//! This module sends its own requests over rskafka's connection type. rskafka's `PartitionClient` resends a record
//! whenever the reply has a throttle time, although the broker may have stored it, and does not reveal that reply.

mod connection;
#[cfg(test)]
mod tests;
mod throttle;

use super::delivery::{Failure, TIMEOUT};
use connection::{Connection, Connector, describe};
use futures::future::select_ok;
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::targets::{BrokerAddress, Sasl};
use rskafka::protocol::{
    error::Error as BrokerError,
    messages::{
        MetadataRequest, MetadataResponse, ProduceRequest, ProduceRequestPartitionData,
        ProduceRequestTopicData,
    },
    primitives::{Int16, Int32, NullableString, Records, String_},
    record::{ControlBatchOrRecords, Record, RecordBatch, RecordBatchCompression, RecordBatchTimestampType},
};
use std::{collections::BTreeMap, sync::Arc};
use throttle::Throttle;
use tokio::sync::{Mutex, OnceCell};

/// The `acks` value that waits for all in-sync replicas.
const ALL_REPLICAS: i16 = -1;

pub struct Kafka {
    connector: Connector,
    bootstrap: Vec<String>,
    topic: String,
    routes: Mutex<Arc<Routes>>,
    throttle: Throttle,
}

/// Where the topic's partitions are.
struct Routes {
    /// Each partition's number and the ID of its leader, sorted by number. Never empty.
    partitions: Vec<(i32, i32)>,
    /// Each broker's `HOST:PORT`, and its connection once an event needs it.
    brokers: BTreeMap<i32, (String, OnceCell<Connection>)>,
}

/// Why one attempt at a write failed.
enum WriteError {
    /// The leader has changed or its connection is closed. New routes may help.
    StaleRoutes(Failure),
    Rejected(Failure),
}

impl Kafka {
    pub async fn connect(
        address: BrokerAddress,
        sasl: Sasl,
        secret: Option<String>,
        tls: rustls::ClientConfig,
    ) -> Result<Self, Failure> {
        let connector = Connector::new(address.tls.then_some(tls), sasl, address.user.zip(secret));
        let routes = Mutex::new(Arc::new(Routes::load(&connector, &address.servers, &address.topic).await?));
        Ok(Self {
            connector,
            bootstrap: address.servers,
            topic: address.topic,
            routes,
            throttle: Throttle::new(),
        })
    }

    /// Returns when all in-sync replicas have the record. Time in which a quota delays writes does not count as a timeout.
    pub async fn publish(&self, object: &str, body: String) -> Result<(), Failure> {
        self.throttle
            .run(TIMEOUT, self.write_with_retry(object, &body))
            .await
            .ok_or_else(Failure::timed_out)?
    }

    async fn write_with_retry(&self, object: &str, body: &str) -> Result<(), Failure> {
        let mut routes = self.routes.lock().await.clone();
        let mut written = self.write(&routes, object, body).await;
        if matches!(written, Err(WriteError::StaleRoutes(_))) {
            routes = self.reload(&routes).await?;
            written = self.write(&routes, object, body).await;
        }
        written.map_err(|(WriteError::StaleRoutes(failure) | WriteError::Rejected(failure))| failure)
    }

    /// Replaces `stale`, unless a concurrent write has done so.
    async fn reload(&self, stale: &Arc<Routes>) -> Result<Arc<Routes>, Failure> {
        let mut routes = self.routes.lock().await;
        if Arc::ptr_eq(&routes, stale) {
            *routes = Arc::new(Routes::load(&self.connector, &self.bootstrap, &self.topic).await?);
        }
        Ok(routes.clone())
    }

    async fn write(&self, routes: &Routes, object: &str, body: &str) -> Result<(), WriteError> {
        let [a, b, c, d, ..] = *blake3::hash(object.as_bytes()).as_bytes();
        let (partition, leader) =
            routes.partitions[u32::from_le_bytes([a, b, c, d]) as usize % routes.partitions.len()];
        let topic = &self.topic;
        let failure = |cause: &str| {
            Failure::unavailable(format!(
                "cannot write to partition {partition} of Kafka topic {topic}: {cause}"
            ))
        };
        let no_leader = || WriteError::StaleRoutes(failure("the partition has no leader"));
        let (address, connection) = routes.brokers.get(&leader).ok_or_else(no_leader)?;
        let connection = connection
            .get_or_try_init(|| self.connector.open(address))
            .await
            .map_err(WriteError::StaleRoutes)?;

        self.throttle.wait().await;
        let reply = connection.request(produce_request(topic, partition, object, body)).await;
        let reply = reply.map_err(|error| WriteError::StaleRoutes(connection::failed(address, &error)))?;
        // The throttle time only delays later writes. The partition's error code says whether this one was stored.
        self.throttle.extend(reply.throttle_time_ms.map_or(0, |ms| ms.0));
        let of_topic = reply.responses.iter().filter(|result| result.name.0 == *topic);
        let result = of_topic
            .flat_map(|result| &result.partition_responses)
            .find(|result| result.index.0 == partition);
        match result.map(|result| result.error) {
            Some(None) => Ok(()),
            Some(Some(error @ BrokerError::NotLeaderOrFollower)) => {
                Err(WriteError::StaleRoutes(failure(&describe(error))))
            }
            Some(Some(error)) => Err(WriteError::Rejected(failure(&describe(error)))),
            None => Err(WriteError::Rejected(failure("the broker's reply does not mention the partition"))),
        }
    }
}

impl Routes {
    /// Asks all `bootstrap` servers, of which there must be at least one, and uses the first answer.
    async fn load(connector: &Connector, bootstrap: &[String], topic: &str) -> Result<Self, Failure> {
        let requests: Vec<_> =
            bootstrap.iter().map(|address| Box::pin(metadata(connector, address))).collect();
        let (metadata, _) = select_ok(requests).await?;
        let found = metadata.topics.iter().filter(|found| found.name.0 == topic);
        let mut partitions: Vec<(i32, i32)> = found
            .flat_map(|found| &found.partitions)
            .map(|partition| (partition.partition_index.0, partition.leader_id.0))
            .collect();
        if partitions.is_empty() {
            return Err(Failure::unavailable(format!("Kafka has no topic {topic}: create it")));
        }
        partitions.sort_unstable();
        let brokers = metadata.brokers.iter().map(|broker| {
            (broker.node_id.0, (format!("{}:{}", broker.host.0, broker.port.0), OnceCell::new()))
        });
        Ok(Self { partitions, brokers: brokers.collect() })
    }
}

/// Lists all topics, because a request that names a topic can create it.
async fn metadata(connector: &Connector, address: &str) -> Result<MetadataResponse, Failure> {
    let request = MetadataRequest { topics: None, allow_auto_topic_creation: None };
    connector.open(address).await?.request(request).await.map_err(|error| connection::failed(address, &error))
}

fn produce_request(topic: &str, partition: i32, key: &str, value: &str) -> ProduceRequest {
    let now_ms = unix_ms() as i64;
    let record = Record {
        timestamp_delta: 0,
        offset_delta: 0,
        key: Some(key.into()),
        value: Some(value.into()),
        headers: Vec::new(),
    };
    let batch = RecordBatch {
        base_offset: 0,
        partition_leader_epoch: 0,
        last_offset_delta: 0,
        first_timestamp: now_ms,
        max_timestamp: now_ms,
        // -1 means that the producer is not idempotent.
        producer_id: -1,
        producer_epoch: -1,
        base_sequence: -1,
        records: ControlBatchOrRecords::Records(vec![record]),
        compression: RecordBatchCompression::NoCompression,
        is_transactional: false,
        timestamp_type: RecordBatchTimestampType::CreateTime,
    };
    let partition_data =
        vec![ProduceRequestPartitionData { index: Int32(partition), records: Records(vec![batch]) }];
    ProduceRequest {
        transactional_id: NullableString(None),
        acks: Int16(ALL_REPLICAS),
        timeout_ms: Int32(TIMEOUT.as_millis() as i32),
        topic_data: vec![ProduceRequestTopicData { name: String_(topic.to_owned()), partition_data }],
    }
}
