//! The operator's commands: each sends requests through the admin client, and prints tables for people or JSON for programs.

mod apply;
mod audit;
pub mod buckets;
mod health;
pub mod limits;
pub mod protection;
mod purging;
mod quotas;
mod report;
mod restart;
mod rotation;
mod sharing;
mod show;
mod sign_on;
pub mod teams;
pub mod trace;
pub mod usage;
pub mod users;

pub use health::check;
pub use rotation::rotate_keys;

use crate::{
    args::{
        AdminCommand, DeviceCommand, JobCommand, MetaCommand, NodeCommand, OperatorCommand, PgCommand,
        PoolArgs, PoolCommand, PoolSetArgs, RepairCommand, ScrubCommand, TokenArgs,
    },
    partition,
};
use clap::ArgMatches;
use holdfast_server_admin::{
    client::{AdminClient, Fallback, Target, TargetOptions, encoded},
    hosts::{JoinOrder, JoinToken, NewDevice, Rejoin},
    tokens::{AdminTokenSecret, KeyCopy, NewAdminToken},
};
use holdfast_server_config::{
    credentials::RECOVERY_FILE, host_identity::HostIdentity, identity::OPERATOR_DIR,
};
use holdfast_server_health::model::{DeviceOrder, DutyOrder, PoolOrder, PoolSetOrder, Said};
use holdfast_server_node::system::{SystemError, io_at, refuse};
use hyper::Method;
use serde::Serialize;
use serde_json::json;
pub(crate) use show::print_line;
use show::{DEVICES, GROUPS, JOBS, say};
use std::{
    io::Read,
    path::{Path, PathBuf},
};

/// The admin client and the output format of one command.
pub struct Connection {
    client: AdminClient,
    json: bool,
}

fn text(value: Option<impl ToString>) -> Option<String> {
    value.map(|value| value.to_string())
}

impl Connection {
    /// # Errors
    /// If the options name no server.
    pub fn open(options: TargetOptions, json: bool) -> Result<Self, SystemError> {
        Ok(Self { client: AdminClient::new(Target::find(options, Fallback::Identity)?)?, json })
    }

    /// Records changes under the words and arguments of the command line.
    #[must_use]
    pub fn audited(self, matches: &ArgMatches) -> Self {
        Self { client: self.client.recorded_as(audit::command_line_action(matches)), ..self }
    }

    /// # Errors
    /// If the cluster cannot be reached or refuses.
    pub async fn run(&self, command: OperatorCommand) -> Result<(), SystemError> {
        match command {
            OperatorCommand::Status { check, details } => self.status(check, details).await,
            OperatorCommand::Health(command) => self.health_command(command).await,
            OperatorCommand::Trace(args) => self.trace(args).await,
            OperatorCommand::Top(args) => self.top(args).await,
            OperatorCommand::Report { output } => self.report(output).await,
            OperatorCommand::Bucket(command) => self.bucket_command(command).await,
            OperatorCommand::Group(command) => self.group_command(command).await,
            OperatorCommand::Device(command) => self.device(command).await,
            OperatorCommand::Node(command) => self.node(command).await,
            OperatorCommand::Pool(command) => self.pool(command).await,
            OperatorCommand::Pg(PgCommand::List) => self.list("/v1/groups", &GROUPS).await,
            OperatorCommand::Pg(PgCommand::Show { group }) => self.group(group).await,
            OperatorCommand::Share(command) => self.share_command(command).await,
            OperatorCommand::Limit(command) => self.limit_command(command).await,
            OperatorCommand::Link(command) => self.link_command(command).await,
            OperatorCommand::Team(command) => self.team_command(command).await,
            OperatorCommand::Guest(command) => self.guest_command(command).await,
            OperatorCommand::PurgePolicy { bucket, administrators_only } => {
                self.purge_policy(&bucket, administrators_only).await
            }
            OperatorCommand::Protection(command) => self.protection_command(command).await,
            OperatorCommand::Quota(command) => self.quota_command(command).await,
            OperatorCommand::SignOn(command) => self.sign_on_command(command).await,
            OperatorCommand::Job(command) => self.job(command).await,
            OperatorCommand::Scrub(ScrubCommand::Start) => self.change(Method::POST, "/v1/scrub", &()).await,
            OperatorCommand::Meta(command) => self.member(command).await,
            OperatorCommand::Partition(command) => {
                users::show(self.json, &partition::COLUMNS, partition::run(&self.client, command).await?);
                Ok(())
            }
            OperatorCommand::Repair(RepairCommand::Plan { .. }) => self.plan().await,
            OperatorCommand::Durability { what_if } => self.durability(&what_if).await,
            OperatorCommand::Admin(command) => self.admin_token(command).await,
        }
    }

