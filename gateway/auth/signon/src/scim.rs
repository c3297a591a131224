//! The SCIM 2.0 service (RFC 7643 and 7644): routes requests, and translates between resources and stored records.

mod discovery;
mod filter;
mod patch;

use filter::{Filter, get};
use holdfast_boxed::boxed;
use holdfast_gateway_common::clock::rfc3339;
use holdfast_gateway_identity::{
    IdentityError, Records, current,
    sign_on::{
        Oidc, access,
        scim::{self as store, MEMBERS_AT_ONCE, ScimGroup, ScimUser, UserFields},
    },
};
use holdfast_meta_raft_machine::records::AuditClass;
use holdfast_meta_raft_server::{Meta, MetaError, audit_log::Action};
use serde_json::{Map, Value, json};
use std::{collections::BTreeSet, net::IpAddr};

const USER_SCHEMA: &str = "urn:ietf:params:scim:schemas:core:2.0:User";
const GROUP_SCHEMA: &str = "urn:ietf:params:scim:schemas:core:2.0:Group";

/// Resources in one response.
const PAGE_MAX: usize = 200;

/// Bytes of one user's attributes. Every gateway keeps them in memory.
const USER_BYTES_MAX: usize = 16 << 10;

/// Bytes of a `userName`, `displayName` or `externalId`.
const NAME_MAX: usize = 512;

/// Attributes of a user that the service sets itself, or never stores.
const NOT_STORED: [&str; 6] = ["id", "meta", "schemas", "groups", "password", "active"];

/// The body of an error response (RFC 7644, section 3.12).
pub fn error_body(status: u16, detail: &str) -> Value {
    let schemas = ["urn:ietf:params:scim:api:messages:2.0:Error"];
    json!({ "schemas": schemas, "status": status.to_string(), "detail": detail })
}

/// An error response.
#[derive(Debug)]
struct Problem {
    status: u16,
    scim_type: Option<&'static str>,
    detail: String,
}

impl Problem {
    fn bad(scim_type: &'static str, detail: impl Into<String>) -> Self {
        Self { status: 400, scim_type: Some(scim_type), detail: detail.into() }
    }

    fn new(status: u16, detail: &str) -> Self {
        Self { status, scim_type: None, detail: detail.to_owned() }
    }

    fn not_found() -> Self {
        Self::new(404, "there is no such resource")
    }
}

impl From<IdentityError> for Problem {
    fn from(error: IdentityError) -> Self {
        let detail = error.to_string();
        match error {
            IdentityError::Exists(_) => Self { status: 409, scim_type: Some("uniqueness"), detail },
            IdentityError::Unknown(_) => Self::not_found(),
            IdentityError::Invalid(_) => Self::bad("invalidValue", detail),
            IdentityError::Busy(_) | IdentityError::Meta(_) => Self::new(503, &detail),
        }
    }
}

impl From<MetaError> for Problem {
    fn from(error: MetaError) -> Self {
        IdentityError::from(error).into()
    }
}

/// The parameters of a request's URL.
struct Query {
    filter: Option<Filter>,
    /// Counts from 1.
    start: usize,
    count: usize,
    /// Whether groups are shown with their members.
    with_members: bool,
}

impl Query {
    fn parse(text: &str) -> Result<Self, Problem> {
        let mut query = Self { filter: None, start: 1, count: PAGE_MAX, with_members: true };
        for (name, value) in form_urlencoded::parse(text.as_bytes()) {
            let number = || match value.parse::<i64>() {
                Ok(number) => Ok(usize::try_from(number).unwrap_or(0)),
                Err(_) => Err(Problem::bad("invalidValue", "startIndex and count must be numbers")),
            };
            let names_members = value.to_ascii_lowercase().contains("members");
            match name.to_ascii_lowercase().as_str() {
                "filter" => query.filter = Some(Filter::parse(&value)?),
                "startindex" => query.start = number()?.max(1),
                "count" => query.count = number()?.min(PAGE_MAX),
                "attributes" => query.with_members = names_members,
                "excludedattributes" => query.with_members = !names_members,
                _ => {}
            }
        }
        Ok(query)
    }

    fn page<T>(&self, all: &[T], show: impl Fn(&T) -> Option<Value>) -> Value {
        let page: Vec<Value> = all.iter().skip(self.start - 1).take(self.count).filter_map(show).collect();
        list(&page, all.len(), self.start)
    }
}

