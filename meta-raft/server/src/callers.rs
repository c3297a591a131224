//! Decides whether a host's certificate still counts. Certificates live for years, so the metadata has the last word.

use crate::{MetaHandle, service::failure};
use holdfast_core::{
    ids::HostId,
    roles::{Role, Roles},
};
use holdfast_meta_raft_machine::{
    ask::{HostOf, Topology},
    records::Host,
};
use holdfast_net::Caller;
use holdfast_proto::{Failure, failure::Code};

/// Returns the caller with the roles that it still has. `topology` may be old: a host that joined later is accepted.
///
/// # Errors
/// If the host was revoked, or belongs to the history that a recovery or a restore dropped.
pub fn check_caller(topology: &Topology, from: Caller) -> Result<Caller, Failure> {
    let Caller::Host { host, roles } = from else { return Ok(from) };
    match topology.host(host) {
        Some(record) => check_record(host, roles, record),
        // IDs are issued in order, so a recovery or a restore has skipped this one.
        None if !roles.has(Role::Operator) && topology.hosts.iter().any(|(id, _)| *id > host) => {
            let text = format!("host {host} is not part of the recovered cluster: join it again");
            Err(Failure::new(Code::Denied, text))
        }
        None => Ok(from),
    }
}

/// [`check_caller`] on a member's own state. A known host costs one read.
pub(crate) fn check_on_member(handle: &MetaHandle, from: Caller) -> Result<Caller, Failure> {
    let Caller::Host { host, roles } = from else { return Ok(from) };
    match handle.glance(&HostOf { id: host }).map_err(failure)? {
        Some(record) => check_record(host, roles, &record),
        None => {
            let topology = handle.local_topology().map_err(failure)?;
            check_caller(&topology, from)
        }
    }
}

fn check_record(host: HostId, roles: Roles, record: &Host) -> Result<Caller, Failure> {
    if record.revoked {
        return Err(Failure::new(Code::Denied, format!("host {host} was revoked")));
    }
    // The operator role is in the certificate only.
    Ok(Caller::Host { host, roles: roles.among(record.roles.with(Role::Operator)) })
}
