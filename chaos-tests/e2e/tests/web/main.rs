//! End-to-end tests of the web port: the JSON API, WebDAV and link pages. The browser tests are in `web/tests`.

// The samples in `access` are one large `json!`.
#![recursion_limit = "256"]

mod access;
mod account;
mod admin;
mod app_login;
mod backup;
mod base_path;
mod client;
mod comments;
mod compromise;
mod console;
mod content;
mod credentials;
mod dav;
mod external_keys;
mod front_ends;
mod grants;
mod groups;
mod holds;
mod home;
mod ids;
mod large_chunks;
mod ldap;
mod leavers;
mod limits;
mod link_pages;
mod link_settings;
mod listing;
mod mail;
mod moves;
mod nextcloud;
mod notifications;
mod people;
mod previews;
mod protection;
mod requests;
mod revocation;
mod safeguards;
mod scim;
mod search;
mod sharing;
mod slow_transfers;
mod spelling;
mod team_replication;
mod team_setup;
mod team_spaces;
mod teams;
mod two_step;
mod visibility;
