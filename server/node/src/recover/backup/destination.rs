//! The host that a backup is restored onto: its checks, its files, and how it is started.

use super::{failed, summary::RestoredPool};
use crate::{
    cluster::{
        disk_map::added_dirs,
        found::{issue_host, issue_operator},
    },
    recover::{self, WITH_PACKAGE, devices_below, single_host_record},
    system::{SystemError, io_at, lock, refuse},
};
use holdfast_core::{ids::HostId, roles::Role, topology::FailureDomain};
use holdfast_gateway_identity::revocation::compromise::cluster_secret_record;
use holdfast_kv::durable::{self, DirLock};
use holdfast_meta_raft_archive::RecoveryKey;
use holdfast_meta_raft_machine::records::{Authority, Host};
use holdfast_server_config::{
    check::Source,
    credentials,
    flags::RecoverArgs,
    host::HostConfig,
    host_identity::HostIdentity,
    identity::{Identity, OPERATOR_DIR, RESTORING, has_metadata},
};
use holdfast_storage_node_server::Device;
use std::{
    collections::BTreeSet,
    net::SocketAddr,
    path::{Path, PathBuf},
};

/// The metadata of a former site, between the takeover and the end of its return.
pub const FORMER_METADATA: &str = "meta.former";

/// Holds the new site's id until the restore ends, so that a second attempt knows the marker of the first.
const SITE_FILE: &str = "restore-site";

pub struct Destination {
    data: PathBuf,
    devices: Vec<PathBuf>,
    /// The configured address for metrics.
    pub metrics: Option<SocketAddr>,
    /// `None` for a single host.
    cluster: Option<ClusterHost>,
    /// The command that starts the host.
    start: String,
}

struct ClusterHost {
    config: HostConfig,
    /// The directory of the operator identity.
    operator: PathBuf,
}

impl Destination {
    pub fn of(args: &RecoverArgs, operator: &Path) -> Result<Self, SystemError> {
        let source = Source { config: args.config.clone(), env: args.env };
        let file =
            args.config.as_ref().map(|file| format!(" --config {}", file.display())).unwrap_or_default();
        let start = format!("holdfast server{file}{}", if args.env { " --env" } else { "" });
        let destination = if let Some(data) = &args.data {
            let devices = devices_below(data).unwrap_or_default();
            let start = format!("holdfast dev --data {}", data.display());
            Self { data: data.clone(), devices, metrics: None, cluster: None, start }
        } else if args.config.is_none() && !args.env {
            return refuse(
                "choose where to restore: pass --config FILE, --env, or --data DIR for \"holdfast dev\"",
            );
        } else if source.is_host() {
            let config = source.cluster_host().map_err(failed)?;
            let is_member = config.formation.is_none() || config.members.contains(&config.advertise);
            if !config.roles.has(Role::Meta) || !is_member {
                return refuse(
                    "restore on a metadata member: a host with the role meta, and in `members` if there is a cluster secret",
                );
            }
            let operator =
                if config.formation.is_some() { config.data.join(OPERATOR_DIR) } else { operator.to_owned() };
            let (data, devices, metrics) =
                (config.data.clone(), config.devices.clone(), Some(config.metrics));
            Self { data, devices, metrics, cluster: Some(ClusterHost { config, operator }), start }
        } else {
            let host = source.single_host().map_err(failed)?.host();
            Self { data: host.data, devices: host.devices, metrics: Some(host.metrics), cluster: None, start }
        };
        if destination.is_single() && args.domain.is_some_and(|domain| domain != FailureDomain::Device) {
            return refuse("the failure domain of a single host is the device: leave out --domain");
        }
        Ok(destination)
    }

    pub fn data(&self) -> &Path {
        &self.data
    }

    /// The directories of this host's disks.
    pub fn devices(&self) -> Result<Vec<PathBuf>, SystemError> {
        Ok([self.devices.clone(), added_dirs(&self.data)?].concat())
    }

