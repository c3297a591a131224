//! What was deleted from a space, and giving its room back.

use super::{Answer, At, Refused, Session, refuse, say};
use holdfast_client_link::Stream;
use holdfast_meta_raft_machine::{
    ask::HeaderNow,
    command::{Command, Demand, Precondition, Rejection, Request},
    list::VersionShown,
    records::VersionName,
};
use holdfast_proto::sync::{Deleted, Emptied, EmptyTrash, ListTrash, Trash, failure::Code, reply::Reply};

/// Versions that one call removes, at least, where there are so many.
const REMOVED: u32 = 5000;

impl Session {
    pub(super) async fn list_trash(&self, stream: &mut Stream, asked: ListTrash) -> Answer {
        let at = self.at(&asked.space).await?;
        // Behind all versions of the key that the page before ended with.
        let marker = (!asked.after.is_empty()).then_some(VersionName::BEHIND_ALL);
        let (shown, truncated) = self.seen(&at, &at.base, asked.after, marker).await?;
        let after = shown.last().filter(|_| truncated).map(|last| last.key.clone());
        let deleted = shown
            .into_iter()
            .filter(|shown| shown.latest && shown.marker)
            .map(|shown| Deleted { path: at.short(shown.key), deleted_ms: shown.modified_ms });
        say(stream, Reply::Trash(Trash { deleted: deleted.collect(), after })).await
    }

    /// Removes for good what was deleted, with all its versions: some of it, and where the next call goes on.
    pub(super) async fn empty_trash(&self, stream: &mut Stream, asked: EmptyTrash) -> Answer {
        let at = self.at(&asked.space).await?;
        at.demand("s3:DeleteObjectVersion", Some(&at.base))?;
        let known = self.door.meta().ask(HeaderNow {}).await?.map_or(0, |header| header.cluster_version);
        let knows_markers = known >= Demand::DELETED_SINCE;
        let mut marker = (!asked.after.is_empty()).then_some(VersionName::BEHIND_ALL);
        let (mut after, mut emptied) = (asked.after, Emptied::default());
        // The marker under which a file's versions are, as long as there are more of them; and the key that was ended last.
        let (mut open, mut ended) = (None::<VersionShown>, None);
        loop {
            let (shown, truncated) = self.history(&at, &at.base, after, marker).await?;
            let last = shown.last().filter(|_| truncated).map(|last| (last.key.clone(), Some(last.name)));
            let mut removals = Vec::new();
            for version in shown {
                if !version.latest {
                    if let Some(marker) = &open {
                        let demand = match knows_markers {
                            true => Demand::Deleted(version.id, marker.id),
                            false => Demand::Noncurrent(version.id),
                        };
                        removals.push((version, demand));
                    }
                    continue;
                }
                if let Some(marker) = open.take() {
                    ended = Some(marker.key.clone());
                    removals.push(last_marker(marker));
                }
                if version.marker {
                    if !at.may("s3:DeleteObjectVersion", Some(&version.key)) {
                        refuse(Code::Denied, "only whose space it is may remove anything for good")?;
                    }
                    open = Some(version);
                }
            }
            if last.is_none() {
                removals.extend(open.take().map(last_marker));
            }
            self.remove_all(&at, removals, &mut emptied).await?;
            let Some(next) = last else { return say(stream, Reply::Emptied(emptied)).await };
            // What was begun of the next key is read again.
            if emptied.removed >= REMOVED && ended.is_some() {
                emptied.after = ended;
                return say(stream, Reply::Emptied(emptied)).await;
            }
            (after, marker) = next;
        }
    }

    async fn remove_all(
        &self,
        at: &At,
        removals: Vec<(VersionShown, Demand)>,
        emptied: &mut Emptied,
    ) -> Result<(), Refused> {
        let remove = |(version, demand): (VersionShown, Demand)| {
            Request::idempotent(Command::DeleteVersion {
                bucket: at.bucket.bucket.id,
                key: version.key,
                version: Some(version.name),
                precondition: Precondition::default(),
                bypass: false,
                owner: String::new(),
                demand,
            })
        };
        let requests: Vec<Request> = removals.into_iter().map(remove).collect();
        if requests.is_empty() {
            return Ok(());
        }
        for outcome in self.door.meta().submit(requests).await? {
            match outcome.accepted() {
                Ok(_) => emptied.removed += 1,
                // It is locked, or came back meanwhile.
                Err(Rejection::Locked | Rejection::PreconditionFailed | Rejection::NoSuchKey) => {
                    emptied.kept += 1
                }
                Err(rejection) => return Err(rejection.into()),
            }
        }
        Ok(())
    }
}

fn last_marker(marker: VersionShown) -> (VersionShown, Demand) {
    let demand = Demand::LastMarker(marker.id);
    (marker, demand)
}
