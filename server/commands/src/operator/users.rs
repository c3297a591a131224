//! `holdfast user`, `key`, `policy`, `kms`, `search`, `remote` and `webhook`.

use super::show::{say, show_rows, show_with_units};
use crate::{
    args::{self, KeyCommand, PolicyCommand, RemoteCommand, UserCommand, UsersCommand, WebhookCommand},
    kms, search,
};
use holdfast_gateway_identity::administrators::AdminRole;
use holdfast_server_admin::{
    client::{AdminClient, Fallback, Target, TargetOptions, encoded},
    events::{EventFormat, WebhookOrder},
    remotes::RemoteOrder,
    users::{KeyChange, KeyOrder, RootKeyRotation, UserChange, UserOrder},
};
use holdfast_server_node::system::{SystemError, io_at, refuse};
use hyper::Method;
use serde_json::{Value, json};
use std::path::Path;

/// What a command's answer looks like to people.
const USER_COLUMNS: [&str; 11] = [
    "name",
    "account",
    "display_name",
    "email",
    "disabled",
    "policies",
    "attached",
    "used",
    "quota",
    "role",
    "last_sign_in_ms",
];

const KEY_COLUMNS: [&str; 9] =
    ["user", "access_key", "created_ms", "root", "expires", "iam_user", "disabled", "issuer", "last_used_ms"];

const IAM_USER_COLUMNS: [&str; 5] = ["id", "disabled", "groups", "attached", "access_keys"];

/// Carries out a command about users.
///
/// # Errors
/// Where the system cannot be reached or refuses.
pub async fn run(options: TargetOptions, json: bool, command: UsersCommand) -> Result<(), SystemError> {
    let is_named = options.data.is_some();
    let target = Target::find(options, Fallback::Socket)?;
    if let Target::Socket(data) = &target
        && !is_named
    {
        eprintln!("using the server in {}", data.display());
    }
    let client = &AdminClient::new(target)?;
    match command {
        UsersCommand::User(command) => user(client, json, command).await,
        UsersCommand::Key(command) => key(client, json, command).await,
        UsersCommand::Policy(command) => policy(client, json, command).await,
        UsersCommand::Kms(command) => {
            show(json, &kms::COLUMNS, kms::run(client, command).await?);
            Ok(())
        }
        UsersCommand::Mail(command) => {
            let print = |columns: &[&str], answer: Value| show_readable(json, columns, answer);
            Ok(crate::mail::run(client, json, command, print).await?)
        }
        UsersCommand::Search(command) => {
            for output in search::run(client, json, command).await? {
                match output {
                    search::Output::Line(line) => say(line),
                    search::Output::Table(columns, rows) => show_rows(columns, &rows),
                }
            }
            Ok(())
        }
        UsersCommand::Audit(command) => super::audit::run(client, json, command).await,
        UsersCommand::Remote(command) => remote(client, json, command).await,
        UsersCommand::Webhook(command) => webhook(client, json, command).await,
    }
}

pub(super) fn show(json: bool, columns: &[&str], answer: Value) {
    match (json, answer) {
        (true, answer) => say(answer),
        (false, Value::Array(rows)) => show_rows(columns, &rows),
        (false, Value::Null) => say("done"),
        (false, one) => show_rows(columns, &[one]),
    }
}

/// Like [`show`], but a table has readable times.
pub(super) fn show_readable(json: bool, columns: &[&str], answer: Value) {
    match (json, answer) {
        (false, Value::Array(rows)) => show_with_units(columns, rows),
        (false, one @ Value::Object(_)) => show_with_units(columns, vec![one]),
        (json, answer) => show(json, columns, answer),
    }
}

/// Prints a further table, unless it is empty.
pub(super) fn show_section(title: &str, columns: &[&str], rows: &Value) {
    if let Some(rows) = rows.as_array().filter(|rows| !rows.is_empty()) {
        say(format!("\n{title}:"));
        show_with_units(columns, rows.clone());
    }
}

fn print_warnings(answer: &Value) {
    for warning in answer["warnings"].as_array().into_iter().flatten().filter_map(Value::as_str) {
        eprintln!("warning: {warning}");
    }
}

