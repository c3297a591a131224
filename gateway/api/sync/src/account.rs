//! Pairing, sign-in and the devices of a user, and the record that all sync listeners of a cluster share.

use super::{Answer, SYNC_TLS, Session, Signed, refuse, say, say_done};
use holdfast_client_link::{Identity, Stream};
use holdfast_gateway_common::{Peer, Tls, clock::unix_ms, guesses::too_many};
use holdfast_gateway_files::{LoginError, PairedDevice, PairingProof};
use holdfast_gateway_identity::{IdentityError, SYNC_RECORD, change::change, devices};
use holdfast_meta_raft_machine::records::AuditClass;
use holdfast_meta_raft_server::{Meta, audit_log::Action};
use holdfast_proto::sync::{
    ChangePassword, ClusterLife, Device, Devices, Failure, Pair, Paired, PairingCode, RevokeDevice, SignIn,
    SignedIn, failure::Code, reply::Reply,
};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Starts of doors that are remembered.
const LIVES: usize = 2000;

/// Anyone can get a refusal, so it stays small.
const LIVES_IN_REFUSAL: usize = 32;

/// What the sync doors of all gateways of a cluster share.
#[derive(Clone, Serialize, Deserialize)]
struct Kept {
    epoch: String,
    certificate: String,
    key: String,
    #[serde(default)]
    lives: Vec<String>,
}

/// Reads what all sync doors share, or makes it.
///
/// # Errors
/// Where the metadata does not answer.
pub async fn found(meta: &Meta) -> Result<Identity, IdentityError> {
    let fresh = Identity::make().map_err(|error| IdentityError::Invalid(error.to_string()))?;
    let fresh = Kept {
        epoch: hex::encode(rand::random::<[u8; 16]>()),
        certificate: hex::encode(&fresh.certificate),
        key: hex::encode(&fresh.key),
        lives: Vec::new(),
    };
    let name = hex::encode(rand::random::<[u8; 8]>());
    let damaged = |_| IdentityError::Invalid("the sync service's stored certificate is damaged".to_owned());
    let kept = change(meta, |records| {
        let invalid = |error: serde_json::Error| IdentityError::Invalid(error.to_string());
        let mut kept = match records.get(SYNC_RECORD) {
            Some(text) => serde_json::from_str::<Kept>(&text).map_err(invalid)?,
            None => fresh.clone(),
        };
        // Numbered, so that devices know one that is too old to be remembered.
        let numbers = kept.lives.iter().filter_map(|life| life.split_once('-')?.0.parse::<u64>().ok());
        let last = numbers.max().unwrap_or_default();
        kept.lives.push(format!("{}-{name}", last + 1));
        let forgotten = kept.lives.len().saturating_sub(LIVES);
        kept.lives.drain(..forgotten);
        records.insert(SYNC_RECORD.to_owned(), serde_json::to_string(&kept).map_err(invalid)?);
        Ok::<_, IdentityError>(kept)
    })
    .await?;
    let certificate = hex::decode(kept.certificate).map_err(damaged)?;
    let key = hex::decode(kept.key).map_err(damaged)?;
    Ok(Identity { certificate, key })
}

/// Has devices know this life of the cluster from the one before: it was brought back from an earlier day.
///
/// # Errors
/// Where the metadata does not answer.
pub async fn renew_epoch(meta: &Meta) -> Result<(), IdentityError> {
    let fresh = hex::encode(rand::random::<[u8; 16]>());
    change(meta, |records| {
        let Some(text) = records.get(SYNC_RECORD) else { return Ok(()) };
        let damaged = |error: serde_json::Error| IdentityError::Invalid(error.to_string());
        let kept = Kept { epoch: fresh.clone(), ..serde_json::from_str(&text).map_err(damaged)? };
        records.insert(SYNC_RECORD.to_owned(), serde_json::to_string(&kept).map_err(damaged)?);
        Ok(())
    })
    .await
}

impl Session {
    pub(super) fn peer(&self) -> Peer {
        Peer { address: self.address, tls: Some(Tls::Version(SYNC_TLS)) }
    }

    /// Ends the connection if the metadata was recovered since the sign-in, as of the last lookup. The call gets no
    /// answer, because a device signs in again, and learns the new epoch, only after a broken connection.
    pub(super) async fn end_if_recovered(&self, signed: &Signed) {
        if self.door.gateway().identities.directory.now().sync_epoch != signed.epoch {
            self.recovered.notify_one();
            std::future::pending::<()>().await;
        }
    }

    /// Lets a refused device find out whether the cluster was restored.
    pub(super) fn add_life(&self, failure: &mut Failure) {
        let identities = self.door.gateway().identities.directory.now();
        let lives = identities.lives[identities.lives.len().saturating_sub(LIVES_IN_REFUSAL)..].to_vec();
        failure.life = Some(Box::new(ClusterLife { epoch: identities.sync_epoch.clone(), lives }));
    }

    /// A login attempt, for the audit log. An unknown name is left out, because it may be a mistyped password.
    fn login_action(&self, user: &str, name: &str) -> Action {
        match self.door.gateway().identities.directory.now().has_user(user) {
            true => Action::of_user(user, self.address, name),
            false => Action::new(AuditClass::Anonymous, "anonymous", self.address.ip().to_canonical(), name),
        }
    }

