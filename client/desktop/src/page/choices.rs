//! The form of the set-up page that chooses spaces and their folders, and files on demand.

use crate::{
    setup,
    space_choice::{self, Audience, Exposure},
};
use futures::future::join_all;
use holdfast_client_api::{Account, Api};
use holdfast_client_daemon::{
    database::Database,
    folders::{self, NewFolder, without_pin},
    home::Home,
    mounts::{self, Mount},
};
use holdfast_client_engine::error::{Result, plain};
use std::{collections::BTreeMap, path::PathBuf};

/// Subfolders are offered for this many spaces, and this many of each. `hf sync unselect` reaches the others.
const SPACES_WITH_SUBFOLDERS: usize = 30;
const SUBFOLDERS_MAX: usize = 100;

#[derive(Debug, Clone, Default)]
pub struct SpaceChoice {
    pub name: String,
    /// The space does not exist yet.
    pub is_new: bool,
    /// The display name and the name.
    pub title: String,
    /// The kind of space, who can see it, and its size.
    pub summary: String,
    /// Says who would see the files that are in the folder already.
    pub warning: Option<String>,
    /// The folder whose existing files the user has agreed to upload.
    pub confirmed_folder: Option<String>,
    /// The folder that is synced with it already.
    pub synced_at: Option<String>,
    pub is_chosen: bool,
    pub folder: String,
    /// Each subfolder, and whether it is downloaded.
    pub subfolders: BTreeMap<String, bool>,
}

impl SpaceChoice {
    /// An agreement does not carry over to another folder.
    pub fn is_confirmed(&self) -> bool {
        self.confirmed_folder.as_ref() == Some(&self.folder)
    }
}

/// A new mount of all spaces.
#[derive(Debug, Clone, Default)]
pub struct MountChoice {
    pub is_chosen: bool,
    pub folder: String,
}

impl MountChoice {
    /// The folder to mount at, if the user wants a mount.
    fn directory(&self) -> Result<Option<PathBuf>> {
        let directory = self.is_chosen.then(|| setup::typed_folder(&self.folder));
        if directory.as_ref().is_some_and(|directory| !directory.is_absolute()) {
            return plain(format!(
                "Enter the full path of the folder for files on demand, such as {}",
                setup::default_mount_folder().display()
            ));
        }
        Ok(directory)
    }
}

#[derive(Debug, Default)]
pub struct Choices {
    pub spaces: Vec<SpaceChoice>,
    pub mount: MountChoice,
    /// The mounts that exist already.
    pub mounts: Vec<Mount>,
    pub autostart: bool,
}

impl Choices {
    /// The user's spaces with the default choices, or a new space if there is none.
    pub async fn offer(home: &Home, account: &Account, autostart: bool) -> Result<Self> {
        let (api, roots) = (&Api::new(account.clone()), &Database::open(home)?.roots()?);
        let mounts = mounts::list(home)?;
        let is_first_setup = roots.is_empty() && mounts.is_empty();
        let offer = async |(index, space): (usize, holdfast_proto::sync::Space)| {
            let synced = roots.iter().find(|root| without_pin(&root.synced.space) == space.name);
            let mut summary = space_choice::describe(&space);
            if space.role == "owner" {
                summary +=
                    &format!(". {}, with old versions", bytesize::ByteSize(space.bytes).display().si());
            }
            let is_own = ![Audience::Team, Audience::Owner].contains(&Audience::of(&space));
            SpaceChoice {
                is_new: false,
                title: space_choice::title(&space),
                summary,
                warning: None,
                confirmed_folder: None,
                synced_at: synced.map(|root| root.directory.display().to_string()),
                is_chosen: is_own && is_first_setup,
                folder: setup::default_folder(&space.name).display().to_string(),
                subfolders: match synced.is_none() && index < SPACES_WITH_SUBFOLDERS {
                    true => subfolders(api, &space.name).await,
                    false => BTreeMap::new(),
                },
                name: space.name,
            }
        };
        let mut spaces = join_all(api.spaces().await?.spaces.into_iter().enumerate().map(offer)).await;
        if spaces.is_empty() {
            let name = setup::first_space_name(&account.user);
            let folder = setup::default_folder(&name).display().to_string();
            spaces.push(SpaceChoice {
                name,
                folder,
                is_new: true,
                is_chosen: true,
                ..SpaceChoice::default()
            });
        }
        let folder = setup::default_mount_folder().display().to_string();
        Ok(Self { spaces, mount: MountChoice { is_chosen: false, folder }, mounts, autostart })
    }

    /// Keeps the entries of a form that was refused.
    pub fn with_entries_of(mut self, earlier: Option<&Self>) -> Self {
        let Some(earlier) = earlier else { return self };
        for space in &mut self.spaces {
            if let Some(entry) =
                earlier.spaces.iter().find(|entry| entry.name == space.name || entry.is_new && space.is_new)
            {
                (space.name, space.is_chosen, space.folder) =
                    (entry.name.clone(), entry.is_chosen, entry.folder.clone());
                space.warning.clone_from(&entry.warning);
                space.confirmed_folder.clone_from(&entry.confirmed_folder);
                space.subfolders.extend(entry.subfolders.clone());
            }
        }
        Self { mount: earlier.mount.clone(), autostart: earlier.autostart, ..self }
    }

