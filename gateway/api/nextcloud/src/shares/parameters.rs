//! Translates the parameters of a new or changed share, and refuses those that Holdfast cannot honour.

use crate::{
    error::{Result, fail},
    request::Incoming,
};
use holdfast_gateway_files::{LinkChange, LinkDetails, LinkKind, Role};
use hyper::StatusCode;
use serde_json::Value;
use time::{OffsetDateTime, format_description::well_known::Rfc3339};

/// The bits of `permissions`.
pub(super) const READ: u8 = 1;
const UPDATE: u8 = 2;
pub(super) const CREATE: u8 = 4;
const DELETE: u8 = 8;
const RESHARE: u8 = 16;

/// Stands for a link's password in answers. The iOS app sends it back to keep the password.
pub(super) const PASSWORD_PLACEHOLDER: &str = "********";

const DAY_MS: u64 = 86_400_000;

/// A field is `None` if its parameter was not sent.
pub(super) struct Parameters {
    /// Empty for no password.
    pub password: Option<String>,
    pub label: Option<String>,
    /// `Some(None)` for no expiry.
    pub expiry_ms: Option<Option<u64>>,
    permissions: Option<u8>,
    /// The older way to set a link's permissions. `permissions` overrides it.
    public_upload: Option<bool>,
    hides_download: bool,
}

fn refuse<T>(message: &str) -> Result<T> {
    fail(StatusCode::BAD_REQUEST, message)
}

fn flag(request: &Incoming, name: &str) -> Option<bool> {
    let text = request.parameter(name).filter(|text| !text.is_empty())?;
    Some(!text.eq_ignore_ascii_case("false") && text != "0")
}

pub(super) fn is_set(request: &Incoming, name: &str) -> bool {
    flag(request, name) == Some(true)
}

/// A guest can never share, so no role has [`RESHARE`].
pub(super) fn role_bits(role: Role, is_folder: bool) -> u8 {
    match role {
        Role::Viewer => READ,
        Role::Editor | Role::Owner if is_folder => READ | UPDATE | CREATE | DELETE,
        Role::Editor | Role::Owner => READ | UPDATE,
    }
}

/// The role that has exactly these bits, apart from those that no role has.
fn role_of(bits: u8, is_folder: bool) -> Option<Role> {
    let bits = bits & role_bits(Role::Editor, is_folder);
    [Role::Viewer, Role::Editor].into_iter().find(|role| role_bits(*role, is_folder) == bits)
}

/// The start of the day in UTC. Some clients add a time, which the protocol ignores.
fn parse_date(text: &str) -> Option<u64> {
    let date = text.split(['T', ' ']).next()?;
    let start = OffsetDateTime::parse(&format!("{date}T00:00:00Z"), &Rfc3339).ok()?;
    u64::try_from(start.unix_timestamp()).ok().map(|seconds| seconds * 1000)
}

/// Whether the JSON of `attributes` turns downloads off. Older apps write `enabled` for `value`.
fn forbids_download(attributes: &str) -> Result<bool> {
    let Ok(attributes) = serde_json::from_str::<Option<Vec<Value>>>(attributes) else {
        return refuse("attributes must be a JSON array");
    };
    let is_off = |value: &Value| *value == false || *value == "false" || *value == 0;
    let forbids = |it: &Value| it["key"] == "download" && (is_off(&it["value"]) || is_off(&it["enabled"]));
    Ok(attributes.iter().flatten().any(forbids))
}

