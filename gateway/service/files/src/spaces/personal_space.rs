//! Gives every person one personal space.
//!
//! A bucket's `personal` document names the user whose personal space it is. It counts only while that user owns the
//! bucket, so a space that is handed over becomes an ordinary one, and its former owner gets a new personal space.

use crate::{
    Caller, Files, NewSpace, OWNERSHIP, Space, fail,
    spaces::space_label::{bucket_stem, grants_access},
};
use holdfast_core::ids::BucketId;
use holdfast_gateway_bucket::{
    Action, AuthContext, ErrorKind, Result,
    create::{CreateError, NewBucket, Sender, create_bucket},
    kinds::PERSONAL,
};
use holdfast_gateway_identity::User;
use holdfast_meta_raft_machine::{
    ask::{CapsOf, UsageOf},
    cluster_version::{BUCKET_QUOTAS, PERSONAL_SPACES},
    command::{Command, ConfigChange, Request},
    records::{Bucket, BucketConfig, Versioning},
};
use holdfast_meta_raft_server::Meta;

/// Names with a suffix that are tried after the plain ones. Other users cannot predict them, so one is nearly always enough.
const SUFFIXED_NAMES: u8 = 3;

/// The personal space of `user` among `buckets`. If two are marked, the older one counts.
pub(crate) fn personal_among(buckets: &[(Bucket, BucketConfig)], user: &str) -> Option<BucketId> {
    let is_marked = |config: &BucketConfig| {
        config.owner == user && config.documents.get(PERSONAL).is_some_and(|name| name == user)
    };
    buckets
        .iter()
        .filter(|(_, config)| is_marked(config))
        .map(|(bucket, _)| (bucket.created_ms, bucket.id))
        .min()
        .map(|(_, id)| id)
}

/// The bucket names for a user's personal space. Every gateway tries them in the same order, so racing ones collide.
fn candidate_names(user: &User) -> Vec<String> {
    let stem = bucket_stem(user.name.split('@').next().unwrap_or_default());
    let suffixed = (0..SUFFIXED_NAMES).map(|number| {
        let hash =
            blake3::hash(format!("{} {} {} {number}", user.name, user.account, user.created_ms).as_bytes());
        format!("{stem}-{}", hex::encode(&hash.as_bytes()[..3]))
    });
    [stem.clone(), format!("{stem}-files")].into_iter().chain(suffixed).collect()
}

/// Creates the personal space under the first of `names` that is valid and free, unless another gateway is faster.
async fn create(meta: &Meta, user: &str, names: Vec<String>) -> Result<()> {
    for name in names {
        let mut config = NewSpace::named(name.clone()).config(user.to_owned());
        config.documents.insert(PERSONAL.to_owned(), user.to_owned());
        match create_bucket(meta, NewBucket::new(name, config), Sender::Gateway(None)).await {
            Err(CreateError::InvalidName) => {}
            Err(CreateError::Exists(_)) => {
                if personal_among(&meta.buckets(Some(user)).await?, user).is_some() {
                    return Ok(());
                }
            }
            created => return Ok(created?),
        }
    }
    Ok(())
}

/// Creates a new user's personal space at an administrator's request. If that fails, the user's first visit tries again.
pub async fn create_first_space(meta: &Meta, user: &User) {
    if let Err(error) = create(meta, &user.name, candidate_names(user)).await {
        tracing::warn!(%error, user = user.name.as_str(), "could not create the personal space");
    }
}

/// Removes the personal space of a deleted user if it holds nothing. Any other bucket stays, to be handed over.
pub async fn remove_empty_personal_space(meta: &Meta, user: &str) {
    if let Err(error) = remove_if_empty(meta, user).await {
        tracing::warn!(%error, user, "could not remove the personal space");
    }
}

async fn remove_if_empty(meta: &Meta, user: &str) -> Result<()> {
    let Some(bucket) = personal_among(&meta.buckets(Some(user)).await?, user) else { return Ok(()) };
    if meta.ask(UsageOf { bucket }).await?.is_some_and(|usage| usage.objects == 0 && usage.uploads == 0) {
        // The state machine keeps a bucket that has gained a file meanwhile.
        meta.request(Request::idempotent(Command::RemoveBucket { bucket })).await?;
    }
    Ok(())
}

/// Whether a bucket has the settings of a space for people, and was never somebody else's personal space.
fn is_ordinary_space(config: &BucketConfig) -> bool {
    config.versioning == Versioning::Enabled
        && !config.object_lock
        && config.documents.get("ownership").is_some_and(|text| text == OWNERSHIP)
        && config.documents.contains_key("lifecycle")
        && !config.documents.contains_key(PERSONAL)
}

