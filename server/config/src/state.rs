//! The state file of `holdfast apply`: the policies, users, access keys and buckets that should exist.

mod members;
mod restrictions;
mod settings;

pub use members::{Group, Iam, IamGroup, IamUser};
pub use restrictions::Limit;

use super::{ConfigError, file::File, from_str, read, read_text, secrets};
use crate::flags::{Quota, object_quota, quota};
use holdfast_core::chunker::ChunkerProfile;
use holdfast_gateway_bucket::{buckets, policy};
use holdfast_gateway_identity::{
    OWNER,
    change::{Pair, check_name, check_policy},
    discovery::Discovery,
    link_policy::LinkPolicyChange,
    teams::TeamRole,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    path::{Path, PathBuf},
    sync::Arc,
};

/// Everything by its name. A setting that is `None` is left as it is.
#[derive(Default)]
pub struct State {
    pub policies: BTreeMap<String, String>,
    pub users: BTreeMap<String, User>,
    pub keys: BTreeMap<String, Key>,
    pub buckets: BTreeMap<String, Bucket>,
    /// The link policy of the cluster.
    pub links: LinkPolicyChange,
    pub limits: Vec<Limit>,
    pub groups: BTreeMap<String, Group>,
    pub iam: Iam,
    pub discovery: Option<Discovery>,
    /// The entries with an error, such as `user ann` or `IAM group staff`.
    pub left_out: BTreeSet<String>,
}

/// Stands for an entry whose kind or name cannot be read, so that it may restrict anybody.
pub const UNKNOWN_ENTRY: &str = "the entry whose kind or name cannot be read";

pub struct User {
    pub display_name: Option<String>,
    /// Set only if the user has no password, because people change theirs.
    pub password: Option<String>,
    pub administrator: Option<bool>,
    pub disabled: Option<bool>,
    pub quota: Option<Quota>,
    pub policies: Option<BTreeSet<String>>,
}

pub struct Key {
    /// A user, or `holdfast:NAME` for an IAM user of the root account.
    pub user: String,
    pub secret: String,
}

pub struct Bucket {
    /// Empty for the root user, as in the bucket's record.
    pub owner: Option<String>,
    pub versioning: Option<bool>,
    pub object_lock: Option<bool>,
    pub chunker: Option<ChunkerProfile>,
    /// Empty if the bucket should have none.
    pub policy: Option<String>,
    pub quota: Option<Quota>,
    pub quota_objects: Option<Quota>,
    pub links: LinkPolicyChange,
    /// The other declared settings by name, as the operator wrote them.
    pub settings: BTreeMap<String, String>,
    /// All users and groups that have a role in a team space.
    pub roles: BTreeMap<TeamRole, BTreeSet<String>>,
}

/// The state file that a host applies at start, as it was read with the configuration.
#[derive(Clone)]
pub struct StateFile {
    pub path: PathBuf,
    /// The entries without an error.
    pub state: Arc<State>,
    pub errors: Vec<String>,
}

impl StateFile {
    pub fn read(path: PathBuf) -> Self {
        let (state, errors) = match read(&path) {
            Ok((name, text)) => State::valid_part(&name, &text, path.parent().unwrap_or(Path::new(""))),
            Err(error) => (State::default(), error.0),
        };
        Self { path, state: Arc::new(state), errors }
    }
}

/// Leaves out the state, which holds secrets.
impl fmt::Debug for StateFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StateFile").field("path", &self.path).finish_non_exhaustive()
    }
}