fn list(page: &[Value], total: usize, start: usize) -> Value {
    json!({
        "schemas": ["urn:ietf:params:scim:api:messages:2.0:ListResponse"],
        "totalResults": total, "startIndex": start, "itemsPerPage": page.len(), "Resources": page,
    })
}

fn object(body: &[u8]) -> Result<Map<String, Value>, Problem> {
    // The parser's message can quote a password.
    serde_json::from_slice(body)
        .map_err(|_| Problem::bad("invalidSyntax", "the request body must be a JSON object"))
}

fn optional_text(resource: &Map<String, Value>, name: &str) -> Result<Option<String>, Problem> {
    let Some(value) = get(resource, name).filter(|value| !value.is_null()) else { return Ok(None) };
    match value.as_str().filter(|text| text.len() <= NAME_MAX) {
        Some(text) => Ok((!text.trim().is_empty()).then(|| text.to_owned())),
        None => {
            Err(Problem::bad("invalidValue", format!("{name} must be a text of at most {NAME_MAX} bytes")))
        }
    }
}

fn required_text(resource: &Map<String, Value>, name: &str) -> Result<String, Problem> {
    optional_text(resource, name)?.ok_or_else(|| Problem::bad("invalidValue", format!("{name} is required")))
}

/// Entra ID sends booleans as the texts `True` and `False`.
fn boolean(value: &Value) -> Option<bool> {
    value.as_bool().or_else(|| value.as_str()?.to_ascii_lowercase().parse().ok())
}

/// The fields of a user resource. Without `active`, the user stays as it `was_active`.
fn user_fields(mut attributes: Map<String, Value>, was_active: bool) -> Result<UserFields, Problem> {
    let active = match get(&attributes, "active").filter(|value| !value.is_null()) {
        Some(value) => {
            boolean(value).ok_or_else(|| Problem::bad("invalidValue", "active must be true or false"))?
        }
        None => was_active,
    };
    attributes.retain(|name, _| {
        !NOT_STORED.iter().any(|skipped| patch::last_name(name).eq_ignore_ascii_case(skipped))
    });
    if serde_json::to_vec(&attributes).map_or(0, |bytes| bytes.len()) > USER_BYTES_MAX {
        return Err(Problem::bad(
            "invalidValue",
            "a user's attributes must not exceed 16 KiB: map fewer attributes",
        ));
    }
    let part = |part: &str| get(get(&attributes, "name")?.as_object()?, part)?.as_str();
    let joined = ["givenName", "familyName"].into_iter().filter_map(part).collect::<Vec<_>>().join(" ");
    let formatted = part("formatted").map(str::to_owned).or((!joined.is_empty()).then_some(joined));
    Ok(UserFields {
        user_name: required_text(&attributes, "userName")?,
        external_id: optional_text(&attributes, "externalId")?,
        display_name: optional_text(&attributes, "displayName")?.or(formatted),
        active,
        attributes,
    })
}

/// The stored state, as resources.
struct View<'a> {
    records: &'a Records,
    base_url: &'a str,
}

