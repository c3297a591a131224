//! Before it changes anything, a recovery asks every host that it knows whether the cluster still works, and what they have seen.

use crate::{
    cluster::history,
    system::{SystemError, refuse},
};
use futures::future::join_all;
use holdfast_core::{
    history::{Mark, Marks, Report, is_same_site},
    ids::{HostId, PartitionId},
    roles::Role,
};
use holdfast_gateway_backup::show_time;
use holdfast_kv::Family;
use holdfast_meta_raft_machine::{history as own_history, records::Host};
use holdfast_meta_raft_server::MetaError;
use holdfast_net::Tls;
use holdfast_server_health::quorum;

pub struct Witnesses {
    reports: Vec<Report>,
    /// The marks on the disks that the recovery has opened itself.
    local: Marks,
    accept_missing: bool,
    /// The epoch of the recovered root partition.
    epoch: u64,
    has_losses: bool,
}

impl Witnesses {
    pub fn new(local: Marks, accept_missing: bool) -> Self {
        Self { reports: Vec::new(), local, accept_missing, epoch: 0, has_losses: false }
    }

    /// Asks `hosts`, and the storage nodes at the addresses `more`.
    ///
    /// # Errors
    /// If a member has a leader. Two clusters would then delete each other's shards.
    pub async fn ask(
        &mut self,
        tls: &Tls,
        hosts: &[(HostId, Host)],
        more: &[String],
    ) -> Result<(), SystemError> {
        let mut targets = Vec::from_iter(more.iter().map(|address| (address.clone(), Role::Storage)));
        for (_, host) in hosts.iter().filter(|(_, host)| !host.revoked) {
            let role = [Role::Storage, Role::Meta].into_iter().find(|role| host.roles.has(*role));
            targets.extend(role.map(|role| (host.address.clone(), role)));
        }
        let members = hosts.iter().filter(|(_, host)| !host.revoked && host.roles.has(Role::Meta));
        let addresses =
            [Vec::from_iter(members.map(|(_, host)| host.address.clone())), more.to_vec()].concat();
        if let Some(address) = quorum::find_working(tls, &addresses).await {
            return refuse(format!(
                "the cluster still has a quorum: the member at {address} has a leader. Nothing was changed. To make this host a \
                 member again, move its DATA/meta away and run \"holdfast node rejoin NAME --meta\". To replace the metadata of \
                 the running cluster, stop its members first"
            ));
        }
        let calls = Vec::from_iter(targets.into_iter().map(|(address, role)| async move {
            history::ask_at(tls, role, &address, &Marks::default()).await.map(|(_, report)| report)
        }));
        self.reports = join_all(calls).await.into_iter().flatten().collect();
        let is_revoked = |report: &&Report| hosts.iter().any(|(id, host)| *id == report.host && host.revoked);
        for Report { name, .. } in self.reports.iter().filter(is_revoked) {
            println!(
                "Host {name} runs with a certificate that was replaced, so its disks are not read. If it was reverted to a \
                 snapshot, stop it, run \"holdfast recover --from-devices --identity-only\" there, and start it again."
            );
        }
        Ok(())
    }

    /// The partition's marks, each with its epoch, its witness, and whether that is a running member.
    fn marks(&self, partition: PartitionId) -> Vec<(u64, Mark, String, bool)> {
        let on_disks = |marks: &Marks, name| {
            marks.partitions.get(&partition).map(|mark| (marks.epoch, *mark, name, false))
        };
        let mut marks = Vec::from_iter(on_disks(&self.local, "this host".to_owned()));
        for report in &self.reports {
            let name = format!("host {}", report.name);
            let in_member = report.members.get(&partition).and_then(|member| member.mark);
            marks.extend(in_member.map(|mark| (report.epoch, mark, name.clone(), true)));
            marks.extend(on_disks(&report.disks, name));
        }
        marks.retain(|(epoch, ..)| is_same_site(*epoch, self.epoch));
        marks
    }

    /// Says what the chosen state of a partition lacks. The root must be first.
    ///
    /// # Errors
    /// If a running member still has it, unless the operator accepts the loss.
    pub fn compare(&mut self, partition: PartitionId, state: &Family) -> Result<(), SystemError> {
        let head = own_history::head(state).map_err(MetaError::from)?;
        if partition.is_root() {
            self.epoch = head.map_or(0, |head| head.epoch);
        }
        let mut missing = Vec::new();
        for (epoch, mark, witness, is_member) in self.marks(partition) {
            let adds_only_elections = head.is_some_and(|head| head.mark.time_ms == mark.time_ms);
            if epoch >= self.epoch
                && !adds_only_elections
                && !own_history::contains(state, &mark).map_err(MetaError::from)?
            {
                missing.push((mark.time_ms, witness, is_member));
            }
        }
        let since = head.map(|head| format!(" after {}", show_time(head.mark.time_ms))).unwrap_or_default();
        let lacks = |(time_ms, witness, _): &(u64, String, bool)| {
            format!(
                "partition {partition} lacks changes{since}, which {witness} has seen up to {}",
                show_time(*time_ms)
            )
        };
        if let Some(newest) =
            missing.iter().filter(|(.., is_member)| *is_member && !self.accept_missing).max()
        {
            return refuse(format!(
                "{}. Nothing was changed. To keep them, stop that host and run \"holdfast recover --force-survivor\" there. To \
                 lose them, pass --accept-missing",
                lacks(newest)
            ));
        }
        if let Some(newest) = missing.iter().max() {
            self.warn(&format!("{}. Objects, keys and revocations of that time are lost.", lacks(newest)));
        }
        Ok(())
    }

    /// Warns if the recovered metadata names packs that the disks cannot give back.
    pub fn note_unreadable(&mut self, packs: u64) {
        if packs > 0 {
            self.warn(&format!(
                "{packs} packs lack too many shards, so their objects cannot be read unless a backup has them. The other hosts' \
                 disks stay unchanged until this host starts. Then data that the recovered metadata does not know is deleted."
            ));
        }
    }

    /// Prints a loss.
    pub fn warn(&mut self, text: &str) {
        self.has_losses = true;
        println!("Warning: {text}");
    }

    /// The highest Raft term in which the partition is known to have changed.
    pub fn term(&self, partition: PartitionId) -> u64 {
        self.marks(partition).iter().map(|(_, mark, ..)| mark.position.term).max().unwrap_or(0)
    }

    /// By how much the recovery raises the epoch. It passes every recovery that a witness knows.
    pub fn recoveries(&self) -> u64 {
        let seen = self.marks(PartitionId::ROOT).iter().map(|(epoch, ..)| *epoch).max().unwrap_or(0);
        seen.saturating_sub(self.epoch) + 1
    }

    /// The last line of a recovery that has succeeded.
    pub fn conclude(&self) {
        if self.has_losses {
            println!(
                "The recovery is INCOMPLETE: see the warnings above, and repeat any revocation of that time."
            );
        }
    }
}
