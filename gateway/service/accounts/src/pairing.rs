//! Pairs a sync device by a password or a pairing code.

use crate::{Accounts, LoginError, login::SecondFactor};
use holdfast_boxed::boxed;
use holdfast_core::seats::address_of;
use holdfast_gateway_bucket::{ErrorKind, GatewayError};
use holdfast_gateway_common::{Peer, clock::unix_ms};
use holdfast_gateway_identity::devices::{self, Code, Device};
use holdfast_meta_raft_server::audit_log::Action;
use std::time::Duration;

const ACTION: &str = "sync.login";

pub enum PairingProof {
    Password(String),
    Code(String),
}

pub struct PairedDevice {
    pub user: String,
    pub device: Device,
    pub secret: [u8; 32],
}

impl Accounts {
    /// Registers a device of the user whom `name` means.
    ///
    /// # Errors
    /// See [`LoginError`]. A password is not enough for a user with two-step verification.
    #[boxed]
    pub async fn pair(
        &self,
        name: &str,
        proof: PairingProof,
        device: &str,
        peer: Peer,
    ) -> Result<PairedDevice, LoginError> {
        let (user, code) = match proof {
            PairingProof::Code(given) => {
                self.check_code(name, given, peer).await.map(|(user, code)| (user, Some(code)))?
            }
            PairingProof::Password(password) => {
                let checked =
                    self.check_password(name, &password, SecondFactor::Code(None), peer, ACTION).await?;
                if checked.lacks_code {
                    self.audit_failure(&checked.user.name, peer, ACTION, "a password alone is not enough")
                        .await;
                    let text = "this account uses two-step verification: run \"hf login\" with the address of the web app";
                    return Err(GatewayError::new(ErrorKind::Unauthenticated, text).into());
                }
                (checked.user.name, None)
            }
        };
        let method = if code.is_some() { "code" } else { "password" };
        let action = Action::of_user(&user, peer.address, ACTION).with("name", device).with("method", method);
        let (meta, fail) = (self.gateway().meta(), GatewayError::from);
        let paired = meta.audited(
            action,
            devices::pair(meta, &user, device, code.as_ref(), unix_ms()),
            ToString::to_string,
        );
        let (device, secret) = paired.await.map_err(GatewayError::from)?.map_err(fail)?;
        Ok(PairedDevice { user, device, secret })
    }

    /// A code cannot be guessed in its time, so attempts are not counted. It lets in a user whose password others are guessing.
    async fn check_code(&self, name: &str, given: String, peer: Peer) -> Result<(String, Code), LoginError> {
        let seat = self
            .0
            .logins
            .take(address_of(peer.address))
            .ok_or(LoginError::TooManyAttempts(Duration::from_secs(1)))?;
        let permit = self.password_hashes().clone().acquire_owned().await;
        self.gateway().refresh_identities().await?;
        let identities = self.gateway().identities.directory.now();
        let name = identities.resolve_sign_in(name);
        let (user, code) = (identities.user(&name), identities.pairing_code(&name));
        let check = move || {
            // The task goes on even if the caller disconnects.
            let _held = (seat, permit);
            let user = user.as_ref().map(|known| &known.user);
            devices::verify_code(user, code.as_ref(), &given, unix_ms()).then_some(code).flatten()
        };
        match tokio::task::spawn_blocking(check).await.ok().flatten() {
            Some(code) => Ok((name, code)),
            None => {
                self.audit_failure(&name, peer, ACTION, "wrong user name or code").await;
                Err(LoginError::Wrong)
            }
        }
    }
}