    /// Sends a change, and prints the server's message.
    async fn change(&self, method: Method, path: &str, body: &impl Serialize) -> Result<(), SystemError> {
        let Said { message } = self.client.send(method, path, body).await?;
        self.print_field("message", &message);
        Ok(())
    }

    async fn device(&self, command: DeviceCommand) -> Result<(), SystemError> {
        let nothing = DeviceOrder {
            duty: None,
            weight: None,
            class: None,
            replaceable: false,
            force: false,
            skip_checks: false,
            cancel_replacement: false,
        };
        let duty = |duty| DeviceOrder { duty: Some(duty), ..nothing.clone() };
        let (device, order) = match command {
            DeviceCommand::List => return self.list("/v1/devices", &DEVICES).await,
            DeviceCommand::Add { node, dir } => {
                return self.change(Method::POST, "/v1/devices", &NewDevice { node, dir }).await;
            }
            DeviceCommand::Acknowledge { device } => {
                return self.change(Method::POST, &format!("/v1/devices/{device}/acknowledge"), &()).await;
            }
            DeviceCommand::Drain { device, skip_checks } => {
                (device, DeviceOrder { skip_checks, ..duty(DutyOrder::Draining) })
            }
            DeviceCommand::Serve { device } => (device, duty(DutyOrder::Serving)),
            DeviceCommand::Remove { device, force, skip_checks } => {
                (device, DeviceOrder { force, skip_checks, ..duty(DutyOrder::Removed) })
            }
            DeviceCommand::Replace { device, cancel, skip_checks } => (
                device,
                DeviceOrder { replaceable: !cancel, cancel_replacement: cancel, skip_checks, ..nothing },
            ),
            DeviceCommand::Class { device, class } => {
                let class = class.filter(|class| class != "none").unwrap_or_default();
                (device, DeviceOrder { class: Some(class), ..nothing })
            }
            DeviceCommand::Reweigh { device, weight } => {
                (device, DeviceOrder { weight: Some(weight), ..nothing })
            }
        };
        self.change(Method::PATCH, &format!("/v1/devices/{device}"), &order).await
    }

    async fn node(&self, command: NodeCommand) -> Result<(), SystemError> {
        let path = |node: &str, rest: &str| format!("/v1/nodes/{}{rest}", encoded(node));
        match command {
            NodeCommand::List => {
                let columns = ["host", "name", "roles", "address", "place", "devices", "state", "version"];
                self.list("/v1/nodes", &columns).await
            }
            NodeCommand::Drain { node, skip_checks } => {
                self.change(Method::POST, &path(&node, &format!("/drain?skip_checks={skip_checks}")), &())
                    .await
            }
            NodeCommand::Remove { node, force, skip_checks } => {
                self.change(
                    Method::DELETE,
                    &path(&node, &format!("?force={force}&skip_checks={skip_checks}")),
                    &(),
                )
                .await
            }
            NodeCommand::Restart(args) => self.restart_nodes(args).await,
            NodeCommand::Rejoin { node, meta } => {
                let JoinToken { address, token, .. } =
                    self.client.send(Method::POST, &path(&node, "/rejoin"), &Rejoin { meta }).await?;
                match self.json {
                    true => say(json!({ "join": address, "token": token })),
                    false => say(format!(
                        "{node} can join again within an hour, and keeps its disks. Move any DATA/meta away there, and run:\n  \
                         holdfast server --config FILE --join {address} --token {token}"
                    )),
                }
                Ok(())
            }
        }
    }

    async fn pool(&self, command: PoolCommand) -> Result<(), SystemError> {
        match command {
            PoolCommand::List => self.pools().await,
            PoolCommand::Create(PoolArgs { profile, domain, groups, class, on }) => {
                let order = PoolOrder { profile: text(profile), domain: text(domain), groups, class, on };
                self.change(Method::POST, "/v1/pools", &order).await
            }
            PoolCommand::Set(PoolSetArgs { profile, domain, groups, class, on }) => {
                let order = PoolSetOrder { profile: text(profile), domain: text(domain), groups, class, on };
                self.change(Method::PATCH, "/v1/pools", &order).await
            }
        }
    }

    async fn job(&self, command: JobCommand) -> Result<(), SystemError> {
        match command {
            JobCommand::List => self.list("/v1/jobs", &JOBS).await,
            JobCommand::Pause { job } => {
                self.change(Method::POST, &format!("/v1/jobs/{job}/pause"), &()).await
            }
            JobCommand::Resume { job } => {
                self.change(Method::POST, &format!("/v1/jobs/{job}/resume"), &()).await
            }
            JobCommand::ResumeCollection => self.change(Method::POST, "/v1/collection/resume", &()).await,
            JobCommand::Limit { bytes_per_s } => {
                self.change(Method::PUT, "/v1/job-limit", &json!({ "bytes_per_s": bytes_per_s })).await
            }
        }
    }

