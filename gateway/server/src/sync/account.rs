//! Devices and spaces of a user.

use super::{Answer, Refused, Session, Signed, refuse, say, share::role};
use crate::{
    clock::unix_ms,
    engine::EngineError,
    guesses::too_many,
    identity::{IdentityError, change::change, devices},
    lifecycle::{KEPT_MAX, SPACING},
    s3::{BY_SYSTEM, BucketNames, Scene, remove_bucket},
};
use holdfast_client_link::{Identity, Stream};
use holdfast_core::{chunker::ChunkerProfile, ids::PoolId, seats::address_of};
use holdfast_meta_raft_machine::{
    ask::{AccountOf, UsageOf},
    command::{Command, Rejection},
    records::{BucketConfig, ENCRYPTION, Versioning},
};
use holdfast_meta_raft_server::Meta;
use holdfast_proto::sync::{
    Device, Devices, Done, MakeSpace, Pair, Paired, PairingCode, RemoveSpace, RevokeDevice, SignIn, SignedIn,
    Space, Spaces, failure::Code, reply::Reply,
};
use s3s::validation::NameValidation;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, sync::Arc, time::Instant};

/// Versions that a space keeps of each file, at most.
const VERSIONS_MAX: u32 = KEPT_MAX as u32;

/// Seconds that versions may be apart, at most.
const SPACING_MAX: u32 = 3600;

/// A space's ownership controls, as S3 writes them.
const OWNERSHIP: &str = "<OwnershipControls><Rule><ObjectOwnership>BucketOwnerEnforced</ObjectOwnership></Rule>\
    </OwnershipControls>";

/// The document of a space that says what becomes of files that two devices change at once.
pub(super) const CONFLICTS: &str = "sync-conflicts";
const STRATEGIES: [&str; 4] = ["", "copy", "last-writer", "manual"];

/// Under this name the identities' records have what doors share.
const DOOR: &str = "sync/door";

/// Starts of doors that are remembered.
const LIVES: usize = 2000;

/// What the sync doors of all gateways of a cluster share.
pub struct Known {
    pub epoch: String,
    pub identity: Identity,
}

/// The same as the metadata keeps it.
#[derive(Clone, Serialize, Deserialize)]
struct Kept {
    epoch: String,
    certificate: String,
    key: String,
    #[serde(default)]
    lives: Vec<String>,
}

/// Each start of a door, of whichever gateway, has a name, of which the latest are among the identities' records: a device that
/// heard of one that is not has seen what this cluster has forgotten.
pub fn lives(records: &[(String, String)]) -> Vec<String> {
    let text = records.iter().find(|(name, _)| name == DOOR).map(|(_, text)| text);
    text.and_then(|text| serde_json::from_str::<Kept>(text).ok()).map(|kept| kept.lives).unwrap_or_default()
}

/// Reads what all sync doors share, or makes it.
///
/// # Errors
/// Where the metadata does not answer.
pub async fn found(meta: &Meta) -> Result<Known, IdentityError> {
    let fresh = Identity::make().map_err(|error| IdentityError::Invalid(error.to_string()))?;
    let fresh = Kept {
        epoch: hex::encode(rand::random::<[u8; 16]>()),
        certificate: hex::encode(&fresh.certificate),
        key: hex::encode(&fresh.key),
        lives: Vec::new(),
    };
    let name = hex::encode(rand::random::<[u8; 8]>());
    let damaged = |_| IdentityError::Invalid("the sync door's certificate is damaged".to_owned());
    let kept = change(meta, |records| {
        let invalid = |error: serde_json::Error| IdentityError::Invalid(error.to_string());
        let mut kept = match records.get(DOOR) {
            Some(text) => serde_json::from_str::<Kept>(text).map_err(invalid)?,
            None => fresh.clone(),
        };
        // Numbered, so that devices know one that is too old to be remembered.
        let numbers = kept.lives.iter().filter_map(|life| life.split_once('-')?.0.parse::<u64>().ok());
        let last = numbers.max().unwrap_or_default();
        kept.lives.push(format!("{}-{name}", last + 1));
        let forgotten = kept.lives.len().saturating_sub(LIVES);
        kept.lives.drain(..forgotten);
        records.insert(DOOR.to_owned(), serde_json::to_string(&kept).map_err(invalid)?);
        Ok::<_, IdentityError>(kept)
    })
    .await?;
    let certificate = hex::decode(kept.certificate).map_err(damaged)?;
    let key = hex::decode(kept.key).map_err(damaged)?;
    Ok(Known { epoch: kept.epoch, identity: Identity { certificate, key } })
}