impl Parameters {
    pub fn of(request: &Incoming) -> Result<Self> {
        let body = request.body.trim_ascii_start();
        if body.starts_with(b"{") && serde_json::from_slice::<Value>(body).is_err() {
            return refuse("the request's JSON is malformed");
        }
        let filled = |name: &str| request.parameter(name).filter(|text| !text.trim().is_empty());
        if filled("note").is_some() {
            return refuse("Holdfast cannot deliver a note with a share: leave the note empty");
        }
        if is_set(request, "sendPasswordByTalk") {
            return refuse("Holdfast has no video verification: turn it off");
        }
        let permissions = match filled("permissions").map(|text| text.parse::<u8>()) {
            None => None,
            Some(Ok(bits)) if bits < 2 * RESHARE => Some(bits),
            Some(_) => return refuse("permissions must be a number from 1 to 31"),
        };
        let expiry_ms = match request.parameter("expireDate").as_deref() {
            None => None,
            Some("") => Some(None),
            Some(text) => match parse_date(text) {
                None => return refuse("the expiry date must have the form YYYY-MM-DD"),
                date => Some(date),
            },
        };
        let is_forbidden = filled("attributes").map_or(Ok(false), |text| forbids_download(&text))?;
        Ok(Self {
            password: request.parameter("password"),
            label: request.parameter("label"),
            expiry_ms,
            permissions,
            public_upload: flag(request, "publicUpload"),
            hides_download: is_forbidden || is_set(request, "hideDownload"),
        })
    }

    fn require_download(&self) -> Result<()> {
        if self.hides_download {
            return refuse("Holdfast cannot show files without allowing their download: allow downloads");
        }
        Ok(())
    }

    /// The role for a share with a user or a group.
    pub fn role(&self, is_folder: bool) -> Result<Option<Role>> {
        self.require_download()?;
        if self.expiry_ms.flatten().is_some() {
            return refuse("only a link can expire: remove the expiry date, or create a link");
        }
        if self.password.as_ref().is_some_and(|password| !password.is_empty()) {
            return refuse("only a link can have a password: remove the password, or create a link");
        }
        match self.permissions.map(|bits| role_of(bits, is_folder)) {
            Some(None) => refuse("a share allows either viewing, or all of editing: choose one of the two"),
            role => Ok(role.flatten()),
        }
    }

    /// The kind for a link. It is `default` if the request does not say.
    pub fn link_kind(&self, is_folder: bool, default: LinkKind) -> Result<LinkKind> {
        let kind = match (self.permissions, self.public_upload) {
            (None, None) => default,
            (None, Some(false)) => LinkKind::Download,
            (Some(bits), _) if role_of(bits, is_folder) == Some(Role::Viewer) => LinkKind::Download,
            (Some(bits), _) if is_folder && bits & !RESHARE == CREATE => LinkKind::Upload,
            _ => {
                return refuse(
                    "a link allows either viewing, or uploading into a folder (file request): \
                     to allow editing, share with a user",
                );
            }
        };
        if kind == LinkKind::Download {
            self.require_download()?;
        }
        Ok(kind)
    }

    /// What differs from the link. The iOS app sends every field with each change.
    pub fn link_change(self, link: &LinkDetails) -> LinkChange {
        let password = self.password.filter(|password| password != PASSWORD_PLACEHOLDER).map(Some);
        let password = password.map(super::non_empty).filter(|new| new.is_some() || link.info.has_password);
        let label = self.label.map(Some).map(super::non_empty).filter(|new| *new != link.settings.label);
        let day = |ms: Option<u64>| ms.map(|ms| ms / DAY_MS);
        let until_ms = self.expiry_ms.filter(|new| day(*new) != day(link.info.until_ms));
        LinkChange { label, password, until_ms, ..LinkChange::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_role_never_has_a_bit_that_was_not_asked_for() {
        for (bits, is_folder) in (0..32).flat_map(|bits| [(bits, false), (bits, true)]) {
            let given = role_of(bits, is_folder).map_or(0, |role| role_bits(role, is_folder));
            assert_eq!(given & !bits, 0, "{bits}");
        }
        let (viewer, editor) = (Some(Role::Viewer), Some(Role::Editor));
        assert_eq!([17, 31, 19, 4].map(|bits| role_of(bits, true)), [viewer, editor, None, None]);
        assert_eq!([17, 31, 19, 4].map(|bits| role_of(bits, false)), [viewer, editor, editor, None]);
    }

    #[test]
    fn an_expiry_date_is_the_start_of_its_day() {
        for text in ["1970-01-03", "1970-01-03 12:00:00", "1970-01-03T12:00:00+02:00"] {
            assert_eq!(parse_date(text), Some(2 * DAY_MS), "{text}");
        }
        for text in ["tomorrow", "2030-02-30", "1969-12-31", " "] {
            assert_eq!(parse_date(text), None, "{text}");
        }
    }
}
