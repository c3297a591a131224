//! Keeping a host's identity file current.

use super::{found::issue_operator, storage::Seen};
use crate::{
    recover::recovery_key,
    system::{SystemError, io_at, refuse},
};
use bytes::Bytes;
use holdfast_meta_raft_archive::ArchiveKey;
use holdfast_meta_raft_machine::ask::{AuthorityNow, KeyringNow};
use holdfast_meta_raft_server::{MetaHandle, RemoteMeta};
use holdfast_net::{Tls, authority};
use holdfast_net_timers::Ticker;
use holdfast_proto::{Renew, ReplaceIdentity, call::Method, reply};
use holdfast_server_config::{
    credentials,
    host::HostConfig,
    host_identity::{HostIdentity, members_of, now},
    identity::OPERATOR_DIR,
};
use std::{
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};
use tokio::time::timeout;

/// How often a host looks at the age of its certificate, and at the members.
const RENEW_PACE: Duration = Duration::from_secs(2);

/// The identity of a running host. A change is saved before connections use it.
#[derive(Clone)]
pub struct OwnIdentity {
    config: Arc<HostConfig>,
    tls: Tls,
    saved: Arc<Mutex<HostIdentity>>,
}

impl OwnIdentity {
    pub fn new(config: Arc<HostConfig>, identity: HostIdentity, tls: Tls) -> Self {
        Self { config, tls, saved: Arc::new(Mutex::new(identity)) }
    }

    fn saved(&self) -> MutexGuard<'_, HostIdentity> {
        self.saved.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Carries out an operator's request, which was authenticated under the authority `trusted`.
    pub fn replace(&self, trusted: &[u8], new: &ReplaceIdentity) -> Result<(), SystemError> {
        let mut saved = self.saved();
        if saved.authority()? != trusted {
            return refuse("the certificate authority was replaced meanwhile");
        }
        if new.key.is_empty() {
            return Ok(saved.write(&self.config.data)?);
        }
        let renewed = saved.renewed(&new.key, &new.certificate, &new.authority)?;
        renewed.write(&self.config.data)?;
        *saved = renewed;
        self.tls.renew(&new.key, &new.certificate, &new.authority)?;
        tracing::info!(new_authority = new.authority != trusted, "host certificate renewed");
        Ok(())
    }

    pub fn authority(&self) -> Vec<u8> {
        self.tls.authority()
    }

    /// Renews the certificate in time, and keeps the addresses of members.
    pub async fn keep_current(
        self,
        remote: RemoteMeta,
        seen: Seen,
        member: Option<MetaHandle>,
    ) -> Result<(), SystemError> {
        let (mut ticks, mut operator_authority, mut shared) =
            (Ticker::new(RENEW_PACE), Vec::new(), Vec::new());
        let mut wrapped = Vec::new();
        loop {
            ticks.tick().await;
            let members = members_of(&seen.load());
            // A lone member may listen on a port that only its own start knows.
            if members.len() > 1 && members != shared {
                self.share_members(&members);
                shared.clone_from(&members);
            }
            self.save_members(members);
            if let Some(member) = &member
                && let Err(error) = self.renew_operator(member, &mut operator_authority)
            {
                tracing::warn!(%error, "cannot renew the operator identity in the data directory: correct that and restart");
            }
            if let Some(member) = &member
                && let Err(error) = self.retire_recovery_keys(member, &mut wrapped).await
            {
                tracing::warn!(%error, "cannot rename the outdated recovery key in the data directory; will retry");
            }
            // A certificate from the future was issued with a wrong clock.
            let is_due = now().abs_diff(self.saved().issued) >= authority::RENEWED_AFTER.as_secs();
            if is_due && let Err(error) = self.renew(&remote).await {
                tracing::warn!(%error, "cannot renew the host certificate; will retry");
            }
        }
    }

    /// Tells the operator identity in the data directory of all members, so that commands find them while this host is stopped.
    fn share_members(&self, members: &[String]) {
        let dir = self.config.data.join(OPERATOR_DIR);
        let Ok(Some(mut operator)) = HostIdentity::read(&dir) else { return };
        if members.iter().any(|member| !operator.members.contains(member))
            && operator.cluster == self.saved().cluster
        {
            // The topology may still have this host's former address.
            let others = members.iter().filter(|member| **member != self.config.advertise);
            operator.members = [&self.config.advertise].into_iter().chain(others).cloned().collect();
            if let Err(error) = operator.write(&dir) {
                tracing::warn!(%error, "cannot save the members' addresses in the operator identity");
            }
        }
    }

    fn save_members(&self, members: Vec<String>) {
        let mut saved = self.saved();
        if !members.is_empty() && saved.members != members {
            saved.members = members;
            if let Err(error) = saved.write(&self.config.data) {
                tracing::warn!(%error, "cannot save the metadata members' addresses; will retry");
            }
        }
    }

    async fn renew(&self, remote: &RemoteMeta) -> Result<(), SystemError> {
        let ((key, request), authority) = (authority::request()?, self.authority());
        let reply::Result::Renewed(renewed) =
            remote.call(Method::Renew(Renew { request }), Bytes::new()).await?
        else {
            return refuse("unexpected response");
        };
        self.replace(
            &authority.clone(),
            &ReplaceIdentity { key, certificate: renewed.certificate, authority },
        )
    }

    /// A new recovery key is only where it was made. An old one on this host must not pass for it, so it is renamed.
    async fn retire_recovery_keys(
        &self,
        member: &MetaHandle,
        checked: &mut Vec<u8>,
    ) -> Result<(), SystemError> {
        let Some(known) = member.glance(&KeyringNow {})?.filter(|keyring| keyring.wrapped != *checked) else {
            return Ok(());
        };
        for dir in [self.config.data.join(OPERATOR_DIR), self.config.data.clone()] {
            let path = dir.join(credentials::RECOVERY_FILE);
            let Ok(kept) = recovery_key(&path) else { continue };
            // This member's copy may be older than the file.
            let Ok(Ok(Some(keyring))) = timeout(RENEW_PACE, member.ask(KeyringNow {})).await else {
                return Ok(());
            };
            // The command that replaces the key here moves the files itself.
            let is_replaced_here =
                path.with_added_extension("new").exists() || recovery_key(&path).ok() != Some(kept.clone());
            if ArchiveKey::unwrap(&kept, &keyring.wrapped).is_err() && !is_replaced_here {
                tracing::warn!(path = %path.display(), "the recovery key was replaced: keeping the old one as recovery.key.old-N");
                credentials::set_aside(&path).map_err(io_at(&path))?;
            }
        }
        *checked = known.wrapped;
        Ok(())
    }

    /// Replaces the operator identity in the data directory, once for each authority after the `checked` one.
    fn renew_operator(&self, member: &MetaHandle, checked: &mut Vec<u8>) -> Result<(), SystemError> {
        let trusted = self.authority();
        if *checked == trusted {
            return Ok(());
        }
        let Some(signer) = member.glance(&AuthorityNow {})?.filter(|signer| signer.certificate == trusted)
        else {
            return Ok(());
        };
        *checked = trusted;
        let dir = self.config.data.join(OPERATOR_DIR);
        match HostIdentity::read(&dir)? {
            Some(old) if old.cluster == signer.cluster && old.authority()? != *checked => {
                issue_operator(&signer, &self.config, &dir)
            }
            Some(_) | None => Ok(()),
        }
    }
}