/// Has devices know this life of the cluster from the one before: it was brought back from an earlier day.
///
/// # Errors
/// Where the metadata does not answer.
pub async fn renew_epoch(meta: &Meta) -> Result<(), IdentityError> {
    let fresh = hex::encode(rand::random::<[u8; 16]>());
    change(meta, |records| {
        let Some(text) = records.get_mut(DOOR) else { return Ok(()) };
        let damaged = |error: serde_json::Error| IdentityError::Invalid(error.to_string());
        let kept = Kept { epoch: fresh.clone(), ..serde_json::from_str(text).map_err(damaged)? };
        *text = serde_json::to_string(&kept).map_err(damaged)?;
        Ok(())
    })
    .await
}

impl Session {
    pub(super) async fn pair(&self, stream: &mut Stream, asked: Pair) -> Answer {
        let door = &self.door;
        let seat = door.pairing.take(address_of(self.address));
        let (Ok(waiting), Some(seat)) = (door.waiting.clone().try_acquire_owned(), seat) else {
            return Ok(refuse(Code::Busy, "many devices are being paired: try again in a moment")?);
        };
        let turn = door.passwords.clone().acquire_owned().await;
        door.s3.look("", None).await.map_err(Refused::from)?;
        let identities = door.s3.directory.now();
        let user = identities.users.get(&asked.user).map(|known| known.user.clone());
        let (name, Pair { password, code: given, .. }) = (asked.user.clone(), asked.clone());
        let code = identities.codes.get(&name).filter(|_| !given.is_empty()).cloned();
        let by = code.clone();
        let guesses = door.guesses.clone();
        let guesser = (*blake3::hash(name.as_bytes()).as_bytes(), address_of(self.address));
        // It goes on where whoever asks is gone: so does what it takes.
        let checked = tokio::task::spawn_blocking(move || {
            let _while_it_lasts = (waiting, seat, turn);
            match given.is_empty() {
                true => guesses.check(guesser, Instant::now(), || devices::verify(user.as_ref(), &password)),
                // Nobody guesses a code in its time: it lets in a user whose password others are guessing at.
                false => Ok(devices::verify_code(user.as_ref(), code.as_ref(), &given, unix_ms())),
            }
        });
        let wait = |wait| {
            let text = format!(
                "{}, or with a code from \"hf devices code\" or whoever runs the server",
                too_many(wait)
            );
            refuse(Code::Busy, text)
        };
        if !checked.await.unwrap_or(Ok(false)).or_else(wait)? {
            tracing::warn!(user = name, address = %self.address, "a device was not paired");
            refuse(Code::NotSignedIn, "the user's name is wrong, or the password or code")?;
        }
        let paired = devices::pair(door.meta(), &name, &asked.device, by.as_ref(), unix_ms());
        let (device, secret) = paired.await?;
        tracing::info!(user = name, device = device.name, "a device was paired");
        say(stream, Reply::Paired(Paired { device: device.id, secret: secret.to_vec() })).await
    }

    pub(super) async fn make_code(&self, stream: &mut Stream) -> Answer {
        let (signed, _) = self.caller().await?;
        // Nobody waits for a device that does not take its answer.
        let code = {
            let _turn = self.door.passwords.acquire().await;
            devices::make_code(self.door.meta(), &signed.user, unix_ms()).await?
        };
        let seconds = devices::CODE_SECONDS;
        say(stream, Reply::Code(PairingCode { code, seconds })).await
    }