    async fn member(&self, command: MetaCommand) -> Result<(), SystemError> {
        let path = |host: &str, rest: &str| format!("/v1/members/{}{rest}", encoded(host));
        match command {
            MetaCommand::Members => {
                self.list("/v1/members", &["host", "name", "address", "member", "leads", "up"]).await
            }
            MetaCommand::Remove { host } => self.change(Method::DELETE, &path(&host, ""), &()).await,
            MetaCommand::TransferLeader { host } => {
                self.change(Method::POST, &path(&host, "/lead"), &()).await
            }
            MetaCommand::Add => {
                let order = JoinOrder { roles: vec!["meta".to_owned()], ttl_ms: None };
                let JoinToken { address, token, .. } =
                    self.client.send(Method::POST, "/v1/join-tokens", &order).await?;
                let message = format!(
                    "Set roles = [\"meta\"] in the new member's configuration, and run there:\n  holdfast server --config FILE \
                     --join {address} --token {token}\nThe member is a learner until it has caught up, and then becomes a voter."
                );
                self.print_field("message", &message);
                Ok(())
            }
        }
    }

    async fn admin_token(&self, command: AdminCommand) -> Result<(), SystemError> {
        self.client.require_local("admin")?;
        match command {
            AdminCommand::Create { name, read_only, ttl } => {
                let new = NewAdminToken { name, read_only, ttl_ms: ttl.as_millis() as u64 };
                let AdminTokenSecret { token } =
                    self.client.send(Method::POST, "/v1/admin-tokens", &new).await?;
                self.print_field("token", &token);
                Ok(())
            }
            AdminCommand::List => {
                self.list("/v1/admin-tokens", &["id", "name", "read_only", "expires"]).await
            }
            AdminCommand::Revoke { id } => {
                self.change(Method::DELETE, &format!("/v1/admin-tokens/{}", encoded(&id)), &()).await
            }
        }
    }

    /// # Errors
    /// As [`Self::run`].
    pub async fn create_join_token(&self, args: TokenArgs) -> Result<(), SystemError> {
        let roles = args.role.iter().map(|role| role.name().to_owned()).collect();
        let order = JoinOrder { roles, ttl_ms: Some(args.ttl.as_millis() as u64) };
        let JoinToken { token, .. } = self.client.send(Method::POST, "/v1/join-tokens", &order).await?;
        self.print_field("token", &token);
        Ok(())
    }

    /// # Errors
    /// As [`Self::run`].
    pub async fn rotate_recovery_key(&self) -> Result<(), SystemError> {
        let message = format!(
            "the new recovery key is {}: copy it off site, and test that copy with \"holdfast cluster check-recovery-key FILE\". \
             Keep the old key too. The metadata archive and the backup need it for a few more minutes. Unplugged backup disks \
             and earlier copies of the backup open ONLY with the old key, until the cluster writes to them again",
            self.client.rotate_recovery_key().await?.display()
        );
        self.print_field("message", &message);
        Ok(())
    }

    /// # Errors
    /// As [`Self::run`], and if the file is unreadable or is the server's own.
    pub async fn check_recovery_key(&self, file: &Path) -> Result<(), SystemError> {
        let own = self.client.require_local("cluster check-recovery-key")?;
        let (path, read) = if file == Path::new("-") {
            // After sudo, the user may not open another user's pipe by its path.
            let mut bytes = Vec::new();
            (Path::new("/dev/stdin"), std::io::stdin().read_to_end(&mut bytes).map(|_| bytes))
        } else {
            (file, std::fs::read(file))
        };
        let text = holdfast_core::text::decode(&read.map_err(io_at(file))?).or_else(refuse)?;
        // A single host keeps its key in the parent of the operator's directory.
        let places = own
            .canonicalize()
            .map(|dir| [dir.join(OPERATOR_DIR), dir.join(".."), dir])
            .map_err(io_at(own))?;
        let is_own = |dir: &PathBuf| {
            HostIdentity::exists(dir)
                && dir
                    .join(RECOVERY_FILE)
                    .canonicalize()
                    .is_ok_and(|kept| path.canonicalize().is_ok_and(|given| given == kept))
        };
        if places.iter().any(is_own) {
            return refuse("this file would be lost with the cluster: pass the copy that you keep off site");
        }
        self.change(Method::POST, "/v1/keyring/check", &KeyCopy { recovery_key: text.to_string() }).await
    }
}
