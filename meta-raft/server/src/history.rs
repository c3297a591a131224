//! Compares [marks](holdfast_core::history) with the serving metadata, and keeps members of another history out of Raft.

use crate::{Meta, MetaError};
use holdfast_core::{
    history::{Mark, Marks},
    ids::{HostId, PartitionId},
};
use holdfast_meta_raft_machine::{
    ask::{CompareMarks, HeaderNow},
    cluster_version::HISTORY,
    history::Comparison,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{LazyLock, Mutex, PoisonError},
};
use tokio::sync::Notify;

/// The id of this start of the host. Never 0, which is what older releases send.
pub static START: LazyLock<u64> = LazyLock::new(|| rand::random::<u64>().max(1));

/// The answers of the partitions that were reached.
pub struct Compared {
    asked: Vec<Marks>,
    answers: BTreeMap<PartitionId, Comparison>,
}

impl Compared {
    /// The last changes.
    pub fn current(&self) -> Marks {
        let epoch =
            self.answers.get(&PartitionId::ROOT).and_then(|root| root.head).map_or(0, |head| head.epoch);
        Marks {
            epoch,
            partitions: self.answers.iter().filter_map(|(id, of)| Some((*id, of.head?.mark))).collect(),
        }
    }

    /// Whether these marks were part of the comparison, or have seen nothing.
    pub fn includes(&self, marks: &Marks) -> bool {
        marks.partitions.is_empty() || self.asked.contains(marks)
    }

    /// A change that `marks` have seen and the metadata lacks. They must have been part of the comparison.
    pub fn missing(&self, marks: &Marks) -> Option<(PartitionId, Mark)> {
        let contains = |id, mark: &Mark| self.answers.get(&id).is_none_or(|of| !of.missing.contains(mark));
        marks.missing_from(self.current().epoch, contains)
    }
}

fn question<'a>(all: impl IntoIterator<Item = &'a Marks>) -> CompareMarks {
    let marks = all.into_iter().flat_map(|marks| marks.partitions.clone());
    CompareMarks { marks: BTreeSet::from_iter(marks).into_iter().collect() }
}

impl Meta {
    /// Compares marks with every partition that answers. The marks must have been read before the call.
    ///
    /// # Errors
    /// If the root partition does not answer.
    pub async fn compare_marks(&self, all: Vec<Marks>) -> Result<Compared, MetaError> {
        let (question, mut answers) = (question(&all), BTreeMap::new());
        if self.has_version(HISTORY).await? {
            for (id, answer) in self.ask_others(question.clone()).await? {
                answers.extend(answer.map(|answer| (id, answer)));
            }
        }
        // The root is last, so that its epoch includes any recovery that the other answers follow.
        answers.insert(PartitionId::ROOT, self.compare_in(PartitionId::ROOT, question).await?);
        Ok(Compared { asked: all, answers })
    }

    /// Whether a disk with these marks may enter service: no partition that answers lacks what it has seen.
    ///
    /// # Errors
    /// If the root partition does not answer.
    pub async fn includes(&self, marks: &Marks) -> Result<bool, MetaError> {
        Ok(self.compare_marks(vec![marks.clone()]).await?.missing(marks).is_none())
    }

    /// Whether the chosen partition is known to be newer than all that a disk has seen of it.
    ///
    /// # Errors
    /// If it or the root does not answer.
    pub async fn is_newer_than(&self, marks: &Marks) -> Result<bool, MetaError> {
        let mut answers = BTreeMap::new();
        for id in BTreeSet::from([PartitionId::ROOT, self.chosen()]).into_iter().rev() {
            answers.insert(id, self.compare_in(id, question([marks])).await?);
        }
        Ok(Compared { asked: Vec::new(), answers }.missing(marks).is_none())
    }

    async fn compare_in(&self, id: PartitionId, question: CompareMarks) -> Result<Comparison, MetaError> {
        match self.ask_in(id, question.clone()).await {
            // A member of an older release has no history. If there are marks, it was reverted to before the upgrade.
            Err(MetaError::Refused(_))
                if self
                    .ask_in(id, HeaderNow {})
                    .await?
                    .is_none_or(|header| header.cluster_version < HISTORY) =>
            {
                let marks = question.marks.into_iter().filter(|(of, _)| *of == id);
                Ok(Comparison { head: None, missing: marks.map(|(_, mark)| mark).collect() })
            }
            answer => answer,
        }
    }
}

/// The starts of other hosts whose members share this host's history.
///
/// Raft assumes that no member forgets. With a member of another history it would overwrite committed entries, or silently
/// keep different ones under the same term and index. A revert restarts the host, so each start is compared once.
#[derive(Default)]
pub struct Trust {
    starts: Mutex<BTreeMap<(PartitionId, HostId), u64>>,
    /// The hosts whose messages were dropped.
    waiting: Mutex<BTreeSet<HostId>>,
    /// Notified when a host begins to wait.
    pub wanted: Notify,
}

impl Trust {
    /// Records the result of a comparison with a start of `host`.
    pub fn set(&self, partition: PartitionId, host: HostId, start: u64, is_trusted: bool) {
        let mut starts = self.starts.lock().unwrap_or_else(PoisonError::into_inner);
        starts.insert((partition, host), if is_trusted { start } else { 0 });
    }

    pub(crate) fn admits(&self, partition: PartitionId, host: HostId, start: u64) -> bool {
        let starts = self.starts.lock().unwrap_or_else(PoisonError::into_inner);
        start != 0 && starts.get(&(partition, host)) == Some(&start)
    }

    /// Asks for a comparison with `host`.
    pub fn request(&self, host: HostId) {
        if self.waiting.lock().unwrap_or_else(PoisonError::into_inner).insert(host) {
            self.wanted.notify_one();
        }
    }

    /// Whether a comparison with `host` was requested since the last call.
    pub fn take_request(&self, host: HostId) -> bool {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner).remove(&host)
    }
}
