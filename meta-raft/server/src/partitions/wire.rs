//! Calls to the members of a partition other than the root.

use holdfast_core::ids::PartitionId;
use holdfast_proto::{PartitionCall, call::Method, partition_call};

/// Addresses a metadata call to a partition.
#[expect(clippy::wildcard_enum_match_arm, reason = "only the root answers the other calls")]
pub(crate) fn wrap(partition: PartitionId, method: Method) -> Method {
    let method = match method {
        _ if partition.is_root() => return method,
        Method::Submit(call) => partition_call::Method::Submit(call),
        Method::Ask(call) => partition_call::Method::Ask(call),
        Method::Raft(call) => partition_call::Method::Raft(call),
        Method::SnapshotPage(call) => partition_call::Method::SnapshotPage(call),
        other => return other,
    };
    Method::Partition(PartitionCall { partition: partition.number(), method: Some(method) })
}

/// The partition that a call is for, and the call itself. `None` if this binary knows no such partition or method.
pub(crate) fn unwrap(method: Method) -> Option<(PartitionId, Method)> {
    let Method::Partition(call) = method else { return Some((PartitionId::ROOT, method)) };
    let method = match call.method? {
        partition_call::Method::Submit(call) => Method::Submit(call),
        partition_call::Method::Ask(call) => Method::Ask(call),
        partition_call::Method::Raft(call) => Method::Raft(call),
        partition_call::Method::SnapshotPage(call) => Method::SnapshotPage(call),
    };
    Some((PartitionId::new(call.partition.into())?, method))
}
