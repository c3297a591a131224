//! Checks replies of the web and admin APIs against the OpenAPI documents in the reference.

use boon::{Compiler, Schemas};
use holdfast_e2e::{client::Response, workspace_root};
use serde_json::Value;
use std::sync::LazyLock;

struct Api {
    url: String,
    document: Value,
}

fn api(name: &str) -> Api {
    let text = std::fs::read(workspace_root().join(format!("docs/reference/{name}"))).expect("the reference");
    Api { url: format!("file:///{name}"), document: serde_json::from_slice(&text).expect("JSON") }
}

static WEB: LazyLock<Api> = LazyLock::new(|| api("web-api.json"));
static ADMIN: LazyLock<Api> = LazyLock::new(|| api("admin-api.json"));

thread_local! {
    /// A compiler cannot be shared between threads.
    static COMPILED: std::cell::RefCell<(Compiler, Schemas)> = {
        let mut compiler = Compiler::new();
        for api in [&WEB, &ADMIN] {
            compiler.add_resource(&api.url, api.document.clone()).expect("a document");
        }
        (compiler, Schemas::new()).into()
    };
}

fn matches(template: &str, path: &str) -> bool {
    template.split('/').count() == path.split('/').count()
        && template
            .split('/')
            .zip(path.split('/'))
            .all(|(wanted, part)| wanted == part || wanted.starts_with('{'))
}

/// Checks a JSON reply of the web or admin API against its route's schema. Any other reply passes.
pub fn check(method: &str, target: &str, response: &Response) -> Result<(), String> {
    let path = target.split('?').next().unwrap_or_default();
    let is_json =
        response.headers.get("content-type").is_some_and(|kind| kind.starts_with("application/json"));
    if !is_json || !path.starts_with("/api/") || response.body.is_empty() {
        return Ok(());
    }
    let (api, path) = path.strip_prefix("/api/admin").map_or((&*WEB, path), |path| (&*ADMIN, path));
    let (method, paths) = (method.to_lowercase(), api.document["paths"].as_object().expect("paths"));
    let routes =
        paths.iter().filter(|(template, methods)| methods[&method].is_object() && matches(template, path));
    let Some((template, methods)) = routes.min_by_key(|(template, _)| template.matches('{').count()) else {
        return Ok(());
    };
    let (replies, status) = (&methods[&method]["responses"], response.status.to_string());
    let status = if replies[&status].is_null() && response.status >= 400 { "default" } else { &status };
    match (&replies[status], &replies[status]["content"]["application/json"]) {
        (Value::Null, _) => return Err(format!("the status {status} is not described")),
        // A file can be JSON too, and some replies are described as empty.
        (_, Value::Null) => return Ok(()),
        _ => {}
    }
    let template = template.replace('/', "~1").replace('{', "%7B").replace('}', "%7D");
    let location =
        format!("{}#/paths/{template}/{method}/responses/{status}/content/application~1json/schema", api.url);
    let body: Value = serde_json::from_slice(&response.body).map_err(|error| error.to_string())?;
    validate(&location, &body).or_else(|error| match response.status {
        // The web port refuses a request for the admin API in the web API's form.
        401 | 403 | 429 | 503 => {
            validate(&format!("{}#/components/schemas/Problem", WEB.url), &body).map_err(|_| error)
        }
        _ => Err(error),
    })
}

fn validate(location: &str, body: &Value) -> Result<(), String> {
    COMPILED.with_borrow_mut(|(compiler, schemas)| {
        let schema = compiler.compile(location, schemas).map_err(|error| format!("{error:#}"))?;
        schemas.validate(body, schema).map_err(|error| format!("{error:#}"))
    })
}

#[test]
fn a_null_that_the_schema_forbids_is_found() {
    let reply = |body: Value| Response {
        status: 200,
        headers: [("content-type".to_owned(), "application/json".to_owned())].into(),
        body: body.to_string().into_bytes(),
    };
    let check = |enabled: Value| {
        check("GET", "/api/admin/v1/guest-policy", &reply(serde_json::json!({ "enabled": enabled })))
    };
    assert_eq!(check(true.into()), Ok(()));
    assert!(check(Value::Null).is_err_and(|error| error.contains("/enabled")));
}