/// The users who are suspended, removed or lapsed, with the reasons.
fn blocked_users(users: &[Value]) -> Value {
    let row = |user: &Value| {
        let status = user.get("provider_status").filter(|status| status.is_object())?;
        Some(json!({"name": user["name"], "state": status["state"], "reason": status["reason"]}))
    };
    users.iter().filter_map(row).collect()
}

/// Lists `users` or `policies`, followed by those of IAM. JSON has only one of the two lists.
async fn list_with_iam(
    client: &AdminClient,
    kind: &str,
    [columns, iam_columns]: [&[&str]; 2],
    json: bool,
    only_iam: bool,
) -> Result<(), SystemError> {
    let iam_path = format!("/v1/iam/{kind}");
    if only_iam {
        show(json, iam_columns, client.send(Method::GET, &iam_path, &()).await?);
        return Ok(());
    }
    let rows: Value = client.send(Method::GET, &format!("/v1/{kind}"), &()).await?;
    let blocked = blocked_users(rows.as_array().map(Vec::as_slice).unwrap_or_default());
    show_readable(json, columns, rows);
    if !json {
        show_section("Users without access", &["name", "state", "reason"], &blocked);
        // A server of an older release does not have this route.
        match client.send::<Value>(Method::GET, &iam_path, &()).await {
            Ok(rows) => show_section(&format!("IAM {kind}"), iam_columns, &rows),
            Err(error) => eprintln!("warning: cannot list IAM {kind}: {error}"),
        }
    }
    Ok(())
}

pub(super) fn show_access(access: &Value) {
    let pending = ["kind", "user", "issuer", "expires_ms"];
    show(
        false,
        &["name", "disabled", "role", "groups", "has_password", "totp", "issuer"],
        access["user"].clone(),
    );
    if let Some(reason) = access["user"]["provider_status"]["reason"].as_str() {
        say(format!("\nThis user has no access: {reason}."));
    }
    show_section(
        "Devices, sessions and app passwords",
        &["id", "kind", "name", "created_ms"],
        &access["credentials"],
    );
    show_section("Roles in team spaces", &["bucket", "role"], &access["team_roles"]);
    show_section("Access keys", &KEY_COLUMNS, &access["keys"]);
    show_section("IAM users", &IAM_USER_COLUMNS, &access["iam_users"]);
    show_section("IAM roles", &["id", "attached"], &access["iam_roles"]);
    show_section("Unused links and codes", &pending, &access["pending"]);
    show_section("Links and codes issued to others", &pending, &access["issued"]);
    show_section("Access keys issued to others", &KEY_COLUMNS, &access["issued_keys"]);
    if access["download_links_expire_ms"].is_u64() {
        say("\nDownload links that this user created in the console are still valid.");
    }
}

/// Prints the first of the shares and links that a user received and gave.
async fn show_grants(client: &AdminClient, name: &str) {
    const ROWS: usize = 100;
    let share: &[&str] = &["bucket", "path", "guest", "role", "issuer", "suspended"];
    for (title, noun, filter, columns) in [
        ("Shares received", "share", "guest", share),
        ("Shares given", "share", "issuer", share),
        ("Public links", "link", "creator", &["bucket", "path", "kind", "active", "id"]),
    ] {
        let path = format!("/v1/{noun}s?{filter}={}&limit={ROWS}", encoded(name));
        let mut rows: Vec<Value> = match client.get(&path).await {
            Ok(rows) => rows,
            Err(error) => {
                eprintln!("warning: cannot list {}: {error}", title.to_lowercase());
                continue;
            }
        };
        let is_full = rows.len() >= ROWS;
        // A server of an older release does not filter links.
        rows.retain(|row| filter != "creator" || row["creator"] == name);
        show_section(title, columns, &Value::Array(rows));
        if is_full {
            say(format!("\"holdfast {noun} list --{filter} {name}\" lists all of them."));
        }
    }
}