impl State {
    /// Applies the rules of a file to a state from another source.
    ///
    /// # Errors
    /// With the first record that breaks one.
    pub fn validate(&self) -> Result<(), String> {
        for (name, document) in &self.policies {
            let checked = check_name(name).and_then(|()| check_policy(document));
            checked.map_err(|error| format!("policy {name}: {error}"))?;
        }
        for name in self.users.keys() {
            user_name(name).map_err(|error| format!("user {name}: {error}"))?;
        }
        for (access, key) in &self.keys {
            let pair = Pair { access: access.clone(), secret: key.secret.clone() };
            pair.check().map_err(|error| format!("key {access}: {error}"))?;
        }
        members::validate(self)?;
        restrictions::check_link_policy(self.links)?;
        restrictions::check_limits(&self.limits)?;
        for (name, bucket) in &self.buckets {
            bucket_name(name)?;
            restrictions::check_link_policy(bucket.links)
                .map_err(|error| format!("bucket {name}: {error}"))?;
            if let Some(text) = bucket.policy.as_ref().filter(|text| !text.is_empty()) {
                policy::parse_new(text, name).map_err(|error| format!("bucket {name}: {error}"))?;
            }
            settings::validate(bucket).map_err(|error| format!("bucket {name}: {error}"))?;
            if bucket.object_lock == Some(true) && bucket.versioning == Some(false) {
                return Err(format!("bucket {name}: `object_lock` needs versioning"));
            }
        }
        Ok(())
    }

    /// # Errors
    /// With every error in the file and in the files that it names.
    pub fn from_file(path: &Path) -> Result<Self, ConfigError> {
        let (name, text) = read(path)?;
        Self::from_text(&name, &text, path.parent().unwrap_or(Path::new("")))
    }

    /// Relative paths start at `dir`.
    fn from_text(name: &str, text: &str, dir: &Path) -> Result<Self, ConfigError> {
        let mut file = File::new(name, text);
        let state = Self::read_tables(&mut file, dir);
        Ok(file.finish(state)?.logged())
    }

    /// The entries without an error, and the errors. An entry counts whole or not at all, so that a misspelled
    /// `policies` creates no unrestricted user.
    fn valid_part(name: &str, text: &str, dir: &Path) -> (Self, Vec<String>) {
        let mut file = File::new(name, text);
        let state = Self::read_tables(&mut file, dir);
        let unknown = file.has_unknown_key().then(|| UNKNOWN_ENTRY.to_owned());
        match (file.invalid_tables(), file.finish(state)) {
            (_, Ok(checked)) => (checked.logged(), Vec::new()),
            (None, Err(errors)) => (Self::default(), errors.0),
            (Some(invalid), Err(errors)) => {
                let mut file = File::new(name, text);
                file.skipped = invalid.iter().map(|(_, _, at)| *at).collect();
                let entries = invalid.iter().map(|(kind, name, _)| match name {
                    Some(name) => format!("{} {name}", kind.replace("iam_", "IAM ")),
                    None => UNKNOWN_ENTRY.to_owned(),
                });
                (
                    Self { left_out: entries.chain(unknown).collect(), ..Self::read_tables(&mut file, dir) },
                    errors.0,
                )
            }
        }
    }

