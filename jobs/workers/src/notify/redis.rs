//! Writes events to a Redis list or hash, in MinIO's layouts.

use super::delivery::{Failure, TIMEOUT};
use holdfast_gateway_bucket::events::minio;
use holdfast_gateway_identity::targets::{BrokerAddress, RedisFormat};
use redis::{AsyncConnectionConfig, Cmd, RedisConnectionInfo, RedisError, aio::MultiplexedConnection};
use serde_json::{Value, json};
use std::sync::Arc;
use tokio::task::JoinSet;
use tokio_rustls::TlsConnector;

pub struct Redis {
    connection: MultiplexedConnection,
    key: String,
    format: RedisFormat,
    /// Drives the connection until it fails or is dropped.
    _driver: JoinSet<()>,
}

fn failed(error: RedisError) -> Failure {
    Failure::unavailable(format!("cannot write to Redis: {error}"))
}

impl Redis {
    pub async fn connect(
        address: BrokerAddress,
        (database, format): (u32, RedisFormat),
        secret: Option<String>,
        tls: rustls::ClientConfig,
    ) -> Result<Self, Failure> {
        let tls = address.tls.then(|| TlsConnector::from(Arc::new(tls)));
        let stream = super::transport::open(&address.servers[0], tls.as_ref()).await;
        let stream = stream.map_err(|error| Failure::of_connection("Redis", &error))?;
        let mut login = RedisConnectionInfo::default().set_db(database.into());
        if let Some(user) = &address.user {
            login = login.set_username(user);
        }
        if let Some(password) = secret {
            login = login.set_password(password);
        }
        let config = AsyncConnectionConfig::new().set_response_timeout(Some(TIMEOUT));
        let (connection, drive) =
            MultiplexedConnection::new_with_config(&login, stream, config).await.map_err(failed)?;
        let mut driver = JoinSet::new();
        driver.spawn(drive);
        Ok(Self { connection, key: address.topic, format, _driver: driver })
    }

    /// `object` is `BUCKET/KEY`.
    pub async fn publish(&self, object: &str, event: &Value) -> Result<(), Failure> {
        let (records, mut command) = (&event["Records"], Cmd::new());
        let name =
            records[0]["eventName"].as_str().map(|name| minio::name_of(name.trim_start_matches("s3:")));
        match (name, self.format) {
            // A test event would be an entry that no reader expects.
            (None, _) => command.arg("PING"),
            (Some(_), RedisFormat::Access) => {
                let entry = json!([{"Event": records, "EventTime": records[0]["eventTime"]}]);
                command.arg("RPUSH").arg(&self.key).arg(entry.to_string())
            }
            (Some("ObjectRemoved:Delete"), RedisFormat::Namespace) => {
                command.arg("HDEL").arg(&self.key).arg(object)
            }
            (Some(_), RedisFormat::Namespace) => {
                command.arg("HSET").arg(&self.key).arg(object).arg(json!({"Records": records}).to_string())
            }
        };
        command.exec_async(&mut self.connection.clone()).await.map_err(failed)
    }
}