    /// Reads a submitted form. The fields of a space are called `FIELD.INDEX`.
    pub fn parse(body: &str) -> Self {
        let (mut spaces, mut autostart) = (BTreeMap::<usize, SpaceChoice>::new(), false);
        let mut mount = MountChoice::default();
        for (field, value) in form_urlencoded::parse(body.as_bytes()) {
            autostart |= field == "autostart";
            mount.is_chosen |= field == "mount";
            if field == "mount-folder" {
                mount.folder = value.to_string();
            }
            let Some((field, Ok(index))) = field.split_once('.').map(|(field, index)| (field, index.parse()))
            else {
                continue;
            };
            let (space, value) = (spaces.entry(index).or_default(), value.into_owned());
            match field {
                "name" => space.name = value,
                "new" => (space.name, space.is_new, space.is_chosen) = (value.trim().to_owned(), true, true),
                "sync" => space.is_chosen = true,
                "folder" => space.folder = value,
                "upload" => space.confirmed_folder = Some(value),
                "subfolder" => drop(space.subfolders.entry(value).or_insert(false)),
                "download" => drop(space.subfolders.insert(value, true)),
                _ => {}
            }
        }
        Self { spaces: spaces.into_values().collect(), mount, mounts: Vec::new(), autostart }
    }

    /// Creates and adds the chosen spaces, and mounts. If a warning is not confirmed yet, it records the warnings and adds nothing.
    pub async fn apply(&mut self, home: &Home, api: &Api) -> Result<()> {
        for space in &mut self.spaces {
            let folder = setup::typed_folder(&space.folder);
            if space.is_chosen && folder.is_absolute() {
                space.warning = Exposure::check(api, &space.name, &folder).await?.map(|found| found.warning);
            }
        }
        if self.spaces.iter().any(|space| space.warning.is_some() && !space.is_confirmed()) {
            return plain(
                "Other people may see files that are already on this computer. Confirm that below, or choose an empty folder.",
            );
        }
        let chosen: Vec<&SpaceChoice> = self.spaces.iter().filter(|space| space.is_chosen).collect();
        let mount = self.mount.directory()?;
        let is_set_up = !Database::open(home)?.roots()?.is_empty() || !mounts::list(home)?.is_empty();
        if chosen.is_empty() && mount.is_none() && !is_set_up {
            return plain("Choose at least one space.");
        }
        if let Some(space) = chosen.iter().find(|space| !setup::typed_folder(&space.folder).is_absolute()) {
            let example = setup::default_folder(&space.name);
            return plain(format!(
                "Enter the full path of the folder for {}, such as {}",
                space.name,
                example.display()
            ));
        }
        for space in chosen {
            if space.is_new {
                setup::create_space(api, &space.name).await?;
            }
            let without =
                space.subfolders.iter().filter(|(_, is_kept)| !**is_kept).map(|(name, _)| name.clone());
            let (directory, without) = (setup::typed_folder(&space.folder), without.collect());
            folders::add(
                home,
                api,
                &NewFolder { space: space.name.clone(), directory, conflicts: None, without },
            )
            .await?;
        }
        if let Some(directory) = mount {
            mounts::add(home, &directory).await?;
        }
        Ok(())
    }
}

async fn subfolders(api: &Api, space: &str) -> BTreeMap<String, bool> {
    let names = api.directory(space, "", Vec::new()).await.map(|page| page.names).unwrap_or_default();
    let folders = names
        .into_iter()
        .filter(|name| name.file.is_none())
        .filter_map(|name| String::from_utf8(name.name).ok());
    folders.take(SUBFOLDERS_MAX).map(|name| (name, true)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_upload_is_confirmed_only_for_the_folder_that_was_asked_about() {
        for (fields, is_confirmed) in
            [("folder.0=/a", false), ("folder.0=/a&upload.0=/a", true), ("folder.0=/b&upload.0=/a", false)]
        {
            let choices = Choices::parse(&format!("name.0=studio&sync.0=on&{fields}"));
            assert_eq!(choices.spaces[0].is_confirmed(), is_confirmed, "{fields}");
        }
    }

    #[test]
    fn a_mount_needs_its_checkbox_and_a_full_path() {
        let directory =
            |form: &str| Choices::parse(form).mount.directory().map_err(|error| error.to_string());
        assert_eq!(directory("mount-folder=Cloud"), Ok(None));
        assert_eq!(directory("mount=on&mount-folder=~/Cloud"), Ok(Some(setup::default_mount_folder())));
        for form in ["mount=on", "mount=on&mount-folder=Cloud", "mount=on&mount-folder=--allow-other"] {
            assert!(directory(form).is_err_and(|error| error.contains("full path")), "{form}");
        }
    }
}
