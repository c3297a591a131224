//! Changes the server.

pub(super) mod remote;
pub(super) mod send;