    /// The id of the new site. It stays the same if the restore is repeated.
    pub fn site_id(&self) -> Result<u64, SystemError> {
        let path = self.data.join(SITE_FILE);
        let id = std::fs::read_to_string(&path)
            .ok()
            .and_then(|text| text.parse().ok())
            .unwrap_or_else(rand::random::<u64>);
        durable::replace(&path, id.to_string().as_bytes(), 0o600).map_err(io_at(&path)).map(|()| id)
    }

    pub fn forget_site_id(&self) -> Result<(), SystemError> {
        std::fs::remove_file(self.data.join(SITE_FILE)).map_err(io_at(&self.data))
    }

    /// The metadata of the former site's host, which an interrupted return has moved.
    pub fn former_metadata(&self) -> PathBuf {
        let moved = self.data.join(FORMER_METADATA);
        if moved.exists() && self.data.join(RESTORING).exists() { moved } else { self.data.join("meta") }
    }

    /// Ends the host of a former site in this data directory. Until then, a restore that fails leaves it as it was.
    pub fn retire_host(&self) -> Result<(), SystemError> {
        let (data, former) = (self.data(), self.data.join(FORMER_METADATA));
        if self.former_metadata() != former {
            recover::remove(&former)?;
        }
        // A server must not start from here on.
        durable::replace(&data.join(RESTORING), b"", 0o600).map_err(io_at(data))?;
        if !former.exists() && data.join("meta").exists() {
            std::fs::rename(data.join("meta"), &former).map_err(io_at(&former))?;
        }
        Identity::remove(data).map_err(io_at(data))?;
        // The root key may have been replaced at the other site.
        let root_key = data.join(credentials::FILE);
        if root_key.exists() {
            std::fs::remove_file(&root_key).map_err(io_at(&root_key))?;
        }
        Ok(HostIdentity::remove(data)?)
    }

    pub fn is_single(&self) -> bool {
        self.cluster.is_none()
    }

    /// The directory of the recovery key.
    pub fn key_dir(&self) -> &Path {
        self.cluster.as_ref().map_or(&self.data, |host| &host.operator)
    }

    /// Refuses a cluster secret among the `old` ones. Returns a step for the operator if the backup records none.
    pub fn check_new_secret(&self, old: &BTreeSet<String>) -> Result<Option<String>, SystemError> {
        let Some(formation) = self.cluster.as_ref().and_then(|host| host.config.formation.as_ref()) else {
            return Ok(None);
        };
        if old.contains(&cluster_secret_record(&formation.key)) {
            return refuse(
                "the old site had the same cluster secret: set a new one on every host. Nothing was restored",
            );
        }
        let step = "If the old site had this cluster secret, set a new one on every host now, or the old hosts can join. \
                    This backup does not record its secret.";
        Ok(old.is_empty().then(|| step.to_owned()))
    }

    pub fn record(&self) -> Result<Host, SystemError> {
        self.cluster.as_ref().map_or_else(single_host_record, |host| Ok(host.config.record()))
    }

    /// The failure domain of the restored pools, if it changes. `old` has the hosts of the old site.
    pub fn domain(&self, wanted: Option<FailureDomain>, old: &[(HostId, Host)]) -> Option<FailureDomain> {
        let Some(ClusterHost { config, .. }) = &self.cluster else { return Some(FailureDomain::Device) };
        let live: Vec<&Host> = old.iter().map(|(_, host)| host).filter(|host| !host.revoked).collect();
        // With the old host's domain, the first of several new hosts would get all shards of a pack.
        let grows = match &config.formation {
            Some(formation) => live.len() == 1 && formation.initial_hosts > 1,
            None => matches!(live[..], [only] if only.name != config.name),
        };
        wanted.or(grows.then_some(FailureDomain::Node))
    }

