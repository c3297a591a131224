//! One conversation with the CA: the account, the validation of the domains, and the certificate.

use crate::{
    Settings,
    failure::{Cause, Failure, describe},
    keys::{self, Encrypted},
    state::{Challenge, ChallengeKind, State, StoredCertificate, WAIT_TIMEOUT},
    transport::account_builder,
};
use holdfast_gateway_common::seal::Seal;
use holdfast_gateway_identity::{
    attached::{Attached, to_text},
    keyring::{ACME_KEY, Keyring},
};
use instant_acme::{
    Account, AuthorizationStatus, ChallengeType, ExternalAccountKey, Identifier, NewAccount, NewOrder, Order,
    OrderStatus, RetryPolicy,
};
use serde::{Deserialize, Serialize};

const POLLING: RetryPolicy = RetryPolicy::new().backoff(1.5).timeout(WAIT_TIMEOUT);

#[derive(Serialize, Deserialize)]
struct StoredAccount {
    email: Option<String>,
    /// The JSON of `instant_acme::AccountCredentials`: the account's URL and private key.
    credentials: Encrypted,
}

/// An order under a lease.
pub(crate) struct Attempt<'a> {
    pub settings: &'a Settings,
    pub records: &'a Attached,
    pub keyring: &'a Keyring,
    pub lease: u64,
}

impl ChallengeKind {
    fn name(self) -> &'static str {
        match self {
            Self::Http => "HTTP-01 on port 80",
            Self::TlsAlpn => "TLS-ALPN-01 on port 443",
        }
    }

    fn acme_type(self) -> ChallengeType {
        match self {
            Self::Http => ChallengeType::Http01,
            Self::TlsAlpn => ChallengeType::TlsAlpn01,
        }
    }
}

/// Orders a certificate, with each type of challenge in turn until the CA has validated the domains.
pub(crate) async fn run(
    attempt: &Attempt<'_>,
    kinds: &[ChallengeKind],
) -> Result<StoredCertificate, Failure> {
    let result = attempt.order(kinds).await;
    if result.as_ref().is_err_and(|failure| failure.cause == Cause::UnknownAccount) {
        attempt.records.remove(&attempt.settings.account_record()).await?;
    }
    result
}

