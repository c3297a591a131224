//! Imports MinIO's users, groups, policies and access keys, for `holdfast migrate --users`.

use crate::{Admin, AdminError, Code, audit::Origin};
use base64::{Engine, engine::general_purpose::STANDARD};
use holdfast_gateway_identity::IdentityError;
use holdfast_gateway_migrate::{
    Mode, Renames, Report,
    iam::{self, Export, Keys},
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, sync::mpsc};
use utoipa::ToSchema;

#[derive(Clone, Copy, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum ImportMode {
    Copy,
    /// Counts what would change.
    DryRun,
    /// Reports each difference as a problem.
    Verify,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ImportRequest {
    /// The ZIP file of `mc admin cluster iam export`, in Base64.
    pub export: String,
    /// MinIO's root access key, unless the export lists it as a user.
    pub source_access_key: String,
    /// A Holdfast access key. Its account receives the users.
    pub target_access_key: String,
    pub mode: ImportMode,
    /// Removes what an earlier import created and the export no longer has.
    #[serde(default)]
    pub mirror: bool,
    /// The new names of buckets, by their old names. Resources in policies follow them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub renames: BTreeMap<String, String>,
}

impl ImportRequest {
    pub fn new(export: &[u8], keys: &Keys<'_>, mode: Mode, mirror: bool) -> Self {
        let mode = match mode {
            Mode::Copy => ImportMode::Copy,
            Mode::DryRun => ImportMode::DryRun,
            Mode::Verify => ImportMode::Verify,
        };
        let (source_access_key, target_access_key) = (keys.source.to_owned(), keys.target.to_owned());
        Self {
            export: STANDARD.encode(export),
            source_access_key,
            target_access_key,
            mode,
            mirror,
            renames: BTreeMap::new(),
        }
    }
}

/// A user, group, policy or access key that was not carried over.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct ImportProblem {
    pub item: String,
    pub problem: String,
}

#[derive(Default, Serialize, Deserialize, ToSchema)]
pub struct Imported {
    /// Records that were written or removed.
    pub identities: u64,
    pub problems: Vec<ImportProblem>,
}

impl Admin {
    /// Imports an export. A run that writes makes one entry in the audit log.
    pub async fn import_users(
        &self,
        origin: &Origin,
        request: ImportRequest,
    ) -> Result<Imported, AdminError> {
        let mut export = match read_export(request.export).await {
            Err(error) if matches!(request.mode, ImportMode::Copy) => {
                return Err(origin.record_refusal(&self.metadata(), "user.migrate", error).await);
            }
            read => read?,
        };
        export.renames = Renames(request.renames);
        let (sender, problems) = mpsc::channel();
        let report = Report::new(move |found| {
            let _receiver_outlives_the_import =
                sender.send(ImportProblem { item: found.item.to_owned(), problem: found.problem.clone() });
        });
        let mode = match request.mode {
            ImportMode::Copy => Mode::Copy,
            ImportMode::DryRun => Mode::DryRun,
            ImportMode::Verify => Mode::Verify,
        };
        let (meta, keys) = (
            self.metadata(),
            Keys { source: &request.source_access_key, target: &request.target_access_key },
        );
        let admin = self.clone();
        let authorize: Box<iam::Authorize> = Box::new(move || {
            let admin = admin.clone();
            Box::pin(async move {
                let stopped =
                    |error: AdminError| IdentityError::Invalid(format!("the import was stopped: {error}"));
                admin.check_caller().await.map_err(stopped)
            })
        });
        let import = iam::import(&meta, &export, &keys, mode, request.mirror, &report, &*authorize);
        match mode {
            Mode::Copy => {
                meta.audited(origin.action("user.migrate"), import, |error| error.to_string()).await??
            }
            Mode::DryRun | Mode::Verify => import.await?,
        }
        Ok(Imported { identities: report.totals().identities, problems: problems.try_iter().collect() })
    }
}

async fn read_export(base64: String) -> Result<Export, AdminError> {
    let zip = STANDARD.decode(base64).map_err(|_| AdminError::invalid("`export` must be in Base64"))?;
    tokio::task::spawn_blocking(move || Export::read(&zip))
        .await
        .map_err(|error| AdminError::new(Code::Internal, error.to_string()))?
        .map_err(AdminError::invalid)
}