    /// Locks the data directory, and checks that nothing would be overwritten. Unless it has a former site's host, the restore
    /// is marked as unfinished.
    pub fn prepare(&self, cluster: &str, is_copy: bool, keeps_disks: bool) -> Result<DirLock, SystemError> {
        let lock = lock(self.data())?;
        if keeps_disks {
            self.check_former_host(cluster)?;
        } else {
            self.check_empty()?;
        }
        if let Some(ClusterHost { config, operator }) = &self.cluster {
            // A restore replaces the old site's operator identity. Beside a copy, that identity is still in use.
            let is_in_use = |known: HostIdentity| {
                known.cluster != cluster || (is_copy && !known.members.contains(&config.advertise))
            };
            if HostIdentity::read(operator)?.is_some_and(is_in_use) {
                return refuse(format!(
                    "{} holds the operator identity of another site: choose another directory with --operator",
                    operator.display()
                ));
            }
            durable::create_dir(operator).map_err(io_at(operator))?;
        }
        if !keeps_disks {
            durable::replace(&self.data.join(RESTORING), b"", 0o600).map_err(io_at(&self.data))?;
        }
        Ok(lock)
    }

    fn check_former_host(&self, cluster: &str) -> Result<(), SystemError> {
        match HostIdentity::read(self.data())? {
            Some(host) if host.cluster != cluster => refuse(format!(
                "{} belongs to cluster {}, and the backup to {cluster}. Nothing was changed",
                self.data.display(),
                host.cluster
            )),
            Some(_) | None => Ok(()),
        }
    }

    /// Removes only what an interrupted restore has left.
    fn check_empty(&self) -> Result<(), SystemError> {
        let data = self.data();
        let is_interrupted = data.join(RESTORING).exists();
        let keep = "To bring a former site back, pass --keep-disks. Nothing was changed";
        if !is_interrupted && (has_metadata(data) || Identity::exists(data) || HostIdentity::exists(data)) {
            return refuse(format!(
                "{} is the data directory of an existing host. Move it away, or choose an empty one. {keep}",
                data.display()
            ));
        }
        if let Some(dir) = self.devices.iter().find(|dir| Device::is_there(dir)) {
            return refuse(format!(
                "{} holds an existing device, and a restore needs empty disks. Move its contents away, or choose another \
                 directory. {keep}",
                dir.display()
            ));
        }
        if is_interrupted {
            // No server has run here since the interrupted restore began.
            recover::remove(&data.join("meta"))?;
            HostIdentity::remove(data)?;
            Identity::remove(data).map_err(io_at(data))?;
        }
        Ok(())
    }

    /// Writes the identities and the recovery key. A single host gets its certificates at its first start.
    pub fn write_identities(
        &self,
        id: HostId,
        authority: &Authority,
        key: &RecoveryKey,
        pools: &[RestoredPool],
    ) -> Result<(), SystemError> {
        let Some(ClusterHost { config, operator }) = &self.cluster else {
            let Some(first) = pools.first() else {
                return refuse("the restored metadata has no pool: try a later time with --at");
            };
            write_recovery_key(&self.data, key)?;
            let identity = Identity::recovered(
                authority.cluster.clone(),
                first.pool.profile,
                self.devices.len() as u32,
                id,
            );
            return identity.write(&self.data).map_err(io_at(&self.data));
        };
        write_recovery_key(operator, key)?;
        issue_operator(authority, config, operator)?;
        println!("Wrote a new operator identity to {}.", operator.display());
        let mut identity = issue_host(authority, config, id)?;
        identity.started = true;
        Ok(identity.write(&self.data)?)
    }

    /// The steps that bring the hosts of a former site back.
    pub fn steps_with_old_disks(&self) -> Vec<String> {
        let mut steps = vec![format!("Start this host: {} {WITH_PACKAGE}", self.start)];
        let Some(ClusterHost { config, operator }) = &self.cluster else { return steps };
        let join = match config.formation {
            Some(_) => "start it.".to_owned(),
            None => format!(
                "let it join:\n       holdfast --operator {} cluster token create --role ROLE\n       holdfast server --config FILE \
                 --join {} --token TOKEN",
                operator.display(),
                config.advertise
            ),
        };
        steps.push(format!(
            "On each other host, keep its name and disks, delete DATA/meta and DATA/identity.toml, and {join}\n     The disks of \
             a host that is not back within `out_after` are rebuilt."
        ));
        steps
    }

