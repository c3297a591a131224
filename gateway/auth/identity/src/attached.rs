//! Reads and writes [attached records](holdfast_meta_raft_machine::attached) as JSON. It checks no permission.
//!
//! Before the cluster version that has them, reads find nothing and writes fail as busy. A record that does not parse
//! is logged and treated as absent.

use crate::{IdentityError, change::invalid};
use holdfast_boxed::boxed;
use holdfast_core::ids::RequestId;
pub use holdfast_meta_raft_machine::attached::{Edit, Expect, Holder};
use holdfast_meta_raft_machine::{
    ask::{AttachedCounts, AttachedRecords, AttachedValues, HeaderNow},
    attached::{AttachedChange, AttachedPage, BATCH_MAX},
    cluster_version::ATTACHED_RECORDS,
    command::{Command, Rejection, Request},
};
use holdfast_meta_raft_server::Meta;
use serde::{Serialize, de::DeserializeOwned};
use std::time::Duration;

/// Attempts of [`Attached::update`] while others change the same record.
const ATTEMPTS: u32 = 20;

/// The records of one holder.
#[derive(Clone)]
pub struct Attached {
    meta: Meta,
    holder: Holder,
}

/// Records in the order of their names. Each has its whole name.
pub struct Page<T> {
    pub records: Vec<(String, T)>,
    /// The `after` of the next page.
    pub next: Option<String>,
}

/// Whether the cluster version allows attached records.
///
/// # Errors
/// If the metadata service does not answer.
pub async fn is_available(meta: &Meta) -> Result<bool, IdentityError> {
    Ok(meta.has_version(ATTACHED_RECORDS).await?)
}

/// # Errors
/// `Busy` during a rolling upgrade.
pub async fn require_available(meta: &Meta) -> Result<(), IdentityError> {
    match is_available(meta).await? {
        true => Ok(()),
        false => {
            Err(IdentityError::Busy("the cluster is being upgraded: try again after all hosts are upgraded"))
        }
    }
}

/// The text of a record.
///
/// # Errors
/// If the value has no JSON form.
pub fn to_text(value: &impl Serialize) -> Result<String, IdentityError> {
    serde_json::to_string(value).or_else(|error| invalid(error.to_string()))
}

fn parse<T: DeserializeOwned>(text: &str) -> Option<T> {
    let warn =
        |error: &serde_json::Error| tracing::warn!(column = error.column(), "an attached record is damaged");
    serde_json::from_str(text).inspect_err(warn).ok()
}

#[boxed]
async fn texts(meta: &Meta, wanted: &[(Holder, String)]) -> Result<Vec<Option<String>>, IdentityError> {
    let mut found = Vec::new();
    if is_available(meta).await? {
        for some in wanted.chunks(BATCH_MAX) {
            found.extend(meta.ask(AttachedValues { wanted: some.to_vec() }).await?);
        }
    }
    found.resize(wanted.len(), None);
    Ok(found)
}

/// Records of several holders, in the order asked.
///
/// # Errors
/// If the metadata service does not answer.
pub async fn get_many<T: DeserializeOwned>(
    meta: &Meta,
    wanted: &[(Holder, String)],
) -> Result<Vec<Option<T>>, IdentityError> {
    Ok(texts(meta, wanted).await?.iter().map(|text| text.as_deref().and_then(parse)).collect())
}

/// The number of records of each holder.
///
/// # Errors
/// If the metadata service does not answer.
#[boxed]
pub async fn counts(meta: &Meta, holders: &[Holder]) -> Result<Vec<u64>, IdentityError> {
    let mut found = Vec::new();
    if is_available(meta).await? {
        for some in holders.chunks(BATCH_MAX) {
            found.extend(meta.ask(AttachedCounts { holders: some.to_vec() }).await?);
        }
    }
    found.resize(holders.len(), 0);
    Ok(found)
}

/// Removes all records of a deleted user.
pub(crate) async fn remove_user(meta: &Meta, user: &str) -> Result<(), IdentityError> {
    if is_available(meta).await? {
        submit(meta, AttachedChange::RemoveUser(user.to_owned())).await?;
    }
    Ok(())
}

