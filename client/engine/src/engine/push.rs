//! Changes the server.

mod batch;
pub(super) mod remote;
pub(super) mod send;
