//! Finds what was revoked after a restored point, by comparing its grants with those at the end of the backup.

mod grants;
mod locks;

use crate::{BackupError, Origin, Part, Recovery, Scratch, show_time};
use grants::Grants;
use holdfast_boxed::boxed;
use holdfast_core::{ids::PartitionId, kv::View};
use holdfast_gateway_identity::{
    IdentityError,
    change::change,
    revocation::{compromise::CLUSTER_SECRETS, later::Report},
};
use holdfast_meta_raft_archive::backup::Chain;
use holdfast_meta_raft_machine::{
    ask::{IdentitiesAfter, IsRotatingKeys, Question},
    command::{Command, Rejection, Request},
};
use holdfast_meta_raft_server::Meta;
use std::collections::{BTreeMap, BTreeSet};

/// A batch of identity records ends after this size, well below the limit of one change.
const BATCH_BYTES: usize = 32 << 10;

const COMMANDS_AT_ONCE: usize = 100;

/// The changes that repeat the later revocations.
#[derive(Default)]
pub struct Revocations {
    pub report: Report,
    /// The site began to replace its keys, so those in the backup may be stolen.
    pub are_keys_retired: bool,
    /// The records of the cluster secrets that were used up to the end of the backup.
    pub cluster_secrets: BTreeSet<String>,
    identities: Vec<(String, Option<String>)>,
    commands: BTreeMap<PartitionId, Vec<Command>>,
}

impl Revocations {
    /// Damage in the later history is reported, and is no error.
    ///
    /// # Errors
    /// If the target fails.
    #[boxed]
    pub async fn find(recovery: &Recovery, scratch: &Scratch) -> Result<Self, BackupError> {
        let mut found = Self::default();
        for part in recovery.parts() {
            found.add(part, scratch).await?;
        }
        Ok(found)
    }

    async fn add(&mut self, part: &Part, scratch: &Scratch) -> Result<(), BackupError> {
        let Part { origin, state } = part;
        if let Some(cause) =
            origin.repository.loss_after(&origin.catalog, origin.catalog.chains.len() - 1).await?
        {
            self.note_unreadable(origin, &cause);
        }
        if origin.is_newest() {
            return Ok(());
        }
        let original = Grants::read(state.state())?;
        let (mut restored, mut commands) = (original.clone(), Vec::new());
        // A later site was itself restored, perhaps to an earlier time. What it never had was not revoked.
        let sites = origin.catalog.chains[origin.place.chain..]
            .chunk_by(|a, b| a.checkpoint.generation.site == b.checkpoint.generation.site);
        for (number, chains) in Vec::from_iter(sites).into_iter().enumerate() {
            let first = match number {
                0 => Some(original.clone()),
                _ => self.read(part, &chains[0], chains[0].first_index, scratch).await?,
            };
            let Some(before) = first else { continue };
            if number > 0 {
                // A revocation before that site's first snapshot looks the same.
                let mut unsure = Report::default();
                restored.clone().carry_over(&restored, &before, &mut unsure);
                let unsure = unsure.revoked.difference(&self.report.revoked);
                self.report
                    .to_review
                    .extend(unsure.map(|text| format!("by an earlier restore or just after it: {text}")));
            }
            for chain in chains.iter().rev() {
                if let Some(after) = self.read(part, chain, chain.end().index, scratch).await? {
                    commands.extend(restored.carry_over(&before, &after, &mut self.report));
                    break;
                }
            }
        }
        let (old, new) = (original.identities, restored.identities);
        let names = old.keys().chain(new.keys().filter(|name| !old.contains_key(*name)));
        let changed = names.filter(|name| old.get(*name) != new.get(*name));
        self.identities.extend(changed.map(|name| (name.clone(), new.get(name).cloned())));
        self.commands.insert(origin.id, commands);
        Ok(())
    }

    /// The grants at `index`, or before the first damage. `None` unless that is after the restored position.
    async fn read(
        &mut self,
        Part { origin, state }: &Part,
        chain: &Chain,
        index: u64,
        scratch: &Scratch,
    ) -> Result<Option<Grants>, BackupError> {
        let replay = match origin.repository.replay(chain, index, &scratch.config()).await {
            Err(error) if error.is_damage() => {
                self.note_unreadable(origin, &error.to_string());
                return Ok(None);
            }
            replay => replay?,
        };
        if let Some(damage) = &replay.damage {
            self.note_unreadable(origin, &damage.to_string());
        }
        self.note_keys(replay.state.state())?;
        let is_later = chain.position(replay.state.applied()) > origin.position();
        if is_later {
            self.report.to_review.extend(locks::tightened(state.state(), replay.state.state())?);
        }
        Ok(is_later.then(|| Grants::read(replay.state.state())).transpose()?)
    }

    /// Adds what a state says about the site's keys.
    ///
    /// # Errors
    /// If the state cannot be read.
    pub fn note_keys(&mut self, state: &dyn View) -> Result<(), BackupError> {
        self.are_keys_retired |= IsRotatingKeys {}.answer(state)?;
        let secrets =
            IdentitiesAfter { prefix: CLUSTER_SECRETS.to_owned(), after: String::new() }.answer(state)?;
        self.cluster_secrets.extend(secrets.records.into_iter().map(|(name, _)| name));
        Ok(())
    }

    fn note_unreadable(&mut self, origin: &Origin, cause: &str) {
        let (id, time) = (origin.id, show_time(origin.place.time_ms));
        self.report
            .to_review
            .insert(format!("partition {id} may have further revocations after {time}: {cause}"));
    }

    /// Repeats the revocations of one partition, which `meta` addresses.
    ///
    /// # Errors
    /// If the metadata fails or refuses.
    #[boxed]
    pub async fn apply(&self, id: PartitionId, meta: &Meta) -> Result<(), IdentityError> {
        let mut left = if id.is_root() { &self.identities[..] } else { &[] };
        while !left.is_empty() {
            let written = change(meta, |records| {
                let (mut bytes, mut written) = (0, 0);
                while let Some((name, text)) = left.get(written).filter(|_| bytes < BATCH_BYTES) {
                    records.remove(name);
                    text.iter().for_each(|text| records.insert(name.clone(), text.clone()));
                    bytes += name.len() + text.as_ref().map_or(0, String::len);
                    written += 1;
                }
                Ok::<_, IdentityError>(written)
            })
            .await?;
            left = &left[written..];
        }
        for batch in self.commands.get(&id).map_or(&[][..], Vec::as_slice).chunks(COMMANDS_AT_ONCE) {
            for outcome in meta.submit(batch.iter().cloned().map(Request::idempotent).collect()).await? {
                match outcome.accepted() {
                    // A link has expired, or a shared file is in the trash.
                    Ok(_) | Err(Rejection::NoSuchKey) => {}
                    Err(cause) => {
                        return Err(IdentityError::Invalid(format!("cannot repeat a revocation: {cause}")));
                    }
                }
            }
        }
        Ok(())
    }
}
