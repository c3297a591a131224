//! Tests of the Kafka producer against a mock broker with one topic and one partition.

use super::{Failure, Kafka, Throttle};
use bytes::BufMut;
use holdfast_gateway_common::outbound::tls_config;
use holdfast_gateway_identity::targets::{BrokerAddress, Sasl};
use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    time::{Instant, sleep},
};

const TOPIC: &str = "events";

const PRODUCE: i16 = 0;
const METADATA: i16 = 3;
const API_VERSIONS: i16 = 18;

const STORED: i16 = 0;
const NOT_LEADER: i16 = 6;
const NOT_ENOUGH_REPLICAS: i16 = 19;

const THROTTLE_MS: i32 = 200;

/// Answers each write with the next error code, the last one repeatedly, and always with a throttle time.
struct MockBroker {
    port: u16,
    codes: &'static [i16],
    writes: AtomicUsize,
}

impl MockBroker {
    /// Starts a broker and connects a producer to it.
    async fn start(codes: &'static [i16]) -> (Arc<Self>, Kafka) {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let port = listener.local_addr().expect("a bound socket").port();
        let broker = Arc::new(Self { port, codes, writes: AtomicUsize::new(0) });
        let serving = broker.clone();
        tokio::spawn(async move {
            while let Ok((socket, _)) = listener.accept().await {
                tokio::spawn(serving.clone().serve(socket));
            }
        });
        let address = BrokerAddress::parse(&format!("kafka://127.0.0.1:{port}/{TOPIC}"));
        let address = address.expect("a valid URL").expect("a broker's URL");
        let tls = tls_config("").await.expect("a TLS configuration");
        (broker, Kafka::connect(address, Sasl::Plain, None, tls).await.expect("the broker answers"))
    }

    fn writes(&self) -> usize {
        self.writes.load(Ordering::SeqCst)
    }

    async fn serve(self: Arc<Self>, mut socket: TcpStream) -> io::Result<()> {
        loop {
            let mut request = vec![0; socket.read_u32().await? as usize];
            socket.read_exact(&mut request).await?;
            // A request begins with its API key, its version and the correlation ID that the reply repeats.
            let mut reply = request[4..8].to_vec();
            match i16::from_be_bytes([request[0], request[1]]) {
                API_VERSIONS => api_versions_v3(&mut reply),
                METADATA => self.metadata_v1(&mut reply),
                PRODUCE => self.produce_v3(&mut reply),
                other => panic!("unexpected API key {other}"),
            }
            socket.write_u32(reply.len() as u32).await?;
            socket.write_all(&reply).await?;
        }
    }

    fn metadata_v1(&self, reply: &mut Vec<u8>) {
        put_ints(reply, &[1, 7]); // one broker, with ID 7
        put_string(reply, "127.0.0.1");
        reply.put_i32(self.port.into());
        reply.put_i16(-1); // no rack
        put_ints(reply, &[7, 1]); // the controller; one topic
        reply.put_i16(0); // no error
        put_string(reply, TOPIC);
        reply.put_u8(0); // not internal
        reply.put_i32(1); // one partition
        reply.put_i16(0); // no error
        put_ints(reply, &[0, 7, 1, 7, 1, 7]); // its number, leader, replicas and in-sync replicas
    }

    fn produce_v3(&self, reply: &mut Vec<u8>) {
        let write = self.writes.fetch_add(1, Ordering::SeqCst);
        reply.put_i32(1); // one topic
        put_string(reply, TOPIC);
        put_ints(reply, &[1, 0]); // one partition, with number 0
        reply.put_i16(self.codes[write.min(self.codes.len() - 1)]);
        reply.put_i64(0); // offset
        reply.put_i64(-1); // no append time
        reply.put_i32(THROTTLE_MS);
    }
}

fn api_versions_v3(reply: &mut Vec<u8>) {
    reply.put_i16(0); // no error
    reply.put_u8(3); // a compact array of two
    for (key, version) in [(PRODUCE, 3), (METADATA, 1)] {
        reply.put_i16(key);
        reply.put_i16(version);
        reply.put_i16(version);
        reply.put_u8(0); // no tagged fields
    }
    reply.put_i32(0); // no throttle time
    reply.put_u8(0); // no tagged fields
}

fn put_ints(reply: &mut Vec<u8>, values: &[i32]) {
    values.iter().for_each(|value| reply.put_i32(*value));
}

fn put_string(reply: &mut Vec<u8>, text: &str) {
    reply.put_i16(text.len() as i16);
    reply.put_slice(text.as_bytes());
}

async fn publish(kafka: &Kafka) -> Result<(), Failure> {
    kafka.publish("photos/cat.jpg", "{}".to_owned()).await
}

#[tokio::test]
async fn a_throttled_write_is_sent_once_and_delays_the_next() {
    let (broker, kafka) = MockBroker::start(&[STORED]).await;
    let start = Instant::now();
    publish(&kafka).await.expect("the broker stored the record");
    assert_eq!(broker.writes(), 1);
    publish(&kafka).await.expect("the broker stored the record");
    assert_eq!(broker.writes(), 2);
    assert!(start.elapsed() >= Duration::from_millis(THROTTLE_MS as u64));
}

#[tokio::test]
async fn a_throttled_write_that_the_broker_rejects_is_not_delivered() {
    let (broker, kafka) = MockBroker::start(&[NOT_ENOUGH_REPLICAS]).await;
    let result = publish(&kafka).await;
    assert!(
        matches!(&result, Err(Failure::Unavailable(cause)) if cause.contains("too few replicas")),
        "{result:?}"
    );
    assert_eq!(broker.writes(), 1);
}

#[tokio::test]
async fn a_write_is_retried_once_after_a_leader_change() {
    let (broker, kafka) = MockBroker::start(&[NOT_LEADER, STORED, NOT_LEADER]).await;
    publish(&kafka).await.expect("the second attempt succeeds");
    assert_eq!(broker.writes(), 2);
    assert!(matches!(publish(&kafka).await, Err(Failure::Unavailable(_))));
    assert_eq!(broker.writes(), 4);
}

#[tokio::test]
async fn a_pause_does_not_count_towards_the_timeout() {
    let (throttle, limit) = (Throttle::new(), Duration::from_millis(20));
    assert_eq!(throttle.run(limit, std::future::pending::<()>()).await, None);
    throttle.extend(60_000);
    assert_eq!(throttle.run(limit, sleep(limit * 5)).await, Some(()));
}
