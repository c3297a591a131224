//! `holdfast status`, `durability`, `ok-to-stop`, `what-if`, `maintenance`, `time`, `object damaged` and `usage`.

use super::{
    Connection,
    show::{rows_of, say, say_json},
};
use crate::args::{HealthCommand, MaintenanceCommand, ObjectCommand, PageArgs, TimeCommand};
use bytesize::ByteSize;
use holdfast_core::text::in_one_line;
use holdfast_server_admin::{
    client::{TargetOptions, encoded, with_query},
    health::DamagedPage,
};
use holdfast_server_health::{Fault, Health, Level, figures::DurabilityReport, impact::Impact};
use holdfast_server_node::system::SystemError;
use hyper::Method;
use serde::Serialize;
use serde_json::{Value, json};

/// Faults with one code that `status` prints without `--details`.
const SHOWN_PER_CODE: usize = 8;

/// `holdfast status --check`. Monitoring must not take a failed check for a warning, so that exits with 3.
///
/// # Errors
/// [`SystemError::Exit`], unless the health is ok.
pub async fn check(options: TargetOptions, json: bool, details: bool) -> Result<(), SystemError> {
    match async { Connection::open(options, json)?.status(true, details).await }.await {
        Err(error) if !matches!(error, SystemError::Exit(_)) => {
            eprintln!("holdfast: {error}");
            Err(SystemError::Exit(3))
        }
        result => result,
    }
}

fn page_path(path: &str, bucket: Option<String>, page: &PageArgs) -> String {
    with_query(
        path,
        &[("bucket", bucket), ("after", page.after.clone()), ("limit", Some(page.limit.to_string()))],
    )
}

pub(super) fn print_health(health: &Health, details: bool) {
    // An older server sends only the reasons.
    let health = if health.faults.is_empty() { &Health::of(health.reasons.clone()) } else { health };
    let reasons =
        |fault: &Fault| Vec::from_iter(fault.reasons.iter().filter_map(|at| health.reasons.get(*at)));
    let code = |fault: &Fault| reasons(fault).first().map_or("", |cause| cause.code.name());
    say(format!("health    {}", health.level.name()));
    for faults in health.faults.chunk_by(|a, b| code(a) == code(b)) {
        let shown = if details { faults } else { &faults[..faults.len().min(SHOWN_PER_CODE)] };
        for fault in shown {
            say(format!("health    [{} {}] {}", fault.level.name(), code(fault), in_one_line(&fault.title)));
            if !fault.effect.is_empty() {
                say(format!("            {}", in_one_line(&fault.effect)));
            }
            say(format!("            next: {}", in_one_line(&fault.action)));
            for reason in reasons(fault).into_iter().filter(|_| details) {
                say(format!("            - [{}] {}", reason.code.name(), in_one_line(&reason.message)));
                say(format!("                {}", in_one_line(&reason.action)));
            }
        }
        if faults.len() > shown.len() {
            say(format!("          and {} more of this kind", faults.len() - shown.len()));
        }
    }
    for advice in health.reasons.iter().filter(|reason| reason.advisory) {
        say(format!("advice    [{}] {}", advice.code.name(), in_one_line(&advice.message)));
        say(format!("            next: {}", in_one_line(&advice.action)));
    }
    if health.level != Level::Ok {
        if !details {
            say("details   add --details for the technical reasons");
        }
        let page = match holdfast_gateway_common::manual::directory() {
            Some(book) => format!("file://{}/reference/health.html", book.display()),
            None => "docs/reference/health.md".to_owned(),
        };
        say(format!("manual    {page} explains each code"));
    }
}

impl Connection {
    /// `holdfast status`. Unlike other commands, it also answers without a quorum.
    pub(super) async fn status(&self, check: bool, details: bool) -> Result<(), SystemError> {
        let overview = self.client.overview().await?;
        let search = match overview.metadata_available && !self.json {
            true => crate::search::summary(&self.client).await,
            false => None,
        };
        self.show_status(&overview, search, details);
        match overview.status.health.level {
            level if check && level != Level::Ok => Err(SystemError::Exit(level as u8)),
            _ if !overview.metadata_available => Err(SystemError::Exit(1)),
            Level::Ok | Level::Warning | Level::Critical => Ok(()),
        }
    }

