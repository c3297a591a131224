//! The state directory: the account, the databases, the daemon's lock and its log.

use holdfast_client_api::Account;
use holdfast_client_engine::error::{Error, Result, at, plain};
use holdfast_client_platform::{autostart::Program, fs as private, paths, upgrade};
use serde::Serialize;
use std::{
    fs,
    io::{ErrorKind::NotFound, Write},
    path::{Path, PathBuf},
};

const ACCOUNT: &str = "account.json";
const ACCOUNTS: &str = "accounts";

#[derive(Debug, Clone)]
pub struct Home {
    path: PathBuf,
    /// Commands cover only this account, and not the further ones.
    is_alone: bool,
}

impl Home {
    /// Opens or creates the `chosen` directory, or the platform's default.
    ///
    /// # Errors
    /// If there is no default, or the directory cannot be created.
    pub fn open(chosen: Option<PathBuf>) -> Result<Self> {
        let Some(directory) = chosen.or_else(paths::default_state) else {
            return plain("cannot find your home directory: set HF_HOME");
        };
        let directory = std::path::absolute(&directory).map_err(at(&directory))?;
        private::create_private_directory(&directory).map_err(at(&directory))?;
        let home = Self { path: directory, is_alone: false };
        Ok(Self { is_alone: home.first().path != home.path, ..home })
    }

    /// The state directory of the first account, which covers all accounts.
    pub fn first(&self) -> Self {
        let above = self.path.parent().filter(|above| above.ends_with(ACCOUNTS)).and_then(Path::parent);
        let first = above.filter(|first| first.join(ACCOUNT).exists()).unwrap_or(&self.path);
        Self { path: first.to_owned(), is_alone: false }
    }

    /// The state directories of all accounts on this computer, in the order in which they were added.
    pub fn all(&self) -> Vec<Self> {
        let first = self.first();
        let entries = fs::read_dir(first.path.join(ACCOUNTS)).into_iter().flatten().flatten();
        let mut numbers: Vec<u32> =
            entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect();
        numbers.sort_unstable();
        let further = numbers.iter().map(|number| first.path.join(ACCOUNTS).join(number.to_string()));
        [first.path.clone()].into_iter().chain(further).map(|path| Self { path, is_alone: true }).collect()
    }

    /// Those that a command covers.
    pub fn covered(&self) -> Vec<Self> {
        if self.is_alone { vec![self.clone()] } else { self.all() }
    }

    /// The same directory, for commands that cover only its account.
    #[must_use]
    pub fn alone(&self) -> Self {
        Self { is_alone: true, ..self.clone() }
    }

    pub fn is_alone(&self) -> bool {
        self.is_alone
    }

    /// Creates the state directory for a further account.
    pub(crate) fn add_account(&self) -> Result<Self> {
        let accounts = self.first().path.join(ACCOUNTS);
        let free = (2u32..u32::MAX)
            .map(|number| accounts.join(number.to_string()))
            .find(|path| !path.join(ACCOUNT).exists());
        let home = Self::open(free)?;
        [&accounts, &self.first().path]
            .into_iter()
            .try_for_each(|path| private::sync_directory(path).map_err(at(path)))?;
        Ok(home)
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Whether this is in a directory, with the device's key.
    pub fn is_in(&self, directory: &Path) -> bool {
        paths::canonical(&self.path).is_ok_and(|home| home.starts_with(directory))
    }

    /// This program with this state directory, for starting it again.
    ///
    /// # Errors
    /// If the system does not tell where the program is.
    pub fn program(&self) -> Result<Program> {
        let (executable, _) = upgrade::executable().map_err(at("the path of hf"))?;
        let state = Some(self.path.clone()).filter(|state| paths::default_state().as_ref() != Some(state));
        Ok(Program { executable, state })
    }

    pub fn database(&self) -> PathBuf {
        self.path.join("sync.db")
    }

    /// The directory with one database for each synced folder.
    ///
    /// # Errors
    /// If it cannot be created.
    pub fn trees(&self) -> Result<PathBuf> {
        let directory = self.path.join("trees");
        private::create_private_directory(&directory).map_err(at(&directory))?;
        Ok(directory)
    }

    /// Takes the lock of the `daemon` or the `tray` until the file is dropped. `None` if another process has it.
    ///
    /// # Errors
    /// If the lock file cannot be opened.
    pub fn lock(&self, role: &str) -> Result<Option<fs::File>> {
        let path = self.path.join(format!("{role}.lock"));
        let file =
            fs::File::options().create(true).truncate(false).write(true).open(&path).map_err(at(&path))?;
        match file.try_lock() {
            Ok(()) => Ok(Some(file)),
            Err(fs::TryLockError::WouldBlock) => Ok(None),
            Err(fs::TryLockError::Error(error)) => Err(at(&path)(error)),
        }
    }

    /// The account that is logged in.
    ///
    /// # Errors
    /// If there is none.
    pub fn account(&self) -> Result<Account> {
        let logged_in = self.last_account()?.filter(Account::has_secret);
        logged_in.map_or_else(|| plain(NOT_LOGGED_IN), Ok)
    }

    /// The account that is logged in, or was last.
    ///
    /// # Errors
    /// If its file is damaged.
    pub fn last_account(&self) -> Result<Option<Account>> {
        let path = self.path.join(ACCOUNT);
        match fs::read_to_string(&path) {
            Err(error) if error.kind() == NotFound => Ok(None),
            text => serde_json::from_str(&text.map_err(at(&path))?).map_err(|_| {
                Error::Plain(format!("{} is damaged: run \"hf login SERVER\" again", path.display()))
            }),
        }
    }

    /// Stores an account, readable by this user alone.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn keep(&self, account: &Account) -> Result<()> {
        write_json(&self.path.join(ACCOUNT), account)
    }
}

/// Replaces a JSON file atomically and durably. Only this user can read it.
pub(crate) fn write_json(path: &Path, value: &impl Serialize) -> Result<()> {
    let part = path.with_extension("json.part");
    let text = serde_json::to_vec_pretty(value).map_err(|error| Error::Plain(error.to_string()))?;
    let mut file = private::create_private_file(&part).map_err(at(&part))?;
    file.write_all(&text).and_then(|()| file.sync_all()).map_err(at(&part))?;
    drop(file);
    fs::rename(&part, path).map_err(at(path))?;
    path.parent().map_or(Ok(()), private::sync_directory).map_err(at(path))
}

pub const NOT_LOGGED_IN: &str =
    "this computer is not logged in: run \"hf setup SERVER\", or \"hf login SERVER\"";
