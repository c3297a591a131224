//! Builds and describes the changes of a commit.

use super::BUCKET;
use holdfast_meta_raft_machine::command::{Actor, Command, Guarded, NewContent, TreeChange};

/// The command of `Space::tree_command`. A sync client's commit has no `action`.
pub fn tree_command(device: &str, action: Option<u64>, changes: Vec<Guarded>) -> Command {
    let actor = Actor { author: format!("user\n{device}"), action };
    Command::ChangeTreeAs { bucket: BUCKET, owner: String::new(), changes, actor }
}

/// The bytes that a change gives a file, and whether it was there before.
pub fn bytes_of(change: &TreeChange) -> Option<(Vec<u8>, bool)> {
    let TreeChange::Put { object, on, .. } = change else { return None };
    let NewContent::Inline(bytes) = &object.content else { return None };
    Some((bytes.clone(), on.is_some()))
}

/// A change in few words.
pub fn told(change: &TreeChange) -> String {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    match change {
        TreeChange::MakeDirectory { path } => format!("make {}", text(path)),
        TreeChange::Put { path, on, object, .. } => match &object.content {
            NewContent::Inline(bytes) => format!("put {} on {on:?}: {}", text(path), text(bytes)),
            NewContent::Segments(_) => format!("put {} on {on:?}", text(path)),
        },
        TreeChange::Move { node, from, to } => format!("move {node:?} {} to {}", text(from), text(to)),
        TreeChange::Describe { path, on, .. } => format!("describe {} on {on:?}", text(path)),
        TreeChange::Redescribe { path, text: now, .. } => format!("touch {}: {now:?}", text(path)),
        TreeChange::TouchDirectory { path, mtime_ns, .. } => format!("touch {}: {mtime_ns}", text(path)),
        TreeChange::RemoveFile { path, on } => format!("remove {} on {on:?}", text(path)),
        TreeChange::RemoveDirectory { node, path } => format!("remove {node:?} {}", text(path)),
        TreeChange::Undelete { path, node } | TreeChange::RestoreDirectory { path, node } => {
            format!("restore {node:?} {}", text(path))
        }
        TreeChange::Discard { path, on, .. } => format!("discard {} on {on:?}", text(path)),
        TreeChange::PurgeDirectory { path, node } => format!("purge {node:?} {}", text(path)),
        TreeChange::SetAsideDirectory { path, node, .. } => format!("set aside {node:?} {}", text(path)),
        TreeChange::Transfer { path, .. } => format!("transfer {}", text(path)),
    }
}
