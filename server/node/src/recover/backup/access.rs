//! A restore applies the later revocations, and replaces the keys after a compromise.

use super::failed;
use crate::{
    cluster::found::make_authority,
    rotation::Ended,
    system::{SystemError, refuse},
};
use holdfast_core::{ids::PartitionId, text::in_one_line};
use holdfast_gateway_backup::{Recovery, Scratch, revocations::Revocations};
use holdfast_meta_raft_archive::RecoveryKey;
use holdfast_meta_raft_machine::{
    command::Command,
    records::{AuditClass, Authority},
};
use holdfast_meta_raft_server::{Meta, audit_log::Action};
use holdfast_server_admin::submit;
use holdfast_server_config::{credentials, flags::RecoverArgs};
use std::{collections::BTreeSet, path::Path};

pub struct Access {
    /// Empty with `--skip-revocations`.
    revocations: Revocations,
    /// Present with `--rotate-keys`.
    pub ended: Option<Ended>,
    /// The records of the old site's cluster secrets.
    pub cluster_secrets: BTreeSet<String>,
}

fn action(name: &str) -> Action {
    Action::new(AuditClass::Admin, "recovery-key", "local", name)
}

impl Access {
    /// Finds the later revocations in a temporary directory below `parent`, and lists them.
    pub async fn plan(recovery: &Recovery, parent: &Path, args: &RecoverArgs) -> Result<Self, SystemError> {
        let found = async { Revocations::find(recovery, &Scratch::below(parent)?).await };
        let mut found = match found.await {
            Err(error) if args.skip_revocations => {
                println!("Cannot list the later revocations: {error}.");
                Revocations::default()
            }
            found => found.map_err(|error| {
                failed(format!("cannot read the later revocations: {error}. To restore without them, pass --skip-revocations"))
            })?,
        };
        found.note_keys(recovery.root.state.state()).map_err(failed)?;
        if found.are_keys_retired {
            println!(
                "Warning: this backup ends when its site replaced its keys. A newer backup may be at another target, and a restore \
                 does not stop that site."
            );
            if !(args.rotate_keys || args.drill || args.copy) {
                return refuse(
                    "the restore would bring the replaced keys back: add --rotate-keys. Nothing was restored",
                );
            }
        }
        let revoked = match args.skip_revocations {
            true => "Later revocations, which the restore undoes:",
            false => "Later revocations, which the restore applies again unless you pass --skip-revocations:",
        };
        let to_review = "Later changes that the restore undoes. Check whether they took access away:";
        for (title, lines) in [(revoked, &found.report.revoked), (to_review, &found.report.to_review)] {
            if !lines.is_empty() {
                println!("{title}");
            }
            lines.iter().for_each(|line| println!("  {}", in_one_line(line)));
        }
        Ok(Self {
            cluster_secrets: found.cluster_secrets.clone(),
            revocations: if args.skip_revocations { Revocations::default() } else { found },
            ended: args.rotate_keys.then(|| Ended::keeping(&args.keep)),
        })
    }

    /// Changes one partition, after its backup was taken over.
    pub async fn restrict(&mut self, id: PartitionId, meta: &Meta) -> Result<(), SystemError> {
        let (count, apply) = (self.revocations.report.revoked.len(), self.revocations.apply(id, meta));
        match id.is_root() && count > 0 {
            true => {
                meta.audited(action("backup.revoke-again").with("count", count), apply, ToString::to_string)
                    .await??
            }
            false => apply.await?,
        }
        if let Some(ended) = &mut self.ended {
            ended.stop_backup(meta).await?;
            ended.remove_links(meta, id).await?;
        }
        Ok(())
    }

    /// The new site's authority and recovery key, from the old site's. Call it after [`Self::restrict`] of the root.
    pub async fn keys(
        &mut self,
        meta: &Meta,
        old: (Authority, RecoveryKey),
    ) -> Result<(Authority, RecoveryKey), SystemError> {
        let Some(ended) = &mut self.ended else { return Ok(old) };
        println!("Replacing the keys.");
        let (authority, (recovery, keyring)) = (make_authority(&old.0.cluster)?, credentials::new_recovery());
        let set = submit(meta, Command::SetKeyring { keyring });
        meta.audited(action("cluster.rotate-keys"), set, ToString::to_string).await??;
        ended.replace(meta, &authority).await?;
        // The new hosts have another secret already.
        ended.cluster_secret = false;
        Ok((authority, recovery))
    }
}
