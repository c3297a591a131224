//! The routes for partitions of the metadata.

use super::{Answer, Problem};
use crate::{
    Admin,
    partitions::{NewPartition, PartitionOrder, PartitionStatus},
};
use axum::{
    Json,
    extract::{Path, Query, State},
};
use serde::Deserialize;
use utoipa::IntoParams;
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new().routes(routes!(partitions, add_partition)).routes(routes!(order_partition))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct PartitionFilter {
    /// Only the partition of this bucket.
    bucket: Option<String>,
}

/// Partitions of the metadata.
#[utoipa::path(get, path = "/v1/partitions", params(PartitionFilter),
    responses((status = 200, body = Vec<PartitionStatus>), (status = 404, body = Problem)))]
async fn partitions(
    State(admin): State<Admin>,
    Query(filter): Query<PartitionFilter>,
) -> Answer<Vec<PartitionStatus>> {
    Ok(Json(match filter.bucket {
        Some(name) => vec![admin.partition_of(name).await?],
        None => admin.look().await?.partition_list().await?,
    }))
}

/// Adds a partition, which starts in the background. It cannot be removed once it is open.
#[utoipa::path(post, path = "/v1/partitions", request_body = NewPartition,
    responses((status = 200, body = PartitionStatus), (status = 400, body = Problem), (status = 409, body = Problem)))]
async fn add_partition(State(admin): State<Admin>, Json(new): Json<NewPartition>) -> Answer<PartitionStatus> {
    Ok(Json(admin.add_partition(new).await?))
}

/// Closes a partition for new buckets, or opens it.
#[utoipa::path(patch, path = "/v1/partitions/{partition}", params(("partition" = u32, Path)), request_body = PartitionOrder,
    responses((status = 200, body = PartitionStatus), (status = 404, body = Problem), (status = 409, body = Problem)))]
async fn order_partition(
    State(admin): State<Admin>,
    Path(partition): Path<u32>,
    Json(order): Json<PartitionOrder>,
) -> Answer<PartitionStatus> {
    Ok(Json(admin.order_partition(partition, order).await?))
}
