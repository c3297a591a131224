//! The calls for versions, restore and the trash.

use crate::{Answer, Session, committed, refuse, say, say_done};
use holdfast_client_link::Stream;
use holdfast_core::ids::VersionId;
use holdfast_gateway_files::{
    Authors, DeletedFile, EmptyTrashReport, Failure, RestoreReport, RewindRequest, Rewinder, TrashPage,
    VersionInfo,
};
use holdfast_proto::sync::{
    Deleted, Emptied, EmptyTrash, Foreseen, ListTrash, ListVersions, NameVersion, NotRestored, Restore,
    RestoreTo, Restored, Trash, Version, Versions, failure::Code, reply::Reply,
};

fn encode_version(info: VersionInfo) -> Version {
    let VersionInfo { version, node, bytes, modified_ms, deleted, latest, name, surplus, author } = info;
    let (author, device) = author.map(|author| (author.user, author.device)).unwrap_or_default();
    Version {
        version: version.0,
        node: node.0,
        bytes,
        modified_ms,
        deleted,
        latest,
        name: name.unwrap_or_default(),
        surplus,
        author,
        device,
    }
}

fn restored(report: RestoreReport) -> Reply {
    let (unknown, earlier) =
        (report.count(&[Failure::Erased, Failure::Pruned]), report.count(&[Failure::Thinned]));
    let taken = report.skipped().collect();
    let RestoreReport { files, after, removed, failures, foreseen, is_exact, undo_ms, names, is_cut } =
        report;
    let failures =
        failures.into_iter().map(|(path, why)| NotRestored { path, reason: why.to_string() }).collect();
    let foreseen =
        foreseen.into_iter().map(|it| Foreseen { from: it.from, to: it.to, restores: it.restores }).collect();
    Reply::Restored(Restored {
        files,
        after,
        removed,
        unknown,
        earlier,
        taken,
        names,
        is_cut,
        failures,
        foreseen,
        is_exact,
        undo_ms,
    })
}

impl Session {
    pub(super) async fn list_versions(&self, stream: &mut Stream, call: ListVersions) -> Answer {
        let versions = self.at(&call.space).await?.list_versions(&call.path).await?;
        say(
            stream,
            Reply::Versions(Versions { versions: versions.into_iter().map(encode_version).collect() }),
        )
        .await
    }

    pub(super) async fn name_version(&self, stream: &mut Stream, call: NameVersion) -> Answer {
        self.at(&call.space).await?.name_version(&call.path, VersionId(call.version), &call.name).await?;
        say_done(stream).await
    }

    pub(super) async fn restore(&self, stream: &mut Stream, call: Restore) -> Answer {
        let changed =
            self.at(&call.space).await?.restore_version(&call.path, call.version.map(VersionId)).await?;
        say(stream, committed(changed)).await
    }

    pub(super) async fn restore_to(&self, stream: &mut Stream, call: RestoreTo) -> Answer {
        let at = self.at(&call.space).await?;
        if !call.names || call.preview || call.user.is_some() {
            let authors = call.user.map(|user| Authors { user, device: call.device });
            let request =
                RewindRequest { at_ms: call.at_ms, path: call.path, authors, is_preview: call.preview };
            let (receipts, user) = (&self.door.receipts, self.caller()?.1.user);
            let after = match receipts.verify_cursor(&user, &call.space, &call.after) {
                None if Rewinder::is_cursor(&call.after) => {
                    refuse(Code::Malformed, "the restore cannot continue: start it again")?
                }
                cursor => cursor.unwrap_or(call.after),
            };
            let mut report = at.space.rewinder().step(&request, after).await?;
            if let Some(cursor) = report.after.as_mut().filter(|after| Rewinder::is_cursor(after)) {
                *cursor = receipts.sign_cursor(&user, &call.space, cursor);
            }
            return say(stream, restored(report)).await;
        }
        let mut restore = at.space.restore_names(&call.path, call.at_ms).await?;
        while let Some(report) = restore.step().await? {
            say(stream, restored(report)).await?;
        }
        Ok(())
    }

    pub(super) async fn list_trash(&self, stream: &mut Stream, call: ListTrash) -> Answer {
        let TrashPage { deleted, after } = self.at(&call.space).await?.list_trash(call.after).await?;
        let encode = |DeletedFile { path, deleted_ms }| Deleted { path, deleted_ms };
        say(stream, Reply::Trash(Trash { deleted: deleted.into_iter().map(encode).collect(), after })).await
    }

    pub(super) async fn empty_trash(&self, stream: &mut Stream, call: EmptyTrash) -> Answer {
        let EmptyTrashReport { removed, kept, after } =
            self.at(&call.space).await?.empty_trash(call.after).await?;
        say(stream, Reply::Emptied(Emptied { removed, kept, after })).await
    }
}
