//! Decides which server a command addresses. All defaults for that are here.

use crate::{AdminError, http::local};
use holdfast_server_config::{
    flags::{DATA, OPERATOR},
    host_identity::HostIdentity,
    identity::{Identity, OPERATOR_DIR, has_metadata},
};
use std::path::{Path, PathBuf};

/// The data directory of the packages.
const PACKAGED_DATA: &str = "/var/lib/holdfast";

/// The values of `--data`, `--admin`, `--token`, `--ca` and `--operator`.
pub struct TargetOptions {
    pub data: Option<PathBuf>,
    pub admin: Option<String>,
    pub token: Option<String>,
    pub ca: Option<PathBuf>,
    pub operator: PathBuf,
}

/// How a server in `./data` is reached if no option names a server.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Fallback {
    /// With its operator identity, which can also explain why the server does not answer.
    Identity,
    /// Through its socket, unless `--token` or a CA certificate suggests that another server is meant.
    Socket,
}

pub enum Target {
    /// The admin socket in a data directory.
    Socket(PathBuf),
    Https {
        url: String,
        token: String,
        ca: Option<PathBuf>,
    },
    /// The directory of an operator identity.
    Operator(PathBuf),
}

impl Target {
    /// Without options, the target is `./operator`, or else this user's server in `./data` or in the packages' directory.
    ///
    /// # Errors
    /// If the options name no server, and there is no default.
    pub fn find(options: TargetOptions, fallback: Fallback) -> Result<Self, AdminError> {
        let TargetOptions { data, admin, token, ca, operator } = options;
        if let Some(data) = data {
            return Ok(Self::Socket(data));
        }
        if let Some(url) = admin {
            let missing = || {
                AdminError::invalid(
                    "--admin needs a token in --token or HOLDFAST_ADMIN_TOKEN: create one with \"holdfast admin create\"",
                )
            };
            return Ok(Self::Https { url, token: token.ok_or_else(missing)?, ca });
        }
        let (data, packaged) = (Path::new(DATA), Path::new(PACKAGED_DATA));
        if operator != Path::new(OPERATOR) || HostIdentity::exists(&operator) {
            return Ok(Self::Operator(identity_dir(&operator)));
        }
        if local::is_ours(data) {
            match fallback {
                Fallback::Identity if has_operator(data) && !operator.exists() => {
                    return Ok(Self::Operator(identity_dir(data)));
                }
                Fallback::Socket if token.as_deref().is_none_or(is_exported) && ca.is_none() => {
                    return Ok(Self::Socket(data.to_owned()));
                }
                Fallback::Identity | Fallback::Socket => {}
            }
        }
        if !operator.exists() && !data.exists() && local::is_ours(packaged) {
            return Ok(Self::Operator(identity_dir(packaged)));
        }
        Err(no_identity(&operator))
    }

    /// The directory of the operator identity, for a command that calls the hosts itself.
    ///
    /// # Errors
    /// If the target has none.
    pub fn into_operator(self) -> Result<PathBuf, AdminError> {
        match self {
            Self::Operator(dir) if HostIdentity::exists(&dir) => Ok(dir),
            Self::Operator(dir) => Err(no_identity(&dir)),
            Self::Socket(data) if has_operator(&data) => Ok(identity_dir(&data)),
            Self::Socket(_) | Self::Https { .. } => Err(AdminError::invalid(
                "this command needs the operator identity: name its directory with --operator",
            )),
        }
    }
}

/// Whether a token comes from the environment. Such a token is set for all commands, so it suggests no other server.
fn is_exported(token: &str) -> bool {
    std::env::var("HOLDFAST_ADMIN_TOKEN").is_ok_and(|exported| exported == token)
}

/// Whether `dir` is the data directory of a single host, or of a member that joined with a cluster secret.
fn has_operator(dir: &Path) -> bool {
    Identity::exists(dir) || (HostIdentity::exists(dir) && HostIdentity::exists(&dir.join(OPERATOR_DIR)))
}

/// The directory of the operator identity. `given` may also be a data directory that contains one.
fn identity_dir(given: &Path) -> PathBuf {
    if has_operator(given) { given.join(OPERATOR_DIR) } else { given.to_owned() }
}

/// Where the recovery key belongs: in the data directory of a single host, and otherwise beside the operator identity.
pub(super) fn recovery_key_dir(given: &Path) -> Result<PathBuf, AdminError> {
    // A key in such a member's directory would be lost with it, and recovery would pick the operator's outdated one.
    if has_metadata(given) && !has_operator(given) {
        return Err(AdminError::invalid(format!(
            "{} is a member's data directory without an operator identity, and the recovery key is kept beside that \
             identity: use --operator DIR",
            given.display()
        )));
    }
    let dir = identity_dir(given);
    Ok(dir.parent().filter(|data| Identity::exists(data)).unwrap_or(&dir).to_owned())
}

pub(super) fn no_identity(dir: &Path) -> AdminError {
    AdminError::invalid(format!(
        "{} holds no operator identity. If the server is starting for the first time, try again in a few seconds. \
         Otherwise name the server: --data DIR for one on this host, --operator DIR with the directory from \"holdfast \
         cluster init\", or --admin URL. With the Debian package, run \"sudo -u holdfast holdfast ...\"",
        dir.display()
    ))
}