/// Prints what gives a user access. A server of an older release can list only a part of it.
async fn print_access(client: &AdminClient, name: &str) -> Result<(), SystemError> {
    let path = format!("/v1/users/{}", encoded(name));
    let access: Value = match client.get(&format!("{path}/access")).await {
        Ok(access) => access,
        Err(error) => {
            let user: Value = client.get(&path).await?;
            let keys: Value = client.get(&format!("/v1/keys?user={}", encoded(name))).await?;
            eprintln!("warning: cannot list credentials other than access keys: {error}");
            json!({ "user": user, "keys": keys })
        }
    };
    show_access(&access);
    show_grants(client, name).await;
    Ok(())
}

/// Gives a user's buckets to a new owner, and prints their names.
async fn hand_over(client: &AdminClient, json: bool, name: &str, to: &str) -> Result<(), SystemError> {
    let path = format!("/v1/users/{}/hand-over", encoded(name));
    let buckets: Vec<String> = client.send(Method::POST, &path, &json!({ "to": to })).await?;
    if json {
        say(json!(buckets));
    } else if buckets.is_empty() {
        say(format!("{name} owns no buckets: nothing was changed"));
    } else {
        let rows: Vec<Value> =
            buckets.iter().map(|bucket| json!({ "bucket": bucket, "owner": to })).collect();
        show_rows(&["bucket", "owner"], &rows);
    }
    Ok(())
}

/// A password from the first line of standard input.
fn password() -> Result<String, SystemError> {
    let mut line = String::new();
    std::io::stdin().read_line(&mut line).map_err(io_at("standard input"))?;
    Ok(line.trim_end_matches(['\r', '\n']).to_owned())
}

async fn user(client: &AdminClient, json: bool, command: UserCommand) -> Result<(), SystemError> {
    let change = async |name: &str, change: UserChange| {
        client.send(Method::PATCH, &format!("/v1/users/{}", encoded(name)), &change).await
    };
    let answer: Value = match command {
        UserCommand::Create { name, display_name, email, password_stdin } => {
            let password = if password_stdin { Some(password()?) } else { None };
            let order = UserOrder { name, display_name, email, password, space: false };
            client.send(Method::POST, "/v1/users", &order).await?
        }
        UserCommand::Password { name, password_stdin: _ } => {
            change(&name, UserChange { password: Some(password()?), ..UserChange::default() }).await?
        }
        UserCommand::Quota { name, bytes: holdfast_server_config::flags::Quota(quota) } => {
            let wanted = UserChange { quota, no_quota: quota.is_none(), ..UserChange::default() };
            change(&name, wanted).await?
        }
        UserCommand::Role { name, role } => {
            let role = match role {
                args::ConsoleRole::Administrator => Some(AdminRole::Administrator),
                args::ConsoleRole::ReadOnly => Some(AdminRole::ReadOnly),
                args::ConsoleRole::None => None,
            };
            change(&name, UserChange { role, no_role: role.is_none(), ..UserChange::default() }).await?
        }
        UserCommand::People(command) => {
            let (columns, answer) = crate::people::run(client, command).await?;
            show_readable(json, columns, answer);
            return Ok(());
        }
        UserCommand::ResetTotp { name } => {
            client.send(Method::POST, &format!("/v1/users/{}/reset-totp", encoded(&name)), &()).await?
        }
        UserCommand::Code { name } => {
            let path = format!("/v1/users/{}/code", encoded(&name));
            show(json, &["code", "seconds"], client.send(Method::POST, &path, &()).await?);
            return Ok(());
        }
        UserCommand::List { iam } => {
            return list_with_iam(client, "users", [&USER_COLUMNS[..], &IAM_USER_COLUMNS[..]], json, iam)
                .await;
        }
        UserCommand::Access { name } if !json => return print_access(client, &name).await,
        UserCommand::Access { name } => {
            client.send(Method::GET, &format!("/v1/users/{}/access", encoded(&name)), &()).await?
        }
        UserCommand::Readmit { name } => {
            change(&name, UserChange { readmit: true, ..UserChange::default() }).await?
        }
        UserCommand::SignOut { name } => {
            let answer: Value =
                client.send(Method::POST, &format!("/v1/users/{}/sign-out", encoded(&name)), &()).await?;
            print_warnings(&answer);
            show(json, &[], if json { answer } else { Value::Null });
            return Ok(());
        }
        UserCommand::HandOver { name, to } => return hand_over(client, json, &name, &to).await,
        UserCommand::Anonymize { name } => {
            let path = format!("/v1/users/{}/anonymize", encoded(&name));
            let alias: Value = client.send(Method::POST, &path, &()).await?;
            show(json, &["shown_as"], json!({ "shown_as": alias }));
            return Ok(());
        }
        UserCommand::Delete { name } => {
            client.send(Method::DELETE, &format!("/v1/users/{}", encoded(&name)), &()).await?
        }
        UserCommand::Disable { name } => {
            change(&name, UserChange { disabled: Some(true), ..UserChange::default() }).await?
        }
        UserCommand::Enable { name } => {
            change(&name, UserChange { disabled: Some(false), ..UserChange::default() }).await?
        }
    };
    print_warnings(&answer);
    show_readable(json, &USER_COLUMNS, answer);
    Ok(())
}