impl Files {
    /// Opens the caller's personal space, and creates it first if needed. `None` if a policy or a cap prevents that.
    ///
    /// # Errors
    /// If the caller is no longer valid, or may not list the space.
    pub async fn open_personal_space(&self, caller: &Caller) -> Result<Option<Space>> {
        let owned = || self.gateway().meta().buckets(Some(caller.user.as_str()));
        let mut buckets = owned().await?;
        if personal_among(&buckets, &caller.user).is_none() {
            self.require_cluster_version(PERSONAL_SPACES).await?;
            self.adopt_or_create(caller).await?;
            buckets = owned().await?;
        }
        let id = personal_among(&buckets, &caller.user);
        let Some((bucket, _)) = buckets.iter().find(|(bucket, _)| Some(bucket.id) == id) else {
            return Ok(None);
        };
        match self.open(caller, &bucket.name).await {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                fail(ErrorKind::Denied, "a policy denies you your personal space: ask an administrator")
            }
            opened => opened.map(Some),
        }
    }

    /// Gives the caller a personal space if it has none. Returns whether its buckets may have changed.
    ///
    /// It never fails: a person whom a policy or a cap leaves without one can still use other spaces.
    #[holdfast_boxed::boxed]
    pub(crate) async fn provide_personal_space(&self, caller: &Caller) -> bool {
        self.adopt_or_create(caller).await.unwrap_or_else(|error| {
            tracing::warn!(%error, user = caller.user.as_str(), "could not create the personal space");
            false
        })
    }

    async fn adopt_or_create(&self, caller: &Caller) -> Result<bool> {
        let (who, meta) = (self.identify(caller).await?, self.gateway().meta());
        let identities = self.gateway().identities.directory.now();
        let Some(known) = identities.user(&caller.user) else { return Ok(false) };
        let owned = meta.buckets(Some(caller.user.as_str())).await?;
        if personal_among(&owned, &caller.user).is_some() {
            return Ok(true);
        }
        let mut names = candidate_names(&known.user);
        if let Some(bucket) = self.space_to_adopt(&owned, &names).await? {
            let change = ConfigChange::Document(PERSONAL.to_owned(), Some(caller.user.clone()));
            self.gateway().engine.run(Command::ConfigureBucket { bucket, change }).await?;
            return Ok(true);
        }
        let auth = AuthContext::for_peer(who, None, caller.peer);
        names.retain(|name| auth.is_allowed_on(Action::CreateBucket, &format!("arn:aws:s3:::{name}")));
        if names.is_empty() || self.is_at_bucket_cap(&caller.user).await? {
            return Ok(false);
        }
        create(meta, &caller.user, names).await.map(|()| true)
    }

    /// A space that nobody else can see, and that is named after its owner or is the owner's only space.
    async fn space_to_adopt(
        &self,
        owned: &[(Bucket, BucketConfig)],
        names: &[String],
    ) -> Result<Option<BucketId>> {
        let count = owned.iter().filter(|(_, config)| is_ordinary_space(config)).count();
        for (bucket, config) in owned {
            if is_ordinary_space(config)
                && (count == 1 || names.contains(&bucket.name))
                && !grants_access(config)
                && !self.has_shares_or_links(bucket.id).await?
            {
                return Ok(Some(bucket.id));
            }
        }
        Ok(None)
    }

    /// Asked first, so that each listing of a capped user does not add a rejected command to the log.
    async fn is_at_bucket_cap(&self, user: &str) -> Result<bool> {
        if self.gateway().is_before(BUCKET_QUOTAS).await? {
            return Ok(false);
        }
        let status = self.gateway().meta().ask(CapsOf { owner: user.to_owned() }).await?;
        Ok(status.used.buckets >= status.caps.buckets)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_gateway_bucket::buckets::is_valid_name;

    #[test]
    fn every_user_name_leads_to_valid_bucket_names() {
        let long = "x".repeat(64);
        for (name, first) in [
            ("ada", "ada"),
            ("Ada.Lovelace@example.org", "ada-lovelace"),
            ("bo", "bo-files"),
            ("_svc_", "svc"),
            ("__", "space"),
            (long.as_str(), &long[..50]),
        ] {
            let mut names = candidate_names(&User { name: name.to_owned(), ..User::default() });
            names.retain(|name| is_valid_name(name));
            assert_eq!(names[0], first);
            assert!(names.len() > usize::from(SUFFIXED_NAMES), "{name}");
        }
    }
}
