//! The names under which a person's other spaces and shares appear in the root folder.
//!
//! A name is chosen once and stored with the user, because an app takes a changed name for a deletion and a new folder.
//! The name of a space that is gone stays reserved, so that an app never uploads one space's files into another.

use crate::error::Result;
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_files::{SpaceKind, SpaceOverview, composed};
use holdfast_gateway_identity::attached::{Attached, Edit, Expect, to_text};
use serde::{Deserialize, Serialize};

const RECORD_PREFIX: &str = "app-folders/";

/// Mounts in one record, which holds 64 KiB.
const MOUNTS_PER_RECORD: usize = 100;

/// Mounts of one person. All of them must fit into one command.
pub(crate) const MOUNTS_MAX: usize = 2500;

/// Names of former mounts that stay reserved.
const GONE_MAX: usize = 100;

/// How long phones still see the folder of a lost space.
const KEPT_ON_PHONES_MS: u64 = 30 * 24 * 3_600_000;

/// Bytes of a mount's name, and of each of its two parts when it is chosen.
pub(crate) const NAME_BYTES_MAX: usize = 200;
const PART_BYTES_MAX: usize = 80;

/// Follows the name of an entry of the personal space if a mount has that name.
const PERSONAL: &str = " [personal]";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum MountKind {
    Own,
    Team,
    Shared,
}

/// A space, or a shared folder or file, as a folder in the root.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Mount {
    pub name: String,
    /// What `Files::open` takes.
    pub space: String,
    /// A deleted bucket's name can be taken by anyone, and that bucket is another mount.
    pub bucket: u64,
    pub kind: MountKind,
    /// When the person was found to have lost the space. 0 after the person has deleted its empty folder on a phone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gone_ms: Option<u64>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Mounts(pub Vec<Mount>);

/// Text that Windows, macOS and Linux accept within a folder's name.
fn portable(text: &str) -> String {
    let text =
        composed(text).replace(|letter: char| letter.is_control() || "\\/:*?\"<>|".contains(letter), "-");
    let text = text.trim_start_matches(['.', '~', ' ']);
    text[..text.floor_char_boundary(PART_BYTES_MAX)].trim_end().to_owned()
}

fn kind_of(space: &SpaceOverview) -> MountKind {
    match space.label.kind {
        SpaceKind::Personal | SpaceKind::Private => MountKind::Own,
        SpaceKind::Team => MountKind::Team,
        SpaceKind::Shared => MountKind::Shared,
    }
}

impl Mount {
    /// Whether a space is a folder or a file inside a bucket, which its owner can move.
    pub fn is_movable(space: &str) -> bool {
        space.contains('@')
    }

    /// The mount with the `number`th choice of a name, from 1: `Photos (ada)`, then `Photos (ada, 2)`.
    pub fn candidate(space: &SpaceOverview, bucket: u64, number: usize) -> Self {
        let kind = kind_of(space);
        let origin = match kind {
            MountKind::Own => "space".to_owned(),
            MountKind::Team => "team".to_owned(),
            MountKind::Shared => portable(space.owner.trim_start_matches("group:")),
        };
        let title = Some(portable(&space.label.display_name)).filter(|title| !title.is_empty());
        let suffix = if number > 1 { format!(", {number}") } else { String::new() };
        let name = format!("{} ({origin}{suffix})", title.as_deref().unwrap_or("Folder"));
        Self { name, space: space.id.clone(), bucket, kind, gone_ms: None }
    }
}

/// Whether a person may give a mount this name.
pub(crate) fn is_allowed_name(name: &str) -> bool {
    name.len() <= NAME_BYTES_MAX && !name.ends_with(PERSONAL) && !name.contains(char::is_control)
}

impl Mounts {
    pub async fn load(records: &Attached) -> Result<Self> {
        let (mut mounts, mut after) = (Vec::new(), None);
        loop {
            let page = records.page::<Vec<Mount>>(RECORD_PREFIX, after, 1000).await?;
            mounts.extend(page.records.into_iter().flat_map(|(_, some)| some));
            after = page.next;
            if after.is_none() {
                return Ok(Self(mounts));
            }
        }
    }

    /// Replaces the stored mounts, unless they are no longer `old`. Returns whether it did.
    pub async fn store(&self, records: &Attached, old: &Self) -> Result<bool> {
        let record =
            |mounts: &Self, index| mounts.0.chunks(MOUNTS_PER_RECORD).nth(index).map(|some| to_text(&some));
        let mut edits = Vec::new();
        // The record after the last is included, so that two requests cannot both append.
        for index in 0..=self.0.len().max(old.0.len()) / MOUNTS_PER_RECORD {
            let (expect, value) = (record(old, index).transpose()?, record(self, index).transpose()?);
            edits.push(Edit {
                name: format!("{RECORD_PREFIX}{index:03}"),
                expect: Expect::Value(expect),
                value,
            });
        }
        Ok(records.edit(edits).await?)
    }