async fn key(client: &AdminClient, json: bool, command: KeyCommand) -> Result<(), SystemError> {
    let answer: Value = match command {
        KeyCommand::Create { user, access_key, secret_key } => {
            client.send(Method::POST, "/v1/keys", &KeyOrder { user, access_key, secret_key }).await?
        }
        KeyCommand::List { user } => {
            let query = user.map(|user| format!("?user={}", encoded(&user))).unwrap_or_default();
            client.send(Method::GET, &format!("/v1/keys{query}"), &()).await?
        }
        KeyCommand::RotateRoot { overlap } => {
            let rotation = RootKeyRotation { overlap_seconds: overlap.as_secs() };
            client.send(Method::POST, "/v1/root-key/rotate", &rotation).await?
        }
        KeyCommand::Disable { access_key } => {
            client
                .send(
                    Method::PATCH,
                    &format!("/v1/keys/{}", encoded(&access_key)),
                    &KeyChange { disabled: true },
                )
                .await?
        }
        KeyCommand::Enable { access_key } => {
            client
                .send(
                    Method::PATCH,
                    &format!("/v1/keys/{}", encoded(&access_key)),
                    &KeyChange { disabled: false },
                )
                .await?
        }
        KeyCommand::Delete { access_key } => {
            client.send(Method::DELETE, &format!("/v1/keys/{}", encoded(&access_key)), &()).await?
        }
    };
    let columns: &[&str] = match answer["secret_key"].is_string() {
        true => &["user", "access_key", "secret_key"],
        false => &KEY_COLUMNS,
    };
    show(json, columns, answer);
    Ok(())
}

/// Reads and checks a policy file, so that an error names the file and the line.
fn read_policy(path: &Path) -> Result<String, SystemError> {
    let bytes = std::fs::read(path).map_err(io_at(path))?;
    let checked = holdfast_core::text::decode(&bytes).and_then(|text| {
        holdfast_gateway_identity::change::check_policy(&text).map_err(|error| error.to_string())?;
        Ok(text)
    });
    checked.or_else(|error| refuse(format!("{}: {error}", path.display())))
}

