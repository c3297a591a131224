//! End-to-end tests of the S3 API: SDKs, third-party clients, authentication and malformed requests.

mod abuse;
mod append;
mod caching;
mod clients;
mod empty_folders;
mod encryption;
mod federation;
mod hostile;
mod identity_cache;
mod listeners;
mod migrate;
mod minio;
mod notifications;
mod outbound;
mod policy_actions;
mod programs;
mod proxies;
mod races;
mod rename;
mod replication;
mod replication_backlog;
mod replication_guards;
mod replication_restores;
mod replication_status;
mod request_forms;
mod signatures;
mod slow_clients;
mod tls;

use holdfast_e2e as common;