impl View<'_> {
    fn meta(&self, kind: &str, id: &str, created_ms: u64, modified_ms: u64) -> Value {
        let location = format!("{}/{kind}s/{id}", self.base_url);
        json!({ "resourceType": kind, "created": rfc3339(created_ms), "lastModified": rfc3339(modified_ms), "location": location })
    }

    fn user(&self, user: &ScimUser) -> Value {
        let extensions =
            user.fields.attributes.keys().map(String::as_str).filter(|name| name.starts_with("urn:"));
        let schemas: Vec<&str> = std::iter::once(USER_SCHEMA).chain(extensions).collect();
        let mut resource = Value::Object(user.fields.attributes.clone());
        resource["schemas"] = json!(schemas);
        resource["id"] = json!(user.id);
        resource["active"] = json!(user.fields.active);
        resource["meta"] = self.meta("User", &user.id, user.created_ms, user.modified_ms);
        resource
    }

    fn group(&self, group: &ScimGroup, with_members: bool) -> Value {
        let meta = self.meta("Group", &group.id, group.created_ms, group.modified_ms);
        let mut resource = json!({ "schemas": [GROUP_SCHEMA], "id": group.id, "displayName": group.display_name, "meta": meta });
        if let Some(external_id) = &group.external_id {
            resource["externalId"] = json!(external_id);
        }
        if with_members {
            let members = store::members(self.records, &group.id);
            resource["members"] = members.iter().map(|id| json!({ "value": id })).collect();
        }
        resource
    }

    fn users(&self, query: &Query) -> Result<Value, IdentityError> {
        let show = |id: &str| self.records.load(id).ok().flatten().map(|user| self.user(&user));
        let Some(filter) = &query.filter else {
            return Ok(query.page(&store::user_ids(self.records), |id| show(id)));
        };
        let ids_of = |users: Vec<ScimUser>| users.into_iter().map(|user| user.id).collect();
        let mut ids: Vec<String> = match (filter.required("userName"), filter.required("externalId")) {
            (Some(name), _) => ids_of(Vec::from_iter(store::user_by_name(self.records, name)?)),
            (None, Some(id)) => ids_of(store::users_by_external_id(self.records, id)?),
            (None, None) => store::user_ids(self.records),
        };
        ids.retain(|id| show(id).is_some_and(|user| filter.matches(&user)));
        Ok(query.page(&ids, |id| show(id)))
    }

    fn groups(&self, query: &Query) -> Value {
        let mut groups = store::groups(self.records);
        if let Some(filter) = &query.filter {
            groups.retain(|group| filter.matches(&self.group(group, filter.mentions("members"))));
        }
        query.page(&groups, |group| Some(self.group(group, query.with_members)))
    }
}

/// Serves the requests of an authenticated provider. Every change is audited.
pub struct Service<'a> {
    pub meta: &'a Meta,
    pub actor: String,
    pub source: IpAddr,
}