    pub(super) async fn pair(&self, stream: &mut Stream, asked: Pair) -> Answer {
        let Ok(_waiting) = self.door.waiting.clone().try_acquire_owned() else {
            return Ok(refuse(Code::Busy, "too many devices are signing in at once: try again in a moment")?);
        };
        let Pair { user, password, device, code } = asked;
        let proof = if code.is_empty() { PairingProof::Password(password) } else { PairingProof::Code(code) };
        let PairedDevice { user, device, secret } =
            match self.door.files.accounts().pair(&user, proof, &device, self.peer()).await {
                Ok(paired) => paired,
                Err(LoginError::Other(error)) => return Err(error.into()),
                Err(LoginError::TooManyAttempts(wait)) => {
                    let advice = "or sign in with a code from \"hf devices code\" or from your administrator";
                    return Ok(refuse(Code::Busy, format!("{}, {advice}", too_many(wait)))?);
                }
                Err(LoginError::Wrong | LoginError::WrongCode) => {
                    let hint = match self.door.files.accounts().sso_label() {
                        Some(_) => ". With single sign-on, run \"hf login\" with the address of the web app",
                        None => "",
                    };
                    return Ok(refuse(
                        Code::NotSignedIn,
                        format!("wrong user name, password or code{hint}"),
                    )?);
                }
            };
        say(stream, Reply::Paired(Paired { device: device.id, secret: secret.to_vec(), user })).await
    }

    pub(super) async fn make_code(&self, stream: &mut Stream) -> Answer {
        let signed = self.verified().await?;
        // Nobody waits for a device that does not take its answer.
        let code = {
            let _turn = self.door.files.accounts().password_hashes().acquire().await;
            let action =
                Action::of_user(&signed.user, self.address, "sync.code").with("device", &signed.device);
            let make = devices::make_code(self.door.meta(), &signed.user, unix_ms());
            self.door.meta().audited(action, make, ToString::to_string).await??
        };
        let seconds = devices::CODE_SECONDS;
        say(stream, Reply::Code(PairingCode { code, seconds })).await
    }

    pub(super) async fn sign_in(&self, stream: &mut Stream, mut asked: SignIn) -> Answer {
        self.door.gateway().refresh_identities().await?;
        let identities = self.door.gateway().identities.directory.now();
        let known = identities.device(&asked.device);
        // Older clients keep the name as it was typed.
        let owner =
            known.as_ref().map(|(user, _)| user).filter(|user| identities.is_name_of(&asked.user, user));
        asked.user = owner.cloned().unwrap_or_else(|| identities.resolve_sign_in(&asked.user));
        let good = known.is_some_and(|(user, device)| user == asked.user && device.has(&asked.secret));
        let suspension =
            holdfast_gateway_identity::sign_on::status::suspension(&identities, &asked.user, unix_ms());
        if let Some(reason) = suspension.filter(|_| good) {
            let action = self.login_action(&asked.user, "sync.connect").with("device", &asked.device);
            self.door.meta().audit_failed_login(action, self.address, reason).await;
            refuse(Code::NotSignedIn, reason)?;
        }
        if !good || identities.principal(&asked.user).is_none() {
            let action = self.login_action(&asked.user, "sync.connect").with("device", &asked.device);
            let error = "the device is unknown or revoked, or its user is disabled";
            self.door.meta().audit_failed_login(action, self.address, error).await;
            refuse(
                Code::NotSignedIn,
                "this device was revoked or is unknown, or its user is disabled: run \"hf login\" again",
            )?;
        }
        if asked.gateway.is_some_and(|wanted| wanted != self.door.id) {
            refuse(
                Code::Busy,
                "the connection reached a different gateway than the one requested: try again",
            )?;
        }
        if self.admitted.get().is_none() {
            let _admitted_meanwhile = self.admitted.set(self.door.connections.admit()?);
        }
        let (epoch, lives) = (identities.sync_epoch.clone(), identities.lives.clone());
        self.signed.store(Some(Arc::new(Signed {
            user: asked.user,
            device: asked.device,
            epoch: epoch.clone(),
        })));
        let (gateway, loss_tolerant) = (Some(self.door.id), holdfast_client_link::is_loss_tolerant());
        let signed_in = SignedIn { epoch, lives, now_ms: unix_ms(), gateway, loss_tolerant };
        say(stream, Reply::SignedIn(signed_in)).await
    }

    pub(super) async fn change_password(&self, stream: &mut Stream, change: ChangePassword) -> Answer {
        let (_, caller) = self.caller()?;
        match self
            .door
            .files
            .accounts()
            .change_password_from_device(&caller, &change.current, change.new)
            .await
        {
            Ok(()) => {}
            Err(LoginError::Wrong | LoginError::WrongCode) => {
                refuse(Code::Denied, "the current password is wrong")?;
            }
            Err(LoginError::TooManyAttempts(wait)) => refuse(Code::Busy, too_many(wait))?,
            Err(LoginError::Other(error)) => Err(error)?,
        }
        say_done(stream).await
    }

    pub(super) async fn list_devices(&self, stream: &mut Stream) -> Answer {
        let signed = self.verified().await?;
        let identities = self.door.gateway().identities.directory.now();
        let mine = identities.devices_of(&signed.user);
        let mut devices: Vec<Device> = mine
            .map(|device| Device {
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
        let signed = self.verified().await?;
        let action = Action::of_user(&signed.user, self.address, "sync.revoke");
        let action = action.with("target", &asked.id).with("device", &signed.device);
        let revoke = devices::revoke(self.door.meta(), &signed.user, &asked.id);
        self.door.meta().audited(action, revoke, ToString::to_string).await??;
        say_done(stream).await
    }
}
