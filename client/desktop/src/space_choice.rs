//! Decides which space the set-up suggests, and when it asks before existing files are uploaded.
//!
//! `hf setup`, the window and `hf sync add` all use these rules.

use holdfast_client_api::Api;
use holdfast_client_engine::error::Result;
use holdfast_core::bucket_names::is_valid_name;
use holdfast_proto::sync::Space;
use std::{fs, io::ErrorKind, path::Path};

/// A folder that holds only these has no files of the user's.
const HOUSEKEEPING: [&str; 4] = [".holdfast", ".DS_Store", "desktop.ini", "Thumbs.db"];

/// Who besides the user can see the files in a space.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Audience {
    Nobody,
    /// The user's own space has a share, a link or a policy.
    Guests,
    Team,
    /// Another user owns it.
    Owner,
    /// The server is too old to tell, or cannot be reached.
    Unknown,
}

impl Audience {
    pub fn of(space: &Space) -> Self {
        match space.kind.as_str() {
            "team" => Self::Team,
            _ if space.role != "owner" => Self::Owner,
            "" => Self::Unknown,
            _ if space.visible_to_others => Self::Guests,
            _ => Self::Nobody,
        }
    }

    /// The audience of a space, a folder of one, or a shared folder. `None` if the user has no such place.
    fn of_place(spaces: &[Space], place: &str) -> Option<Self> {
        let find = |name: &str| spaces.iter().find(|space| space.name == name);
        find(place).or_else(|| find(place.split_once('/')?.0)).map(Self::of)
    }
}

/// The name that people see, followed by the name for commands if that differs.
pub fn title(space: &Space) -> String {
    match space.display_name.is_empty() || space.display_name == space.name {
        true => space.name.clone(),
        false => format!("{} ({})", space.display_name, space.name),
    }
}

/// What a space is, and who can see it.
pub fn describe(space: &Space) -> String {
    let own = if space.kind == "personal" { "Your personal space" } else { "Your space" };
    match Audience::of(space) {
        Audience::Nobody => format!("{own}, not shared"),
        Audience::Guests => format!("{own}, with shares or links"),
        Audience::Team => {
            format!("Team space, visible to everyone in {}", space.owner.trim_start_matches("group:"))
        }
        Audience::Owner => format!("Shared with you as {}", space.role),
        Audience::Unknown => "Your space or your team's".to_owned(),
    }
}

/// The space to suggest: the personal one, else one that nobody else can see, else the first.
pub fn suggested(spaces: &[Space]) -> Option<&Space> {
    spaces.iter().min_by_key(|space| (space.kind != "personal", Audience::of(space) != Audience::Nobody))
}

/// The space that a script gets if it names none. `None` if it has to name one.
pub fn unattended(spaces: &[Space]) -> Option<&Space> {
    match spaces {
        [only] => Some(only),
        // The server has added an unused personal space beside the only space that the user has made.
        [personal, own] if personal.kind == "personal" && personal.files == 0 && own.kind == "private" => {
            Some(own)
        }
        _ => spaces.iter().find(|space| space.kind == "personal"),
    }
}

/// The name of the space that a person has typed. A display name will do if only one space has it, and so will a
/// title or a position in `spaces`, counted from 1.
pub fn name_of_answer<'a>(spaces: &'a [Space], answer: &'a str) -> &'a str {
    if answer.is_empty() || spaces.iter().any(|space| space.name == answer) {
        return answer;
    }
    let numbered = answer.parse::<usize>().ok().and_then(|number| spaces.get(number.checked_sub(1)?));
    let labelled: Vec<&Space> =
        spaces.iter().filter(|space| space.display_name == answer || title(space) == answer).collect();
    // Another user's display name must not take over a number.
    match (numbered, &labelled[..]) {
        (Some(space), _) | (None, &[space]) => &space.name,
        (None, _) => answer,
    }
}

/// Why the set-up cannot use the name from [`name_of_answer`], if it cannot.
pub fn objection(spaces: &[Space], name: &str) -> Option<String> {
    let is_in = |space: &Space| {
        name.strip_prefix(space.name.as_str()).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    // A number is taken for a position in the list.
    let is_new_name = is_valid_name(name) && name.parse::<usize>().is_err();
    let may_create = should_create(spaces, name);
    if spaces.iter().any(is_in) || may_create && is_new_name {
        None
    } else if spaces.iter().filter(|space| space.display_name == name).count() > 1 {
        Some(format!("Several spaces are called {name:?}. Type the number of one."))
    } else if may_create {
        Some(format!(
            "You have no space {name:?}. The name of a new one has 3 to 63 lowercase letters, digits, hyphens or dots, \
             and begins and ends with a letter or digit."
        ))
    } else {
        Some(format!("You have no space {name:?}. Type a number or a name from the list."))
    }
}

/// Whether the set-up creates the space `name`. With other spaces at hand, an unknown name is more likely a typing error.
pub fn should_create(spaces: &[Space], name: &str) -> bool {
    !name.contains('/') && spaces.iter().all(|space| space.kind == "personal" && space.name != name)
}

/// Existing files would be uploaded to a place that others can see, or may see.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Exposure {
    pub audience: Audience,
    /// Whole sentences for the user.
    pub warning: String,
}

impl Exposure {
    fn new(audience: Audience, place: &str, folder: &Path) -> Option<Self> {
        let who = match audience {
            Audience::Nobody => return None,
            Audience::Guests => "The space has shares or links, so other people may see them",
            Audience::Team => "It is a team space, so everyone in the team will see them",
            Audience::Owner => "Another user owns it, so other people will see them",
            Audience::Unknown => "The server did not say who else can see them there",
        };
        let warning =
            format!("The files that are already in {} will be uploaded to {place}. {who}.", folder.display());
        Some(Self { audience, warning })
    }

