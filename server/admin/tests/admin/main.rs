//! The admin service and its routes, without a server process.

mod access;
mod apply;
mod audit_actions;
mod backup;
mod buckets;
mod devices;
mod mail;
mod routes;
mod search;
mod settings;
mod shares;
mod support;
mod team_spaces;