    pub fn active(&self) -> impl Iterator<Item = &Mount> {
        self.0.iter().filter(|mount| mount.gone_ms.is_none())
    }

    /// The spaces that the person has lost lately. The Android app deletes a folder that is no longer listed, with the
    /// edits that it has not uploaded. So phones still see these folders, and cannot open them.
    pub fn lately_gone(&self) -> impl Iterator<Item = &Mount> {
        let since = unix_ms().saturating_sub(KEPT_ON_PHONES_MS);
        self.0.iter().filter(move |mount| mount.gone_ms.is_some_and(|gone_ms| gone_ms > since))
    }

    /// The active mount with this name, in any Unicode form.
    pub fn named(&self, name: &str) -> Option<&Mount> {
        let name = composed(name);
        self.active().find(|mount| mount.name == name)
    }

    /// Whether a mount of another space has or had this name. Windows and macOS ignore case.
    pub fn is_reserved(&self, name: &str, space: &str) -> bool {
        let name = composed(name).to_lowercase();
        self.0.iter().any(|mount| mount.space != space && mount.name.to_lowercase() == name)
    }

    /// Adds a mount, or replaces that of the same space.
    pub fn insert(&mut self, mount: Mount) {
        match self.0.iter_mut().find(|known| known.space == mount.space) {
            Some(known) => *known = mount,
            None => self.0.push(mount),
        }
    }

    /// Marks the mount of a space as gone, unless it is already.
    pub fn mark_gone(&mut self, space: &str, gone_ms: u64) {
        if let Some(index) = self.0.iter().position(|mount| mount.space == space && mount.gone_ms.is_none()) {
            let mount = self.0.remove(index);
            self.0.push(Mount { gone_ms: Some(gone_ms), ..mount });
        }
        if self.0.len() - self.active().count() > GONE_MAX
            && let Some(oldest) = self.0.iter().position(|mount| mount.gone_ms.is_some())
        {
            self.0.remove(oldest);
        }
    }

    /// Marks the mount of a space as gone, and detaches it from the space. Its name then stays reserved for no space.
    pub fn retire(&mut self, space: &str, gone_ms: u64) {
        self.mark_gone(space, gone_ms);
        for mount in self.0.iter_mut().filter(|mount| mount.space == space) {
            mount.space = format!("#{:x}", rand::random::<u64>());
        }
    }

    /// The lost space that a phone still sees under this name.
    pub fn lost(&self, name: &str) -> Option<&Mount> {
        let name = composed(name);
        self.lately_gone().find(|mount| mount.name == name)
    }

    fn is_shadowed(&self, name: &str, is_phone: bool) -> bool {
        let name = name.trim_end_matches(PERSONAL);
        self.named(name).is_some() || is_phone && self.lost(name).is_some()
    }

    /// The name to show for an entry at the top of the personal space. S3 clients can give it any name, also a mount's.
    pub fn shown_name(&self, stored: &str, is_phone: bool) -> String {
        if self.is_shadowed(stored, is_phone) { format!("{stored}{PERSONAL}") } else { stored.to_owned() }
    }

    /// The inverse of [`shown_name`](Self::shown_name).
    pub fn stored_name<'a>(&self, shown: &'a str, is_phone: bool) -> &'a str {
        shown.strip_suffix(PERSONAL).filter(|name| self.is_shadowed(name, is_phone)).unwrap_or(shown)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mount(name: &str, space: &str) -> Mount {
        Mount {
            name: name.to_owned(),
            space: space.to_owned(),
            bucket: 1,
            kind: MountKind::Team,
            gone_ms: None,
        }
    }

    #[test]
    fn personal_names_never_meet_a_mount_or_each_other() {
        let mounts = Mounts(vec![mount("Café (team)", "cafe")]);
        let stored =
            ["Café (team)", "Cafe\u{301} (team)", "Café (team) [personal]", "Other", "Other [personal]"];
        for name in stored {
            let shown = mounts.shown_name(name, false);
            assert!(mounts.named(&shown).is_none(), "{shown}");
            assert_eq!(mounts.stored_name(&shown, false), name);
        }
        assert_eq!(mounts.shown_name("Other", false), "Other");
    }

    #[test]
    fn the_newest_former_names_stay_reserved() {
        let mut mounts = Mounts((0..=GONE_MAX).map(|n| mount(&format!("A{n}"), &n.to_string())).collect());
        (0..=GONE_MAX).for_each(|n| mounts.mark_gone(&n.to_string(), 1));
        assert!(!mounts.is_reserved("a0", "new") && mounts.is_reserved("a1", "new"));
        assert!(!mounts.is_reserved("A1", "1") && mounts.named("A1").is_none());
    }

    #[test]
    fn names_are_valid_on_every_platform() {
        assert_eq!(portable("..a/b:c\n "), "a-b-c-");
        assert_eq!(portable(&"語".repeat(60)).len(), 78);
    }
}