    fn read_tables(file: &mut File<'_>, dir: &Path) -> Self {
        file.manual = "docs/operations/declared-state.md";
        let mut state = Self::default();
        file.tables("policy", |table| {
            let name = table.name_in("name", identity_name, &state.policies);
            let document = table.document(["document", "document_file"], dir, |text| {
                check_policy(text).map_err(|error| error.to_string())
            });
            if !table.has("document_file") {
                table.require(&["document"]);
            }
            state.policies.extend(name.zip(document));
        });
        file.tables("user", |table| {
            let name = table.name_in("name", user_name, &state.users);
            let user = User {
                display_name: table.string("display_name"),
                password: table.external_secret(["password", "password_file", "password_env"], dir),
                administrator: table.boolean("administrator"),
                disabled: table.boolean("disabled"),
                quota: table.size("quota", quota),
                policies: table.list("policies", from_str).map(BTreeSet::from_iter),
            };
            state.users.extend(name.zip(Some(user)));
        });
        file.tables("key", |table| {
            let access = table.name_in("access_key", |_| Ok(()), &state.keys);
            table.require(&["user"]);
            let keys = ["secret_key", "secret_key_file", "secret_key_env"];
            if !keys.iter().any(|key| table.has(key)) {
                table.error("secret_key_file", "a key needs `secret_key_file` or `secret_key_env`");
            }
            let (user, secret) = (table.string("user"), table.external_secret(keys, dir));
            let (Some(access), Some(user), Some(secret)) = (access, user, secret) else { return };
            let pair = Pair { access, secret };
            if let Err(error) = pair.check() {
                table.error("access_key", &error.to_string());
            }
            state.keys.insert(pair.access, Key { user, secret: pair.secret });
        });
        file.tables("bucket", |table| {
            let name = table.name_in("name", bucket_name, &state.buckets);
            let check = |text: &str| match name.as_ref().filter(|_| !text.is_empty()) {
                Some(name) => policy::parse_new(text, name).map(drop).map_err(|error| error.to_string()),
                None => Ok(()),
            };
            let bucket = Bucket {
                owner: table.string("owner").map(|owner| if owner == OWNER { String::new() } else { owner }),
                versioning: table.boolean("versioning"),
                object_lock: table.boolean("object_lock"),
                chunker: table.parsed("chunk_size", from_str),
                policy: table.document(["policy", "policy_file"], dir, check),
                quota: table.size("quota", quota),
                quota_objects: table.size("quota_objects", object_quota),
                links: restrictions::link_policy(table),
                settings: settings::read(table, dir),
                roles: settings::roles(table),
            };
            if bucket.object_lock == Some(true) && bucket.versioning == Some(false) {
                table.error("versioning", "`object_lock` needs versioning");
            }
            state.buckets.extend(name.zip(Some(bucket)));
        });
        members::read(file, dir, &mut state);
        state.discovery = file.parsed("discovery", discovery);
        state.links = restrictions::link_policy(file);
        state.limits = restrictions::limits(file);
        if let Err(error) = restrictions::check_limits(&state.limits) {
            file.error("limit", &error);
            state.limits.clear();
        }
        state
    }
}

fn discovery(text: &str) -> Result<Discovery, String> {
    serde_json::from_value(text.into())
        .map_err(|_| format!("{text:?} is not valid: use \"everyone\", \"groups\" or \"exact\""))
}

fn identity_name(name: &str) -> Result<(), String> {
    check_name(name).map_err(|error| error.to_string())
}

fn user_name(name: &str) -> Result<(), String> {
    match name {
        OWNER => Err(format!("{OWNER:?} is the root user: choose another name")),
        _ => identity_name(name),
    }
}

fn bucket_name(name: &str) -> Result<(), String> {
    if !buckets::is_valid_name(name) || buckets::is_reserved(name) {
        return Err(format!(
            "{name:?} is not a valid bucket name: use 3 to 63 lower-case letters, digits, dots and hyphens"
        ));
    }
    Ok(())
}

