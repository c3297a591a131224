//! End-to-end tests of the web port: the JSON API, WebDAV and link pages. The browser tests are in `web/tests`.

mod access;
mod account;
mod admin;
mod backup;
mod client;
mod content;
mod credentials;
mod dav;
mod external_keys;
mod front_ends;
mod grants;
mod groups;
mod ids;
mod large_chunks;
mod ldap;
mod limits;
mod listing;
mod revocation;
mod safeguards;
mod scim;
mod sharing;
mod spelling;
mod team_replication;
mod team_setup;
mod team_spaces;
mod two_step;
