//! The durability estimate, for `holdfast durability`, `status` and the admin API.

use super::{
    Cluster,
    http::{Answer, Api, Problem},
};
use crate::system::{SystemError, refuse};
use axum::{
    Json,
    extract::{Query, State},
};
use holdfast_meta_raft_machine::ask::{DegradedPacks, PackOf};
use holdfast_server_health::{
    Facts,
    figures::{DurabilityReport, Figures},
};
use serde::Deserialize;
use utoipa::IntoParams;
use utoipa_axum::{router::OpenApiRouter, routes};

/// How many of the most endangered packs are read.
const PACKS_READ: u32 = 32;

impl Cluster {
    async fn figures(&self, facts: &Facts) -> Result<Option<Figures>, SystemError> {
        let mut packs = Vec::new();
        if facts.packs.degraded > 0 {
            let worst = self.meta.ask(DegradedPacks { after: None, limit: PACKS_READ }).await?;
            let reads: Vec<_> = worst.iter().map(|(_, id)| self.meta.ask(PackOf { id: *id })).collect();
            let found = futures::future::try_join_all(reads).await?;
            packs.extend(worst.iter().zip(found).filter_map(|((_, id), pack)| Some((*id, pack?))));
        }
        Ok(Figures::of(facts, &packs))
    }

    /// The `durable` line of `status`, if there is a pool.
    pub(super) async fn durability_line(&self, facts: &Facts) -> Result<Option<String>, SystemError> {
        Ok(self.figures(facts).await?.map(|figures| figures.report().line()))
    }

    /// The estimate, with some inputs overridden as NAME=VALUE.
    pub async fn durability(&self, what_if: &[String]) -> Result<DurabilityReport, SystemError> {
        let Some(mut figures) = self.figures(&self.facts().await?).await? else {
            return refuse("there is no pool yet");
        };
        for text in what_if {
            figures.suppose(text).map_err(SystemError::Cluster)?;
        }
        Ok(figures.report())
    }
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct WhatIf {
    /// Inputs to override: NAME=VALUE, separated by commas.
    what_if: Option<String>,
}

pub fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::new().routes(routes!(durability))
}

/// The estimated annual durability, with its inputs.
#[utoipa::path(get, path = "/v1/durability", params(WhatIf),
    responses((status = 200, body = DurabilityReport), (status = 409, body = Problem)))]
async fn durability(State(api): State<Api>, Query(query): Query<WhatIf>) -> Answer<DurabilityReport> {
    // A query string turns the plus of `profile=8+4` into a space.
    let what_if = query.what_if.unwrap_or_default().replace(' ', "+");
    let what_if: Vec<String> = what_if.split_terminator(',').map(str::to_owned).collect();
    Ok(Json(api.look().await?.durability(&what_if).await?))
}