async fn policy(client: &AdminClient, json: bool, command: PolicyCommand) -> Result<(), SystemError> {
    let answer: Value = match command {
        PolicyCommand::Put { name, file, user: None } => {
            client
                .send(Method::POST, "/v1/policies", &json!({"name": name, "document": read_policy(&file)?}))
                .await?
        }
        PolicyCommand::Put { name, file, user: Some(user) } => {
            let change =
                UserChange { put_policy: Some((name, read_policy(&file)?)), ..UserChange::default() };
            client.send(Method::PATCH, &format!("/v1/users/{}", encoded(&user)), &change).await?
        }
        PolicyCommand::List { iam } => {
            let columns: [&[&str]; 2] = [&["name", "document"], &["id", "arn"]];
            return list_with_iam(client, "policies", columns, json, iam).await;
        }
        PolicyCommand::Delete { name, user: None } => {
            client.send(Method::DELETE, &format!("/v1/policies/{}", encoded(&name)), &()).await?
        }
        PolicyCommand::Delete { name, user: Some(user) } => {
            let change = UserChange { delete_policy: Some(name), ..UserChange::default() };
            client.send(Method::PATCH, &format!("/v1/users/{}", encoded(&user)), &change).await?
        }
        PolicyCommand::Attach { name, user } => {
            let change = UserChange { attach: Some(name), ..UserChange::default() };
            client.send(Method::PATCH, &format!("/v1/users/{}", encoded(&user)), &change).await?
        }
        PolicyCommand::Detach { name, user } => {
            let change = UserChange { detach: Some(name), ..UserChange::default() };
            client.send(Method::PATCH, &format!("/v1/users/{}", encoded(&user)), &change).await?
        }
    };
    let columns: &[&str] = if answer["attached"].is_array() { &USER_COLUMNS } else { &["name", "document"] };
    show_readable(json, columns, answer);
    Ok(())
}

async fn remote(client: &AdminClient, json: bool, command: RemoteCommand) -> Result<(), SystemError> {
    let mut columns: &[&str] = &["name", "url", "access_key", "users", "destination"];
    let answer: Value = match command {
        RemoteCommand::Create { name, url, access_key, secret_key, region, users } => {
            let order = RemoteOrder { name, url, region, access_key, secret_key, users };
            client.send(Method::POST, "/v1/remotes", &order).await?
        }
        RemoteCommand::List => client.send(Method::GET, "/v1/remotes", &()).await?,
        RemoteCommand::Backlog => {
            columns = &["bucket", "target", "waiting", "oldest_s", "cause"];
            let mut answer: Value = client.send(Method::GET, "/v1/backlogs", &()).await?;
            if json { answer } else { answer["backlogs"].take() }
        }
        RemoteCommand::Status { bucket } => {
            columns = &[
                "destination",
                "waiting",
                "existing",
                "scanned",
                "failed",
                "skipped",
                "versions",
                "tags",
                "locks",
            ];
            client.send(Method::GET, &format!("/v1/buckets/{}/replication", encoded(&bucket)), &()).await?
        }
        RemoteCommand::Missing { bucket, clear } => {
            columns = &["destination", "key", "cause"];
            let verb = if clear { "clear-missing-replicas" } else { "missing-replicas" };
            client.send(Method::POST, &format!("/v1/buckets/{}/{verb}", encoded(&bucket)), &()).await?
        }
        RemoteCommand::CopyExisting { bucket } => {
            columns = &["destination", "existing"];
            client.send(Method::POST, &format!("/v1/buckets/{}/copy-existing", encoded(&bucket)), &()).await?
        }
        RemoteCommand::Delete { name } => {
            client.send(Method::DELETE, &format!("/v1/remotes/{}", encoded(&name)), &()).await?
        }
    };
    show(json, columns, answer);
    Ok(())
}

async fn webhook(client: &AdminClient, json: bool, command: WebhookCommand) -> Result<(), SystemError> {
    let answer: Value = match command {
        WebhookCommand::Create { name, url, secret, format } => {
            let format =
                format.map(|name| if name == "minio" { EventFormat::Minio } else { EventFormat::S3 });
            let order = WebhookOrder { name, url, token: secret, format };
            client.send(Method::POST, "/v1/webhooks", &order).await?
        }
        WebhookCommand::List => client.send(Method::GET, "/v1/webhooks", &()).await?,
        WebhookCommand::Delete { name } => {
            client.send(Method::DELETE, &format!("/v1/webhooks/{}", encoded(&name)), &()).await?
        }
        WebhookCommand::Changes { bucket, from, wait } => {
            let path = format!("/v1/buckets/{}/changes?from={from}&wait={wait}", encoded(&bucket));
            let mut answer: Value = client.send(Method::GET, &path, &()).await?;
            if !json {
                show(json, &["number", "change", "key", "version"], answer["changes"].take());
                return Ok(());
            }
            answer
        }
    };
    show(json, &["name", "url", "arn", "has_token", "format"], answer);
    Ok(())
}