/// Returns false if an expectation failed.
#[boxed]
async fn submit(meta: &Meta, change: AttachedChange) -> Result<bool, IdentityError> {
    require_available(meta).await?;
    // With an id, a request that is repeated after a change of leader gets its first answer.
    let id = RequestId::new(meta.ask(HeaderNow {}).await?.unwrap_or_default().clock_ms, rand::random());
    let request = Request { id: Some(id), command: Command::Attached(Box::new(change)) };
    match meta.request(request).await?.accepted() {
        Ok(_) => Ok(true),
        Err(Rejection::PreconditionFailed) => Ok(false),
        Err(Rejection::NoSuchKey) => Err(IdentityError::Unknown("file or link")),
        Err(Rejection::TooLarge) => {
            invalid("there is no room for more comments or entries here: remove some")
        }
        Err(Rejection::RequestExpired) => {
            Err(IdentityError::Busy("the metadata service was slow: try again"))
        }
        Err(rejection) => crate::change::refused(&rejection),
    }
}

impl Attached {
    pub fn new(meta: &Meta, holder: Holder) -> Self {
        Self { meta: meta.clone(), holder }
    }

    pub fn of_user(meta: &Meta, user: &str) -> Self {
        Self::new(meta, Holder::User(user.to_owned()))
    }

    async fn text(&self, name: &str) -> Result<Option<String>, IdentityError> {
        Ok(texts(&self.meta, &[(self.holder.clone(), name.to_owned())]).await?.pop().flatten())
    }

    /// # Errors
    /// If the metadata service does not answer.
    pub async fn get<T: DeserializeOwned>(&self, name: &str) -> Result<Option<T>, IdentityError> {
        Ok(self.text(name).await?.as_deref().and_then(parse))
    }

    #[boxed]
    async fn text_page(
        &self,
        prefix: &str,
        after: Option<String>,
        limit: u32,
    ) -> Result<AttachedPage, IdentityError> {
        if !is_available(&self.meta).await? {
            return Ok(AttachedPage::default());
        }
        let (holder, prefix) = (self.holder.clone(), prefix.to_owned());
        Ok(self.meta.ask(AttachedRecords { holder, prefix, after, limit }).await?)
    }

    /// Up to `limit` records whose names begin with `prefix` and sort after the whole name `after`. A page holds at most
    /// 1,000 records and about 1 MiB.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn page<T: DeserializeOwned>(
        &self,
        prefix: &str,
        after: Option<String>,
        limit: u32,
    ) -> Result<Page<T>, IdentityError> {
        let AttachedPage { records, has_more } = self.text_page(prefix, after, limit).await?;
        let next = records.last().filter(|_| has_more).map(|(name, _)| name.clone());
        let records = records.into_iter().filter_map(|(name, text)| Some((name, parse(&text)?))).collect();
        Ok(Page { records, next })
    }

    /// Applies all edits durably. Returns false, and changes nothing, if an expectation fails.
    ///
    /// # Errors
    /// `Unknown` if the file or link is gone, and `Invalid` beyond a limit.
    pub async fn edit(&self, edits: Vec<Edit>) -> Result<bool, IdentityError> {
        submit(&self.meta, AttachedChange::Edit { holder: self.holder.clone(), edits }).await
    }

    /// # Errors
    /// See [`edit`](Self::edit).
    pub async fn put<T: Serialize + Sync>(&self, name: &str, value: &T) -> Result<(), IdentityError> {
        let edit = Edit { name: name.to_owned(), expect: Expect::Any, value: Some(to_text(value)?) };
        self.edit(vec![edit]).await.map(drop)
    }

    /// # Errors
    /// See [`edit`](Self::edit).
    pub async fn remove(&self, name: &str) -> Result<(), IdentityError> {
        self.edit(vec![Edit { name: name.to_owned(), expect: Expect::Any, value: None }]).await.map(drop)
    }

    /// Lets `change` edit, create or remove a record, and calls it again if another request was faster. Nothing is
    /// written if `change` fails or leaves the record as it was.
    ///
    /// # Errors
    /// The error of `change`, or see [`edit`](Self::edit).
    pub async fn update<T, R, E>(
        &self,
        name: &str,
        mut change: impl FnMut(&mut Option<T>) -> Result<R, E>,
    ) -> Result<R, E>
    where
        T: Serialize + DeserializeOwned,
        E: From<IdentityError>,
    {
        for attempt in 0..ATTEMPTS {
            let old = self.text(name).await?;
            let (result, new) = {
                let mut record = old.as_deref().and_then(parse);
                (change(&mut record)?, record.as_ref().map(to_text).transpose()?)
            };
            if new == old {
                return Ok(result);
            }
            let edit = Edit { name: name.to_owned(), expect: Expect::Value(old), value: new };
            if self.edit(vec![edit]).await? {
                return Ok(result);
            }
            let pause = Duration::from_millis(rand::random_range(0..=10 * u64::from(attempt)));
            tokio::time::sleep(pause).await;
        }
        Err(IdentityError::Busy("too many changes are running at once: try again").into())
    }
}