    pub(super) async fn durability(&self, what_if: &[String]) -> Result<(), SystemError> {
        // The server reads a space as the plus sign of a profile.
        let path = with_query("/v1/durability", &[("what_if", Some(what_if.join(",").replace(' ', "")))]);
        match self.json {
            true => say_json(&self.client.get::<Value>(&path).await?),
            false => say(self.client.get::<DurabilityReport>(&path).await?.text()),
        }
        Ok(())
    }

    pub(super) async fn health_command(&self, command: HealthCommand) -> Result<(), SystemError> {
        let maintenance = |host: &str| format!("/v1/maintenance/{}", encoded(host));
        match command {
            HealthCommand::OkToStop { host } => {
                let impact: Impact =
                    self.client.get(&format!("/v1/nodes/{}/ok-to-stop", encoded(&host))).await?;
                if !self.json {
                    say(format!(
                        "{} is {}ok to stop",
                        in_one_line(&host),
                        if impact.ok { "" } else { "NOT " }
                    ));
                }
                self.show_impact(&impact);
                if !impact.ok {
                    return Err(SystemError::Exit(1));
                }
            }
            HealthCommand::WhatIf { lose } => {
                self.show_impact(
                    &self.client.get(&with_query("/v1/what-if", &[("lose", Some(lose.join(",")))])).await?,
                );
            }
            HealthCommand::Maintenance(MaintenanceCommand::Start { host, duration, reason }) => {
                let duration = humantime::format_duration(duration).to_string();
                let order = json!({ "duration": duration, "reason": reason.unwrap_or_default() });
                self.change(Method::PUT, &maintenance(&host), &order).await?;
            }
            HealthCommand::Maintenance(MaintenanceCommand::Stop { host }) => {
                self.change(Method::DELETE, &maintenance(&host), &()).await?;
            }
            HealthCommand::Maintenance(MaintenanceCommand::List) => {
                self.list("/v1/maintenance", &["host", "until", "up", "reason"]).await?;
            }
            HealthCommand::Object(ObjectCommand::Damaged { bucket, mut page }) => {
                let found = loop {
                    let found: DamagedPage =
                        self.client.get(&page_path("/v1/objects/damaged", bucket.clone(), &page)).await?;
                    if !found.objects.is_empty() || found.next.is_none() {
                        break found;
                    }
                    page.after = found.next;
                };
                if found.objects.is_empty() && !self.json {
                    say("no damaged objects found");
                    return Ok(());
                }
                let columns = ["bucket", "key", "version_id", "latest", "state", "size", "unreadable_bytes"];
                self.show_page(&found, &columns, &found.objects, found.next.as_deref());
            }
            HealthCommand::Time(TimeCommand::Confirm) => {
                self.change(Method::POST, "/v1/time/confirm", &()).await?;
            }
            HealthCommand::Usage(args) => self.usage(args).await?,
        }
        Ok(())
    }

    pub(super) fn show_page(
        &self,
        page: &impl Serialize,
        columns: &[&str],
        rows: &[impl Serialize],
        next: Option<&str>,
    ) {
        if self.json {
            return say_json(page);
        }
        self.print(columns, rows_of(rows));
        if let Some(next) = next {
            say(format!("\nThis list is not complete. Continue with --after {next}"));
        }
    }

    fn show_impact(&self, impact: &Impact) {
        if self.json {
            return say_json(impact);
        }
        let hosts = impact.hosts.iter().map(|host| in_one_line(host));
        let lost: Vec<String> = hosts.chain(impact.devices.iter().map(|id| format!("device {id}"))).collect();
        say(format!("without   {}", lost.join(", ")));
        say(format!("quorum    {}", if impact.quorum { "holds" } else { "is lost" }));
        say(format!("reads     {}", if impact.reads { "continue" } else { "fail" }));
        say(format!("writes    {}", if impact.writes { "continue" } else { "fail" }));
        say(format!("groups    {}", impact.groups));
        if impact.missing_room > 0 {
            say(format!("rebuild   does not fit: the other devices lack {}", ByteSize(impact.missing_room)));
        }
        for reason in &impact.reasons {
            say(format!("because   [{}] {}", reason.code.name(), in_one_line(&reason.message)));
        }
    }
}