    /// What the user must be told before `folder` is synced with `place`, if anything.
    ///
    /// # Errors
    /// If the server refuses to list the spaces.
    pub async fn check(api: &Api, place: &str, folder: &Path) -> Result<Option<Self>> {
        if !has_files(folder) {
            return Ok(None);
        }
        let audience = match api.spaces().await {
            Ok(list) => Audience::of_place(&list.spaces, place),
            // A whole space can be added offline.
            Err(error) if error.is_passing() => Some(Audience::Unknown),
            Err(error) => return Err(error),
        };
        Ok(audience.and_then(|audience| Self::new(audience, place, folder)))
    }
}

fn has_files(folder: &Path) -> bool {
    match fs::read_dir(folder) {
        Ok(mut entries) => entries.any(|entry| {
            !entry.is_ok_and(|entry| HOUSEKEEPING.iter().any(|name| entry.file_name() == *name))
        }),
        Err(error) => ![ErrorKind::NotFound, ErrorKind::NotADirectory].contains(&error.kind()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn space(name: &str, kind: &str) -> Space {
        let role = if kind == "shared" { "editor" } else { "owner" };
        let visible_to_others = ["team", "shared"].contains(&kind);
        Space {
            name: name.into(),
            kind: kind.into(),
            role: role.into(),
            visible_to_others,
            ..Space::default()
        }
    }

    #[test]
    fn a_team_space_is_never_preferred_to_the_users_own() {
        let (ada, docs, studio) =
            (space("ada", "personal"), space("docs", "private"), space("studio", "team"));
        let used = Space { files: 1, ..ada.clone() };
        for (spaces, at_terminal, in_script) in [
            (vec![ada.clone(), studio.clone()], Some("ada"), Some("ada")),
            (vec![ada, docs.clone()], Some("ada"), Some("docs")),
            (vec![used, docs.clone()], Some("ada"), Some("ada")),
            (vec![studio, docs], Some("docs"), None),
            (vec![space("old", "")], Some("old"), Some("old")),
            (Vec::new(), None, None),
        ] {
            assert_eq!(suggested(&spaces).map(|space| space.name.as_str()), at_terminal);
            assert_eq!(unattended(&spaces).map(|space| space.name.as_str()), in_script);
        }
    }

    #[test]
    fn a_named_space_is_created_only_beside_the_personal_one() {
        let spaces = [space("ada", "personal"), space("studio", "team")];
        assert!(should_create(&[], "new") && should_create(&spaces[..1], "new"));
        assert!(!should_create(&spaces[..1], "ada") && !should_create(&spaces[..1], "ada/work"));
        assert!(!should_create(&spaces, "new") && !should_create(&[space("old", "")], "new"));
    }

    #[test]
    fn a_display_name_never_hides_a_name() {
        let labelled = |name: &str, text: &str| Space { display_name: text.into(), ..space(name, "team") };
        let spaces = [space("ada", "personal"), labelled("studio", "Design"), labelled("other", "ada")];
        for (answer, name) in [("Design", "studio"), ("ada", "ada"), ("new", "new")] {
            assert_eq!(name_of_answer(&spaces, answer), name);
        }
    }

    #[test]
    fn an_answer_is_a_number_a_name_or_a_unique_display_name() {
        let labelled = |name: &str, text: &str| Space { display_name: text.into(), ..space(name, "team") };
        let spaces = [
            space("ada", "personal"),
            labelled("studio", "Design"),
            labelled("sales-eu", "Sales"),
            labelled("sales-us", "Sales"),
            labelled("other", "1"),
        ];
        let chosen = |spaces: &[Space], answer: &str| {
            let name = name_of_answer(spaces, answer);
            objection(spaces, name).is_none().then(|| name.to_owned())
        };
        for (answer, name) in [
            ("1", Some("ada")),
            ("2", Some("studio")),
            ("Design", Some("studio")),
            ("Sales (sales-us)", Some("sales-us")),
            ("studio/logos", Some("studio/logos")),
            ("Sales", None),
            ("0", None),
            ("6", None),
            ("studios", None),
        ] {
            assert_eq!(chosen(&spaces, answer).as_deref(), name, "{answer}");
        }
        for (answer, name) in
            [("notes", Some("notes")), ("2", None), ("My Notes", None), ("-ab", None), ("a..b", None)]
        {
            assert_eq!(chosen(&spaces[..1], answer).as_deref(), name, "{answer}");
        }
    }

    #[test]
    fn every_place_that_others_may_see_has_a_warning() {
        let spaces = [
            space("ada", "personal"),
            Space { visible_to_others: true, ..space("docs", "private") },
            space("studio", "team"),
            space("bob/plans", "shared"),
            space("old", ""),
            Space { role: "editor".into(), ..space("old-share", "") },
        ];
        for (place, audience) in [
            ("ada", Audience::Nobody),
            ("ada/work", Audience::Nobody),
            ("docs", Audience::Guests),
            ("studio/logos", Audience::Team),
            ("bob/plans", Audience::Owner),
            ("old", Audience::Unknown),
            ("old-share", Audience::Owner),
        ] {
            assert_eq!(Audience::of_place(&spaces, place), Some(audience), "{place}");
            assert_eq!(Exposure::new(audience, place, Path::new("/d")).is_none(), place.starts_with("ada"));
        }
        assert_eq!(Audience::of_place(&spaces, "bob"), None);
    }
}