    pub(super) async fn sign_in(&self, stream: &mut Stream, asked: SignIn) -> Answer {
        self.door.s3.look("", None).await.map_err(Refused::from)?;
        let identities = self.door.s3.directory.now();
        let known = identities.devices.get(&asked.device);
        let good = known.is_some_and(|(user, device)| *user == asked.user && device.has(&asked.secret));
        if !good || identities.principal(&asked.user).is_none() {
            refuse(Code::NotSignedIn, "this device is not known, or no longer: \"hf login\" again")?;
        }
        if asked.gateway.is_some_and(|wanted| wanted != self.door.id) {
            refuse(Code::Busy, "this is another gateway than the one that was asked for")?;
        }
        self.signed.store(Some(Arc::new(Signed { user: asked.user, device: asked.device })));
        let (epoch, lives) = (self.door.epoch.clone(), identities.lives.clone());
        say(
            stream,
            Reply::SignedIn(SignedIn { epoch, lives, now_ms: unix_ms(), gateway: Some(self.door.id) }),
        )
        .await
    }

    pub(super) async fn list_spaces(&self, stream: &mut Stream) -> Answer {
        let (signed, who) = self.caller().await?;
        let mut spaces = Vec::new();
        let buckets = self.door.meta().buckets(None).await?;
        let names: BTreeMap<_, _> =
            buckets.iter().map(|(bucket, _)| (bucket.id, bucket.name.clone())).collect();
        for (bucket, config) in buckets {
            let own = who.canonical() == Some(&config.owner);
            let view = Arc::new(self.door.s3.view(bucket, config));
            let scene = Scene::of_device(who.clone(), view.clone(), self.address);
            if view.bucket.name.starts_with('.') || !scene.may_sync("s3:ListBucket", None, None, false) {
                continue;
            }
            let usage = self.door.meta().ask(UsageOf { bucket: view.bucket.id }).await?.unwrap_or_default();
            let role = match (own, scene.may_sync("s3:PutObject", Some("*"), None, false)) {
                (true, _) => "owner",
                (false, writes) => role(writes),
            };
            spaces.push(Space {
                name: view.bucket.name.clone(),
                id: view.bucket.id.0,
                role: role.to_owned(),
                bytes: usage.bytes,
                files: usage.objects,
            });
        }
        spaces.extend(self.shared_with(&signed.user, |bucket| names.get(&bucket).cloned()).await?);
        let owner = who.canonical().unwrap_or_default().to_owned();
        let account = self.door.meta().ask(AccountOf { owner }).await?;
        let stored = spaces.iter().filter(|space| space.role == "owner").map(|space| space.bytes).sum();
        let (used, quota) = account.map(|account| (account.used, account.quota)).unzip();
        say(stream, Reply::Spaces(Spaces { spaces, used: used.unwrap_or(stored), quota })).await
    }

    pub(super) async fn make_space(&self, stream: &mut Stream, asked: MakeSpace) -> Answer {
        let (_, who) = self.caller().await?;
        if !BucketNames.validate_bucket_name(&asked.name) {
            let text = "a space's name has 3 to 63 lower-case letters, digits, hyphens and dots";
            refuse(Code::Invalid, text)?;
        }
        if asked.days == Some(0) || asked.spacing > SPACING_MAX {
            refuse(Code::Invalid, "versions are kept for a day at least, and are an hour apart at most")?;
        }
        if !STRATEGIES.contains(&asked.conflicts.as_str()) {
            refuse(Code::Invalid, "conflicts are dealt with by copy, last-writer or manual")?;
        }
        if !(1..=VERSIONS_MAX).contains(&asked.versions) {
            refuse(Code::Invalid, format!("a file has 1 to {VERSIONS_MAX} versions"))?;
        }
        if !Scene::of_nothing(who.clone(), self.address).may_make(&asked.name, &["s3:CreateBucket"], None) {
            refuse(Code::Denied, "you may not make spaces")?;
        }
        let spacing = (asked.spacing > 0).then(|| (SPACING.to_owned(), asked.spacing.to_string()));
        let conflicts = (!asked.conflicts.is_empty()).then_some((CONFLICTS.to_owned(), asked.conflicts));
        let encrypted = asked.encrypted.then(|| (ENCRYPTION.to_owned(), BY_SYSTEM.to_owned()));
        let config = BucketConfig {
            owner: who.canonical().unwrap_or_default().to_owned(),
            versioning: Versioning::Enabled,
            documents: BTreeMap::from([
                ("lifecycle".to_owned(), keeps(asked.versions, asked.days)),
                // What somebody writes to a space is the space's.
                ("ownership".to_owned(), OWNERSHIP.to_owned()),
            ])
            .into_iter()
            .chain(spacing)
            .chain(encrypted)
            .chain(conflicts)
            .collect(),
            ..BucketConfig::default()
        };
        let (domain, chunker) = (PoolId::FIRST.domain(), ChunkerProfile::V1);
        let make = Command::MakeBucket { name: asked.name.clone(), domain, chunker, config };
        match self.door.s3.engine.run(make).await {
            Ok(_) => say(stream, Reply::Done(Done::default())).await,
            Err(EngineError::Rejected(Rejection::BucketExists)) => Ok(refuse(
                Code::Exists,
                format!("there is a space {} already: take another name", asked.name),
            )?),
            Err(error) => Err(error.into()),
        }
    }