impl Service<'_> {
    /// The HTTP status and the body for `target`, a path below the service's root with its query. A null body is left out.
    #[boxed]
    pub async fn answer(&self, method: &str, target: &str, body: &[u8]) -> (u16, Value) {
        self.route(method, target, body).await.unwrap_or_else(|Problem { status, scim_type, detail }| {
            let mut body = error_body(status, &detail);
            if let Some(scim_type) = scim_type {
                body["scimType"] = json!(scim_type);
            }
            (status, body)
        })
    }

    /// A suspension starts from this time, so a clock that is behind must not shorten it.
    async fn now_ms(&self) -> Result<u64, IdentityError> {
        Ok(self.meta.time().await?.latest_ms)
    }

    async fn route(&self, method: &str, target: &str, body: &[u8]) -> Result<(u16, Value), Problem> {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let (query, path) = (Query::parse(query)?, path.trim_matches('/'));
        let (kind, id) = path.split_once('/').unwrap_or((path, ""));
        let identities = current(self.meta).await?;
        let base_url = identities.sign_on.oidc.as_ref().map(Oidc::scim_url).unwrap_or_default();
        let (records, now_ms) = (&identities.records, self.now_ms().await?);
        let view = View { records, base_url: &base_url };
        let group = || records.require::<ScimGroup>(id);
        match (method, kind, id.is_empty()) {
            ("GET", "Users", true) => Ok((200, view.users(&query)?)),
            ("GET", "Users", false) => Ok((200, view.user(&records.require(id)?))),
            ("POST", "Users", true) => {
                let fields = user_fields(object(body)?, true)?;
                let action = self.action("scim.user.create").with("user_name", &fields.user_name);
                let user = self.audited(action, store::create_user(self.meta, &fields, now_ms)).await?;
                Ok((201, view.user(&user)))
            }
            ("PUT" | "PATCH", "Users", false) => {
                let (request, is_patch) = (object(body)?, method == "PATCH");
                let edit = |old: &UserFields| {
                    let attributes = if is_patch {
                        patch::apply(old.attributes.clone(), &request)?
                    } else {
                        request.clone()
                    };
                    user_fields(attributes, old.active)
                };
                let update = store::update_user(self.meta, id, now_ms, edit);
                let describe = |problem: &Problem| problem.detail.clone();
                let user = self.meta.audited(self.action("scim.user.update"), update, describe).await??;
                Ok((200, view.user(&user)))
            }
            ("DELETE", "Users", false) => {
                self.audited(self.action("scim.user.delete"), store::delete_user(self.meta, id, now_ms))
                    .await?;
                Ok((204, Value::Null))
            }
            ("GET", "Groups", true) => Ok((200, view.groups(&query))),
            ("GET", "Groups", false) => Ok((200, view.group(&group()?, query.with_members))),
            ("POST", "Groups", true) => Ok((201, self.write_group(&view, None, &object(body)?).await?)),
            ("PUT", "Groups", false) => {
                Ok((200, self.write_group(&view, Some(group()?), &object(body)?).await?))
            }
            ("PATCH", "Groups", false) => {
                let old = group()?;
                let resource = view.group(&old, true).as_object().cloned().unwrap_or_default();
                let mut resource = patch::apply(resource, &object(body)?)?;
                resource.entry("members").or_insert_with(|| json!([]));
                self.write_group(&view, Some(old), &resource).await?;
                Ok((204, Value::Null))
            }
            ("DELETE", "Groups", false) => {
                let old = group()?;
                self.replace_members(records, &old, &BTreeSet::new()).await?;
                let action = self.action("scim.group.delete").with("group", &old.display_name);
                self.audited(action, store::delete_group(self.meta, id)).await?;
                access::settle(self.meta, now_ms).await?;
                Ok((204, Value::Null))
            }
            (_, "Users" | "Groups", _) => Err(Problem::new(405, "this resource does not take this method")),
            ("GET", _, _) => Ok((200, discovery::document(kind, id).ok_or_else(Problem::not_found)?)),
            _ => Err(Problem::not_found()),
        }
    }

    fn action(&self, name: &str) -> Action {
        Action::new(AuditClass::Admin, &self.actor, self.source, name)
    }

    async fn audited<T>(
        &self,
        action: Action,
        work: impl Future<Output = Result<T, IdentityError>>,
    ) -> Result<T, Problem> {
        Ok(self.meta.audited(action, work, ToString::to_string).await??)
    }

    /// Creates or replaces a group. A resource without `members` leaves them as they are.
    async fn write_group(
        &self,
        view: &View<'_>,
        old: Option<ScimGroup>,
        resource: &Map<String, Value>,
    ) -> Result<Value, Problem> {
        let members = match get(resource, "members").filter(|members| !members.is_null()) {
            Some(members) => Some(member_ids(members).ok_or_else(|| {
                Problem::bad("invalidValue", "members must be a list of objects with a value")
            })?),
            None => None,
        };
        let now_ms = self.now_ms().await?;
        let group = ScimGroup {
            id: old.as_ref().map_or_else(store::new_id, |old| old.id.clone()),
            display_name: required_text(resource, "displayName")?,
            external_id: optional_text(resource, "externalId")?,
            created_ms: old.as_ref().map_or(now_ms, |old| old.created_ms),
            modified_ms: now_ms,
        };
        if old
            .as_ref()
            .is_none_or(|old| old.display_name != group.display_name || old.external_id != group.external_id)
        {
            let name = if old.is_some() { "scim.group.update" } else { "scim.group.create" };
            let action = self.action(name).with("group", &group.display_name);
            self.audited(action, store::put_group(self.meta, &group, old.is_none())).await?;
        }
        if let Some(members) = &members {
            self.replace_members(view.records, &group, members).await?;
        }
        access::settle(self.meta, now_ms).await?;
        let identities = current(self.meta).await?;
        Ok(View { records: &identities.records, base_url: view.base_url }.group(&group, true))
    }

    /// Takes several commits. If one fails, the provider's retry does the rest.
    async fn replace_members(
        &self,
        records: &Records,
        group: &ScimGroup,
        new: &BTreeSet<String>,
    ) -> Result<(), Problem> {
        let old: BTreeSet<String> = store::members(records, &group.id).into_iter().collect();
        let removed: Vec<String> = old.difference(new).cloned().collect();
        let added: Vec<String> = new.difference(&old).cloned().collect();
        // A removal can end a user's credentials, so each has its own audit entry.
        for (ids, at_once, are_members, name) in [
            (removed, 1, false, "scim.group.remove_member"),
            (added, MEMBERS_AT_ONCE, true, "scim.group.add_members"),
        ] {
            for batch in ids.chunks(at_once) {
                let action = self.action(name).with("group", &group.display_name);
                self.audited(
                    action,
                    store::set_members(self.meta, &group.id, batch, are_members, self.now_ms().await?),
                )
                .await?;
            }
        }
        Ok(())
    }
}

fn member_ids(members: &Value) -> Option<BTreeSet<String>> {
    members
        .as_array()?
        .iter()
        .map(|member| get(member.as_object()?, "value")?.as_str().map(str::to_owned))
        .collect()
}
