//! User management for administrators.

use super::{
    error::ApiResult,
    extract::{Json, Path, User},
};
use crate::app::App;
use holdfast_gateway_files as files;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new().routes(routes!(list_people, create_person)).routes(routes!(change_person))
}

#[derive(Serialize, ToSchema)]
struct Person {
    name: String,
    display_name: String,
    administrator: bool,
    disabled: bool,
}

impl From<files::Person> for Person {
    fn from(files::Person { name, display_name, administrator, disabled }: files::Person) -> Self {
        Self { name, display_name, administrator, disabled }
    }
}

#[derive(Deserialize, ToSchema)]
struct NewPerson {
    name: String,
    display_name: Option<String>,
    password: String,
    administrator: Option<bool>,
}

/// A missing field keeps its value.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct PersonChange {
    disabled: Option<bool>,
    administrator: Option<bool>,
    password: Option<String>,
}

/// List users (administrators only)
#[utoipa::path(get, path = "/people", responses((status = 200, body = [Person])))]
async fn list_people(user: User) -> ApiResult<Json<Vec<Person>>> {
    Ok(Json(user.files.list_people(&user.caller).await?.into_iter().map(Person::from).collect()))
}

/// Create a user with a first space (administrators only)
#[utoipa::path(post, path = "/people", request_body = NewPerson, responses((status = 200, body = Person)))]
async fn create_person(user: User, Json(new): Json<NewPerson>) -> ApiResult<Json<Person>> {
    let NewPerson { name, display_name, password, administrator } = new;
    let new = files::NewPerson { name: name.trim().to_owned(), display_name, password };
    Ok(Json(user.files.create_person(&user.caller, new, administrator.unwrap_or(false)).await?.into()))
}

/// Change a user (administrators only)
#[utoipa::path(patch, path = "/people/{name}", params(("name" = String, Path)), request_body = PersonChange,
    responses((status = 200, body = Person)))]
async fn change_person(
    user: User,
    Path(name): Path<String>,
    Json(change): Json<PersonChange>,
) -> ApiResult<Json<Person>> {
    let PersonChange { disabled, administrator, password } = change;
    let change = files::PersonChange { disabled, administrator, password };
    Ok(Json(user.files.change_person(&user.caller, &name, change).await?.into()))
}