    /// The steps that bring the restored pools into service.
    pub fn first_steps(&self, pools: &[RestoredPool], is_copy: bool) -> Vec<String> {
        let hint = if is_copy { "(on the original's machine, give it other ports)" } else { WITH_PACKAGE };
        let mut steps = vec![format!("Start this host: {} {hint}", self.start)];
        let needs = pools.iter().map(RestoredPool::needs).collect::<Vec<_>>().join(" ");
        let Some(ClusterHost { config, operator }) = &self.cluster else {
            steps[0] += &format!(
                "\n     {needs} With fewer, set a profile that fits in `ec` (--ec for \"holdfast dev\"). The start changes \
                 the pool to it, and the data is uploaded again."
            );
            return steps;
        };
        let holdfast = format!("holdfast --operator {}", operator.display());
        if config.formation.is_some() {
            steps.push(format!(
                "Start the other hosts with empty disks. They join by themselves.\n     {needs} If the initial hosts have \
                 less, the cluster chooses a profile that fits."
            ));
        } else {
            steps.push(format!(
                "Add each other host, with empty disks:\n       {holdfast} cluster token create --role ROLE\n       \
                 holdfast server --config FILE --join {} --token TOKEN",
                config.advertise
            ));
            steps.push(format!(
                "{needs} Writes begin when these have joined. If the cluster stays smaller, run:\n       {holdfast} pool set \
                 --profile K+M --domain DOMAIN{}",
                if pools.len() > 1 { " [--class CLASS]" } else { "" }
            ));
        }
        for class in pools.iter().filter_map(|pool| pool.device_class.as_ref()) {
            steps.push(format!("Give disks the class {class}: {holdfast} device class DEVICE {class}"));
        }
        steps
    }
}

/// Keeps the recovery key in `dir`. Another key there is renamed, not lost.
fn write_recovery_key(dir: &Path, key: &RecoveryKey) -> Result<(), SystemError> {
    let path = dir.join(credentials::RECOVERY_FILE);
    if recover::recovery_key(&path).is_ok_and(|kept| kept == *key) {
        return Ok(());
    }
    credentials::set_aside(&path).map_err(io_at(&path))?;
    durable::replace(&path, format!("{key}\n").as_bytes(), 0o600).map_err(io_at(&path))
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_server_config::identity::check_not_restoring;

    #[test]
    fn only_the_leftovers_of_an_interrupted_restore_are_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let data = dir.path();
        let single = Destination {
            data: data.to_owned(),
            devices: Vec::new(),
            metrics: None,
            cluster: None,
            start: String::new(),
        };
        let identity = Identity::recovered("c".to_owned(), "4+2".parse().unwrap(), 6, HostId(1001));

        drop(single.prepare("c", false, false).unwrap());
        identity.write(data).unwrap();
        assert!(check_not_restoring(data).is_err());
        drop(single.prepare("c", false, false).unwrap());
        assert!(!Identity::exists(data));

        identity.write(data).unwrap();
        std::fs::remove_file(data.join(RESTORING)).unwrap();
        assert!(single.prepare("c", false, false).is_err());
        assert!(check_not_restoring(data).is_ok());
        assert_eq!(Identity::host_in(data), HostId(1001));
    }

    #[test]
    fn a_key_file_opens_in_any_encoding() {
        let dir = tempfile::tempdir().unwrap();
        let (path, key) = (dir.path().join("key"), RecoveryKey::new([7; 32]));
        let text = format!("\u{feff}{key}\r\n");
        let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [text.into_bytes(), utf16] {
            std::fs::write(&path, bytes).unwrap();
            assert_eq!(recover::recovery_key(&path).unwrap(), key);
        }
    }
}