    pub(super) async fn remove_space(&self, stream: &mut Stream, asked: RemoveSpace) -> Answer {
        let at = self.at(&asked.space).await?;
        if !at.base.is_empty() {
            refuse(Code::Denied, "it is a directory that somebody shares, and no space of its own")?;
        }
        at.demand("s3:DeleteBucket", None)?;
        match remove_bucket(&self.door.s3.engine, &at.bucket).await {
            Err(EngineError::Rejected(Rejection::BucketNotEmpty)) => {
                Ok(refuse(Code::Invalid, "there is something in it, or in its trash")?)
            }
            removed => {
                removed?;
                say(stream, Reply::Done(Done::default())).await
            }
        }
    }

    pub(super) async fn list_devices(&self, stream: &mut Stream) -> Answer {
        let (signed, _) = self.caller().await?;
        let identities = self.door.s3.directory.now();
        let mine = identities.devices.values().filter(|(user, _)| *user == signed.user);
        let mut devices: Vec<Device> = mine
            .map(|(_, device)| Device {
                id: device.id.clone(),
                name: device.name.clone(),
                paired_ms: device.paired_ms,
                this: device.id == signed.device,
            })
            .collect();
        devices.sort_by_key(|device| device.paired_ms);
        say(stream, Reply::Devices(Devices { devices })).await
    }

    pub(super) async fn revoke_device(&self, stream: &mut Stream, asked: RevokeDevice) -> Answer {
        let (signed, _) = self.caller().await?;
        devices::revoke(self.door.meta(), &signed.user, &asked.id).await?;
        say(stream, Reply::Done(Done::default())).await
    }
}

/// The lifecycle rules of a space that keeps so many versions of each file, and perhaps for so many days, as S3 writes them.
fn keeps(versions: u32, days: Option<u32>) -> String {
    let older = versions - 1;
    let newer = match older {
        0 => String::new(),
        some => format!("<NewerNoncurrentVersions>{some}</NewerNoncurrentVersions>"),
    };
    let aged = days.map(|days| {
        format!(
            "<Rule><ID>age</ID><Status>Enabled</Status><Filter></Filter><NoncurrentVersionExpiration>\
             <NoncurrentDays>{days}</NoncurrentDays></NoncurrentVersionExpiration></Rule>"
        )
    });
    let aged = aged.unwrap_or_default();
    format!(
        "<LifecycleConfiguration><Rule><ID>versions</ID><Status>Enabled</Status><Filter></Filter>\
         <Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>\
         <NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays>{newer}</NoncurrentVersionExpiration>\
         </Rule>{aged}</LifecycleConfiguration>"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_spaces_rule_is_one_that_lifecycle_reads() {
        for (versions, days, rules) in [(1, None, 1), (30, None, 1), (30, Some(90), 2)] {
            let documents = BTreeMap::from([("lifecycle".to_owned(), keeps(versions, days))]);
            let config = BucketConfig { documents, ..BucketConfig::default() };
            assert_eq!(crate::s3::lifecycle_of(&config).len(), rules, "{versions}");
        }
    }
}
