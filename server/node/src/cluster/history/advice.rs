//! What the operator is told when parts of the cluster have different histories.

use crate::system::SystemError;
use holdfast_core::{history::Mark, ids::PartitionId};
use holdfast_gateway_backup::show_time;
use holdfast_proto::HistoryConflict;
use holdfast_server_config::host::HostConfig;

const PAGE: &str = "docs/operations/virtual-machines.md";

const ACCEPT_OLDER: &str = "`holdfast recover --accept-older`";

pub(super) fn in_full(conflict: &HistoryConflict) -> String {
    format!("{}. What to do: {}", conflict.message, conflict.action)
}

pub(super) fn refusal(conflict: &HistoryConflict) -> SystemError {
    SystemError::Cluster(in_full(conflict))
}

fn metadata_of(partition: PartitionId) -> String {
    if partition.is_root() {
        "the metadata".to_owned()
    } else {
        format!("the metadata of partition {partition}")
    }
}

/// The steps that bring back what the disks have.
fn recover_from_disks(config: &HostConfig, is_alone: bool) -> String {
    if is_alone {
        let meta = config.data.join("meta");
        return format!(
            "move {} away, and run `holdfast recover --from-devices` with the server's --config or --data. To keep the older \
             state and lose the later changes, run {ACCEPT_OLDER} instead",
            meta.display()
        );
    }
    format!(
        "stop all metadata hosts, move DATA/meta away on each, start all but one, and run `holdfast recover --from-devices \
         --config FILE` on that one. To keep the older state and lose the later changes, stop them and run {ACCEPT_OLDER} on one instead"
    )
}

/// No member that answers has the change that `witness` has seen.
pub(super) fn behind(
    config: &HostConfig,
    partition: PartitionId,
    (witness, seen): (&str, Mark),
    is_alone: bool,
) -> HistoryConflict {
    let is_own = is_alone || witness == config.name;
    let witness = if is_own { "its data disks have".to_owned() } else { format!("host {witness} has") };
    let first = if is_alone { "" } else { "start the members that are down. If that does not help, " };
    HistoryConflict {
        message: format!(
            "{} on host {} lacks changes up to {} that {witness} seen. It was probably reverted to a snapshot, and does not serve",
            metadata_of(partition),
            config.name,
            show_time(seen.time_ms)
        ),
        action: format!("{first}{}. See {PAGE}", recover_from_disks(config, is_alone)),
    }
}

/// A recovery has replaced this host's metadata.
pub(super) fn superseded(config: &HostConfig, witness: &str, is_alone: bool) -> HistoryConflict {
    let (name, meta) = (&config.name, config.data.join("meta"));
    let rejoin = format!(
        "move {} away, run `holdfast node rejoin {name} --meta` on the recovered cluster, and start this host with the printed \
         options. That gives up what the old members have changed since. If the recovered cluster has lost its quorum, run \
         `holdfast recover --force-survivor` on a member that it has left. If it has none, ",
        meta.display()
    );
    HistoryConflict {
        message: format!(
            "the metadata on host {name} is from before a recovery that host {witness} has seen, so it must not serve"
        ),
        action: format!(
            "{}{}. See {PAGE}",
            if is_alone { "" } else { &rejoin },
            recover_from_disks(config, is_alone)
        ),
    }
}

/// This host's metadata was recovered, but the old members still serve.
pub(super) fn rivalled(config: &HostConfig, witness: &str) -> HistoryConflict {
    let name = &config.name;
    HistoryConflict {
        message: format!(
            "host {witness} still follows the members from before the recovery on host {name}, so its disks take no changes from here"
        ),
        action: format!(
            "if this {name} is a clone or the recovery was a test, switch it off. Otherwise stop the old members, set `members = \
             [\"{}\"]` on the other hosts, and restart those. See {PAGE}",
            config.advertise
        ),
    }
}

/// The serving metadata lacks a change that `parts` of this host have seen.
pub(super) fn forked(
    config: &HostConfig,
    (partition, seen): (PartitionId, Mark),
    parts: &str,
    has_member: bool,
) -> HistoryConflict {
    let name = &config.name;
    let (keep, rejoin) = match has_member {
        true => (
            "stop the other metadata hosts, move DATA/meta away on each, start them again, and run `holdfast recover \
             --force-survivor --accept-missing --config FILE` here"
                .to_owned(),
            format!("move DATA/meta away, run `holdfast node rejoin {name}`, "),
        ),
        false => (recover_from_disks(config, false), String::new()),
    };
    HistoryConflict {
        message: format!(
            "host {name} does not serve, because it has seen changes up to {} that {} of the other hosts lacks: in {parts}. Hosts \
             were probably reverted to a snapshot or cloned",
            show_time(seen.time_ms),
            metadata_of(partition)
        ),
        action: format!(
            "choose one history, unless the other hosts report this too: then restart all, and follow their advice. To keep the \
             serving one, {rejoin}empty the named disks, and confirm each with `holdfast device replace`. The history of {name} \
             lacks the files that it wrote to disks that were reverted, unless a backup has them. To keep it, first copy what you \
             need from the serving hosts. Then {keep}. See {PAGE}"
        ),
    }
}