impl Attempt<'_> {
    async fn order(&self, kinds: &[ChallengeKind]) -> Result<StoredCertificate, Failure> {
        // First, so that the CA issues no certificate whose key cannot be stored.
        let storage_key = self.keyring.newest(ACME_KEY).await?;
        let account = self.account(&storage_key).await?;
        let domains = &self.settings.domains;
        let identifiers: Vec<Identifier> = domains.iter().cloned().map(Identifier::Dns).collect();
        let mut reasons: Vec<String> = Vec::new();
        for &kind in kinds {
            let mut order = match account.new_order(&NewOrder::new(&identifiers)).await {
                Ok(order) => order,
                Err(error) => return Err(Failure::from(error).after(&reasons)),
            };
            match self.validate(&mut order, kind).await {
                Ok(()) => {}
                Err(Failure { cause: Cause::Validation, message }) => {
                    reasons.push(format!("{}: {message}", kind.name()));
                    continue;
                }
                Err(failure) => return Err(failure.after(&reasons)),
            }
            // From here on a retry may issue a duplicate, and CAs allow few of those.
            return self.finalize(&mut order, kind, &storage_key).await.map_err(|failure| {
                let is_transient = failure.cause == Cause::Transient;
                if is_transient { Failure { cause: Cause::Rejected, ..failure } } else { failure }
            });
        }
        Err(Failure::new(
            Cause::Validation,
            format!("the CA could not validate the domains. {}", reasons.join(". ")),
        ))
    }

    /// The stored account, or a new one.
    async fn account(&self, storage_key: &(u32, Seal)) -> Result<Account, Failure> {
        let Settings { email, directory, binding, .. } = self.settings;
        let (name, builder) = (self.settings.account_record(), account_builder(self.settings)?);
        let mailto = email.as_ref().map(|email| format!("mailto:{email}"));
        let contact: Vec<&str> = mailto.as_deref().into_iter().collect();
        if let Some(stored) = self.records.get::<StoredAccount>(&name).await? {
            let credentials = serde_json::from_slice(&stored.credentials.decrypt(self.keyring).await?)
                .map_err(|_| Failure::new(Cause::UnknownAccount, "the stored ACME account is damaged"))?;
            let account = builder.from_credentials(credentials).await?;
            if stored.email != *email {
                account.update_contacts(&contact).await?;
                self.records.put(&name, &StoredAccount { email: email.clone(), ..stored }).await?;
            }
            return Ok(account);
        }
        let binding = binding.as_ref().map(|key| ExternalAccountKey::new(key.key_id.clone(), &key.secret));
        let new =
            NewAccount { contact: &contact, terms_of_service_agreed: true, only_return_existing: false };
        let (account, credentials) = builder.create(&new, directory.clone(), binding.as_ref()).await?;
        let credentials = Encrypted::new(storage_key, to_text(&credentials)?.as_bytes());
        self.records.put(&name, &StoredAccount { email: email.clone(), credentials }).await?;
        Ok(account)
    }

    async fn validate(&self, order: &mut Order, kind: ChallengeKind) -> Result<(), Failure> {
        self.publish(pending_challenges(order, kind).await?).await?;
        let failure = match start_and_wait(order, kind).await {
            Ok(OrderStatus::Ready) => return Ok(()),
            Ok(_) => Failure::new(Cause::Validation, "the CA gave no reason"),
            Err(error) => Failure::from(error),
        };
        // An order's own error seldom names the cause.
        Err(challenge_error(order).await.map_or(failure, |reason| Failure::new(Cause::Validation, reason)))
    }

    /// Lets every gateway answer the challenges.
    async fn publish(&self, challenges: Vec<Challenge>) -> Result<(), Failure> {
        let lease = self.lease;
        let change = move |record: &mut Option<State>| -> Result<(), Failure> {
            let state = record.as_mut().filter(|state| state.lease == Some(lease));
            let lost = || Failure::new(Cause::Transient, "another gateway took over the order");
            state.ok_or_else(lost)?.challenges.clone_from(&challenges);
            Ok(())
        };
        self.records.update(&self.settings.certificate_record(), change).await
    }

    async fn finalize(
        &self,
        order: &mut Order,
        validated_by: ChallengeKind,
        storage_key: &(u32, Seal),
    ) -> Result<StoredCertificate, Failure> {
        let domains = self.settings.domains.clone();
        let (private_key, request) = keys::signing_request(&domains)?;
        order.finalize_csr(&request).await?;
        let chain = order.poll_certificate(&POLLING).await?;
        let key = Encrypted::new(storage_key, &private_key);
        let (_, validity) = keys::certified(&chain, private_key)?;
        Ok(StoredCertificate { domains, chain, key, validity, validated_by })
    }
}

async fn pending_challenges(order: &mut Order, kind: ChallengeKind) -> Result<Vec<Challenge>, Failure> {
    let mut pending = Vec::new();
    let mut authorizations = order.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization?;
        if authorization.status != AuthorizationStatus::Pending {
            continue;
        }
        let Some(challenge) = authorization.challenge(kind.acme_type()) else {
            return Err(Failure::new(Cause::Validation, "the CA does not offer this challenge"));
        };
        pending.push(Challenge {
            domain: challenge.identifier().to_string(),
            token: challenge.token.clone(),
            key_authorization: challenge.key_authorization().as_str().to_owned(),
        });
    }
    Ok(pending)
}

async fn start_and_wait(order: &mut Order, kind: ChallengeKind) -> Result<OrderStatus, instant_acme::Error> {
    let mut authorizations = order.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization?;
        if authorization.status != AuthorizationStatus::Pending {
            continue;
        }
        let Some(mut challenge) = authorization.challenge(kind.acme_type()) else { continue };
        challenge.set_ready().await?;
    }
    order.poll_ready(&POLLING).await
}

/// The CA's reason for the first challenge that failed.
async fn challenge_error(order: &mut Order) -> Option<String> {
    let mut authorizations = order.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization.ok()?;
        let state = authorization.refresh().await.ok()?;
        if let Some(problem) = state.challenges.iter().find_map(|challenge| challenge.error.as_ref()) {
            return Some(format!("{}: {}", state.identifier(), describe(problem)));
        }
    }
    None
}
