//! `hf restore --at`.

use crate::{
    place::Remote,
    saying::{advise, count, name_of, say},
    times,
};
use holdfast_client_engine::error::{Result, plain};
use holdfast_proto::sync::{Foreseen, NotRestored, RestoreTo, Restored};
use indicatif::ProgressBar;
use std::time::{Duration, UNIX_EPOCH};

#[derive(Default)]
struct Totals {
    files: u64,
    removed: u64,
    names: u64,
    failed: u64,
    is_cut: bool,
    is_exact: bool,
    undo_ms: Option<u64>,
}

impl Totals {
    /// Counts a part of the restore, and prints its paths.
    fn add(&mut self, part: Restored) {
        self.files += u64::from(part.files);
        self.removed += u64::from(part.removed);
        self.names += u64::from(part.names);
        self.failed += u64::from(part.unknown) + u64::from(part.earlier) + part.taken.len() as u64;
        self.is_cut |= part.is_cut;
        self.is_exact |= part.is_exact;
        self.undo_ms = part.undo_ms;
        for Foreseen { from, to, restores } in part.foreseen {
            let verb = if restores { "restore" } else { "move" };
            match [from, to].map(|path| path.map(|path| name_of(&path).to_string())) {
                [Some(from), Some(to)] if from != to => say!("{verb:<7}  {from} -> {to}"),
                [_, Some(to)] => say!("{verb:<7}  {to}"),
                [from, None] => say!("trash    {}", from.unwrap_or_default()),
            }
        }
        // An older server gives no reasons.
        for path in part.taken.iter().filter(|_| part.failures.is_empty()) {
            eprintln!(
                "{} is not as it was: it changed during the restore, or its name is taken",
                name_of(path)
            );
        }
        for NotRestored { path, reason } in part.failures {
            eprintln!("{} is not as it was: {reason}", name_of(&path));
        }
    }
}

/// Restores a place to a time. `options` has the user, the device and whether to preview.
pub async fn run(remote: &Remote<'_>, text: &str, at: &str, options: RestoreTo) -> Result<()> {
    let (api, place) = (&remote.api, remote.any(text).await?);
    let (name, now_ms) = (place.to_string(), api.now_ms().await?);
    let at_ms = times::parse_past(at, now_ms)?;
    let mut asked = RestoreTo { path: place.bytes().to_vec(), space: place.space, at_ms, ..options };
    let (mut all, progress) = (Totals::default(), ProgressBar::new_spinner());
    let add = |all: &mut Totals, part: Restored| {
        progress.suspend(|| all.add(part));
        progress.set_message(format!("{} files and {} names so far", all.files, all.names));
        progress.tick();
    };
    loop {
        let hint = advise(&name, "\"hf ls\" lists paths, and \"hf versions\" times, people and devices");
        let mut part = api.restore_to(asked.clone()).await.map_err(hint)?;
        let after = part.after.take();
        add(&mut all, part);
        let Some(after) = after else { break };
        asked.after = after;
    }
    if !all.is_exact {
        api.restore_names(asked.clone(), |part| add(&mut all, part)).await?;
    }
    progress.finish_and_clear();
    summarize(&all, &asked);
    if all.failed > 0 {
        let verb = if asked.preview { "cannot" } else { "could not" };
        return plain(format!("{} {verb} be restored to that time", count(all.failed, "file")));
    }
    if all.is_cut {
        return plain(
            "the space's journal no longer reaches back to that time, so some renames may not have been undone",
        );
    }
    Ok(())
}

fn summarize(all: &Totals, asked: &RestoreTo) {
    let (time, has_changes) = (times::show_with_zone(asked.at_ms), all.files + all.names > 0);
    let [restored, moved, undid] = if asked.preview {
        ["Would restore", "would be moved", "Would undo"]
    } else {
        ["Restored", "were moved", "Undid"]
    };
    match all.files {
        0 if !has_changes && all.failed == 0 => {
            say!("Nothing to restore: no change since {time} is left to undo")
        }
        1 => say!("{restored} 1 file to its state at {time}"),
        files => say!("{restored} {files} files to their state at {time}"),
    }
    if all.removed > 0 {
        say!("{} of them did not exist then, and {moved} to the trash", all.removed);
    }
    if all.names > 0 {
        say!("{undid} {} to names and folders", count(all.names, "change"));
    }
    if !all.is_exact {
        say!(
            "Only versions and the trash were searched, so files that were deleted permanently are not included"
        );
    } else if let Some(undo_ms) = all.undo_ms.filter(|_| has_changes && !asked.preview) {
        let before = humantime::format_rfc3339_millis(UNIX_EPOCH + Duration::from_millis(undo_ms));
        say!("To undo this, restore with --at {before}");
    }
}
