//! The admin service and its routes, without a server process.

mod apply;
mod buckets;
mod routes;
mod support;
