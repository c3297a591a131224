//! Secrets in the configuration. A file never holds one itself: it names another file, or the environment has it.

use super::{environment, file::File, read_text};
use std::path::Path;

/// Reads a secret from a file, without the line end and the spaces around it.
///
/// # Errors
/// If the file cannot be read.
pub fn read(path: &Path) -> Result<String, String> {
    match read_text(path) {
        Ok(text) => Ok(text.trim().to_owned()),
        Err(error) => Err(format!("cannot read {}: {error}", path.display())),
    }
}

/// # Errors
/// If the pair cannot be the root key.
pub fn check_root_key((access, secret): &(String, String)) -> Result<(), String> {
    let is_separator = |c: char| c.is_whitespace() || c == '/' || c == ',';
    if access.len() < 3 || secret.len() < 8 || access.contains(is_separator) {
        return Err(
            "the access key must have at least 3 characters and no spaces, slashes or commas, and the \
             secret key at least 8 characters"
                .into(),
        );
    }
    Ok(())
}

impl File<'_> {
    /// The secret in the variable for `key`, or else in the file that `file_key` names.
    pub fn secret(&mut self, key: &'static str, file_key: &'static str) -> Option<String> {
        if let Some(secret) = self.take_variable(key) {
            if self.variable(file_key).is_some() {
                self.error(key, &format!("{} is set too: choose one", environment::name_of(file_key)));
            }
            let _overridden = self.string(file_key);
            return Some(secret);
        }
        self.reject(key, &format!("keep secrets out of this file: put the secret in its own file, and set `{file_key}` to that path"));
        self.parsed(file_key, |path| read(Path::new(path)))
    }

    /// The root access key and its secret.
    pub fn root_key(&mut self) -> Option<(String, String)> {
        let secret_key = ["secret_key", "secret_key_file"].into_iter().find(|key| self.has(key));
        match (self.has("access_key"), secret_key) {
            (true, None) => self.error("access_key", "access_key needs secret_key_file"),
            (false, Some(key)) => self.error(key, &format!("{key} needs access_key")),
            (true, Some(_)) | (false, None) => {}
        }
        let pair = self.string("access_key").zip(self.secret("secret_key", "secret_key_file"))?;
        check_root_key(&pair).map_err(|error| self.error("access_key", &error)).ok()?;
        Some(pair)
    }
}