impl File<'_> {
    /// The required name of a table, which none of the `earlier` ones may have.
    fn name_in<T>(
        &mut self,
        key: &'static str,
        check: impl Fn(&str) -> Result<(), String>,
        earlier: &BTreeMap<String, T>,
    ) -> Option<String> {
        self.require(&[key]);
        self.parsed(key, |name| match earlier.contains_key(name) {
            true => Err(format!("{name:?} is declared twice")),
            false => check(name).map(|()| name.to_owned()),
        })
    }

    /// A document that is given inline or in a file.
    fn document(
        &mut self,
        [inline, file]: [&str; 2],
        dir: &Path,
        check: impl Fn(&str) -> Result<(), String>,
    ) -> Option<String> {
        if self.has(inline) && self.has(file) {
            self.error(file, &format!("give `{inline}` or `{file}`, not both"));
        }
        let checked = |text: &str| {
            let text = text.trim().replace("\r\n", "\n");
            check(&text).map(|()| text)
        };
        let from_file = |path: &str| match read_text(&dir.join(path)) {
            Ok(text) if text.trim().is_empty() => Err(format!("{path} is empty")),
            text => text.and_then(|text| checked(&text)).map_err(|error| format!("{path}: {error}")),
        };
        self.parsed(inline, checked).or(self.parsed(file, from_file))
    }

    /// A secret from a file or an environment variable.
    fn external_secret(&mut self, [inline, file, variable]: [&'static str; 3], dir: &Path) -> Option<String> {
        self.reject(inline, &format!("keep secrets out of this file: use `{file}` or `{variable}`"));
        if self.has(file) && self.has(variable) {
            self.error(variable, &format!("give `{file}` or `{variable}`, not both"));
        }
        let from_variable = |name: &str| match std::env::var(name) {
            Ok(text) => Ok(text.trim().to_owned()),
            // The name may be the secret itself, written into the wrong key.
            Err(_) => Err("this environment variable is not set".to_owned()),
        };
        self.parsed(file, |path| secrets::read(&dir.join(path))).or(self.parsed(variable, from_variable))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bucket_chooses_its_chunk_size_by_name() {
        let read = |size: &str| {
            State::from_text(
                "f",
                &format!("[[bucket]]\nname = 'one'\nchunk_size = '{size}'\n"),
                Path::new(""),
            )
        };
        assert_eq!(
            read("large").ok().and_then(|state| state.buckets["one"].chunker),
            Some(ChunkerProfile::LARGE)
        );
        let error = read("2MiB").err().expect("an error").0.concat();
        assert!(error.starts_with("f:3: ") && error.contains("is not a chunk size"), "{error}");
    }

    #[test]
    fn groups_and_iam_users_are_read_and_unknown_keys_name_the_manual() {
        let text = "discovery = 'exact'\n[[group]]\nname = 'design'\nmembers = ['ann']\n\
                    [[iam_user]]\nname = 'app'\ndisabled = true\n[[iam_group]]\nname = 'apps'\nmembers = ['app']\n";
        let state = State::from_text("f", text, Path::new("")).map_err(|error| error.0).expect("a state");
        assert_eq!(state.discovery, Some(Discovery::Exact));
        assert_eq!(state.groups["design"].members, Some(BTreeSet::from(["ann".to_owned()])));
        assert_eq!(state.iam.users["app"].disabled, Some(true));
        assert_eq!(state.iam.groups["apps"].members, Some(BTreeSet::from(["app".to_owned()])));
        let error =
            State::from_text("f", "[[workspace]]\n", Path::new("")).err().expect("an error").0.concat();
        assert!(error.contains("declared-state.md"), "{error}");
    }

    #[test]
    fn every_error_is_reported_with_its_line_and_without_secrets() {
        let text = "[[user]]\nname = 'a b'\npassword = 'not-for-logs'\nquota = 'lots'\n\
                    [[key]]\naccess_key = 'app'\nuser = 'a'\nsecret_key_env = 'not-for-logs'\n\
                    [[bucket]]\nname = 'one'\npolicy = '{'\nversionning = true\n\
                    [[bucket]]\nname = 'one'\n\
                    [[policy]]\nname = 'p'\ndocument_file = 'missing.json'\n[[users]]\n";
        let error = State::from_text("f", text, Path::new("/none")).err().expect("errors").0;
        let expected = [
            "f:2: a name must have",
            "f:3: keep secrets out of this file",
            "f:4: \"lots\" is not a size",
            "f:8: this environment variable is not set",
            "f:11: ",
            "f:12: unknown key `versionning`: did you mean `versioning`?",
            "f:14: \"one\" is declared twice",
            "f:17: missing.json: ",
            "f:18: unknown key `users`: did you mean `user`?",
        ];
        assert_eq!(error.len(), expected.len(), "{error:#?}");
        assert!(error.iter().zip(expected).all(|(line, start)| line.starts_with(start)), "{error:#?}");
        assert!(!error.concat().contains("not-for-logs"));
    }
}
