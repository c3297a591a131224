//! The changes that take steps in the root and in a bucket's partition.
//!
//! A bucket outside the root exists only while its name has a route. The route is written before the bucket. It is dropped
//! only after the partition has barred its ticket, so a slow creator cannot use it later.

use crate::{ATTEMPTS, Contended, Groups, ROOT, Router};
use holdfast_core::{
    chunker::ChunkerProfile,
    ids::{BucketId, PartitionId},
};
use holdfast_meta_raft_machine::{
    ask::{BucketById, BucketNamed},
    command::{
        Command, ConfigChange, DirectoryChange, Outcome, PartitionChange, Rejection, Request, ShareChange,
    },
    records::{BucketConfig, BucketRoute},
    scope::Scoped,
};

/// The steps around a command.
enum Steps<'a> {
    Create { name: &'a str, chunker: ChunkerProfile, config: Option<&'a BucketConfig> },
    Delete(&'a str),
    Remove(BucketId),
    HandOver { to: &'a str, partition: PartitionId },
    Grant { guest: &'a str, partition: PartitionId },
    Limit { owner: &'a str },
}

#[expect(clippy::wildcard_enum_match_arm, reason = "the other commands change one partition")]
fn steps_of(command: &Command) -> Option<Steps<'_>> {
    Some(match command {
        Command::CreateBucket { name, chunker, .. } => {
            Steps::Create { name, chunker: *chunker, config: None }
        }
        Command::MakeBucket { name, chunker, config, .. } => {
            Steps::Create { name, chunker: *chunker, config: Some(config) }
        }
        Command::DeleteBucket { name } => Steps::Delete(name),
        Command::RemoveBucket { bucket } if !bucket.partition().is_root() => Steps::Remove(*bucket),
        Command::ConfigureBucket { bucket, change: ConfigChange::Owner(to) } => {
            Steps::HandOver { to, partition: bucket.partition() }
        }
        Command::Share { bucket, user: guest, writes: Some(_), .. }
        | Command::ShareFile { bucket, user: guest, writes: Some(_), .. }
        | Command::ChangeShares { bucket, change: ShareChange::Issue { guest, .. } }
            if !bucket.partition().is_root() =>
        {
            Steps::Grant { guest, partition: bucket.partition() }
        }
        Command::SetQuota { owner, .. } | Command::SetCaps { owner, .. } => Steps::Limit { owner },
        _ => return None,
    })
}

/// Whether a command must go through [`Router::run`].
pub fn needs_router(command: &Command) -> bool {
    steps_of(command).is_some()
}

impl<G: Groups> Router<'_, G> {
    /// Applies a command with the steps that it needs. `chosen` gets a command that names no partition.
    pub async fn run(&self, chosen: PartitionId, request: Request) -> Result<Outcome, G::Error> {
        let scope = request.command.scope();
        let partition = scope.partition_or(chosen);
        let submit = |to: PartitionId| {
            assert_eq!(scope.partition_or(to), to, "a command goes to the partition that it names");
            self.0.submit(to, request.clone())
        };
        match steps_of(&request.command) {
            None => submit(partition).await,
            Some(Steps::Create { name, chunker, config }) => {
                self.create(&request, name, chunker, config).await
            }
            Some(Steps::Delete(name)) => {
                let outcome = submit(self.route(name).await?.map_or(ROOT, |route| route.partition)).await?;
                self.clean_up(name, &outcome).await;
                Ok(outcome)
            }
            Some(Steps::Remove(id)) => {
                let (bucket, outcome) =
                    (self.0.ask(partition, BucketById { id }).await?, submit(partition).await?);
                if let Some((bucket, _)) = bucket {
                    self.clean_up(&bucket.name, &outcome).await;
                }
                Ok(outcome)
            }
            Some(Steps::HandOver { to, partition }) => {
                if self.ready().await?.len() > 1 {
                    self.admit_owner(to, partition).await?;
                }
                submit(partition).await
            }
            Some(Steps::Grant { guest, partition }) => {
                if !self.presence(guest).await?.guest_in.contains(&partition) {
                    self.note(DirectoryChange::NoteGuest { guest: guest.to_owned(), partition }).await?;
                }
                submit(partition).await
            }
            Some(Steps::Limit { owner }) => {
                let outcome = submit(ROOT).await?;
                let _the_leader_repeats_it = self.refresh_allowances(owner).await;
                Ok(outcome)
            }
        }
    }

    /// Makes a change in the directory without which the next step would be unsafe.
    pub(crate) async fn note(&self, change: DirectoryChange) -> Result<(), G::Error> {
        self.0.step(ROOT, change.into()).await?.accepted().map(drop).map_err(|_| Contended.into())
    }

    async fn create(
        &self,
        request: &Request,
        name: &str,
        chunker: ChunkerProfile,
        config: Option<&BucketConfig>,
    ) -> Result<Outcome, G::Error> {
        let owner = config.map_or("", |config| &config.owner);
        for _ in 0..ATTEMPTS {
            let mut route = None;
            if self.ready().await?.len() > 1 {
                // A failed attempt at another's name must not make this owner's listings depend on that partition.
                if self.by_name(BucketNamed { name: name.to_owned() }).await?.is_some() {
                    return Ok(Outcome::Rejected(Rejection::BucketExists));
                }
                let reserve = match config.and_then(BucketConfig::undeletes) {
                    Some(id) => {
                        DirectoryChange::ReserveIn { name: name.to_owned(), partition: id.partition() }
                    }
                    None => DirectoryChange::Reserve {
                        name: name.to_owned(),
                        owner: owner.to_owned(),
                        random: self.0.random(),
                    },
                };
                let outcome = self.0.step(ROOT, reserve.into()).await?;
                let Outcome::Reserved(reserved) = outcome else { return Ok(outcome) };
                route = reserved;
                self.admit_owner(owner, route.map_or(ROOT, |route| route.partition)).await?;
            }
            let outcome = match route {
                None => self.0.submit(ROOT, request.clone()).await?,
                Some(route) => {
                    let make = PartitionChange::MakeBucket {
                        route,
                        name: name.to_owned(),
                        chunker,
                        config: config.cloned(),
                    };
                    let outcome = self
                        .0
                        .submit(route.partition, Request { id: request.id, command: make.into() })
                        .await?;
                    if matches!(&outcome, Outcome::Rejected(why) if *why != Rejection::BucketExists) {
                        self.release(name, route).await?;
                    }
                    outcome
                }
            };
            if outcome != Outcome::Rejected(Rejection::WrongPartition) {
                return Ok(outcome);
            }
        }
        Err(Contended.into())
    }

    /// Prepares a partition for a bucket of `owner`: listings will ask it, and it enforces the owner's limits.
    async fn admit_owner(&self, owner: &str, partition: PartitionId) -> Result<(), G::Error> {
        if !self.presence(owner).await?.owner_in.contains(&partition) {
            self.note(DirectoryChange::NoteOwner { owner: owner.to_owned(), partition }).await?;
        }
        self.refresh_allowances(owner).await.map(drop)
    }

    /// Frees the name of a bucket that was deleted. If that fails, the name's next creator uses the route or frees it.
    async fn clean_up(&self, name: &str, outcome: &Outcome) {
        if *outcome == Outcome::Done
            && let Ok(Some(route)) = self.route(name).await
        {
            let _left_to_the_next_creator = self.release(name, route).await;
        }
    }

    async fn release(
        &self,
        name: &str,
        BucketRoute { partition, ticket }: BucketRoute,
    ) -> Result<(), G::Error> {
        if self.0.step(partition, PartitionChange::Bar { name: name.to_owned(), ticket }.into()).await?
            == Outcome::Done
        {
            self.note(DirectoryChange::DropRoute { name: name.to_owned(), ticket }).await?;
        }
        Ok(())
    }
}
