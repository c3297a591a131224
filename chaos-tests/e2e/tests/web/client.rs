//! A client of the web API.

#[path = "schema.rs"]
mod schema;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use holdfast_e2e::{
    client::{Response, exchange},
    devices::{PASSWORD, World},
};
use serde_json::{Value, json};

/// A browser or a program. Paths are relative to `/api/v1`.
#[derive(Clone)]
pub struct Web {
    pub address: String,
    /// Sent with every request.
    pub headers: Vec<(String, String)>,
}

/// `path` with an encoded query.
pub fn url(path: &str, query: &[(&str, &str)]) -> String {
    format!("{path}?{}", form_urlencoded::Serializer::new(String::new()).extend_pairs(query).finish())
}

/// The JSON of a response that must have succeeded; null if it has no body.
#[track_caller]
pub fn ok(response: Response) -> Value {
    assert!((200..300).contains(&response.status), "{}: {}", response.status, response.text());
    if response.body.is_empty() { Value::Null } else { serde_json::from_slice(&response.body).expect("JSON") }
}

/// The message of a response that must be an error with this status.
#[track_caller]
pub fn refused(response: Response, status: u16) -> String {
    assert_eq!(response.status, status, "{}", response.text());
    let problem: Value = serde_json::from_slice(&response.body).expect("a JSON error");
    problem["message"].as_str().or(problem["error"].as_str()).expect("a message").to_owned()
}

/// One text field of each item in an array.
pub fn each(items: &Value, field: &str) -> Vec<String> {
    let items = items.as_array().expect("an array").iter();
    items.map(|item| item[field].as_str().expect("a text field").to_owned()).collect()
}

impl Web {
    /// A browser that is not signed in.
    pub fn stranger(address: &str) -> Self {
        Self { address: address.to_owned(), headers: vec![("x-holdfast-csrf".to_owned(), "1".to_owned())] }
    }

    /// A browser of a user whose password is [`PASSWORD`].
    pub fn sign_in(address: &str, user: &str) -> Self {
        let stranger = Self::stranger(address);
        stranger.with_cookie_of(stranger.json(
            "POST",
            "/session",
            json!({ "user": user, "password": PASSWORD }),
        ))
    }

    /// A browser of alice, who gets the space `docs`.
    pub fn alice(world: &World) -> Self {
        let alice = Self::sign_in(world.web(), "alice");
        ok(alice.json("POST", "/spaces", json!({ "name": "docs" })));
        alice
    }

    /// A browser of a new user.
    pub fn new_user(world: &World, user: &str) -> Self {
        world.operate(&["user", "create", user, "--password-stdin"]);
        Self::sign_in(world.web(), user)
    }

    /// A browser of a new administrator, whose name is `admin`.
    pub fn administrator(world: &World) -> Self {
        world.operate(&["user", "create", "admin", "--password-stdin"]);
        world.operate(&["user", "role", "admin", "administrator"]);
        Self::sign_in(world.web(), "admin")
    }

    /// A program with a new app password of this browser's user.
    pub fn program(&self, user: &str) -> Self {
        let created = ok(self.json("POST", "/account/app-passwords", json!({ "name": "script" })));
        Self::basic(&self.address, user, created["password"].as_str().expect("a password"))
    }

    pub fn basic(address: &str, user: &str, password: &str) -> Self {
        let credentials = format!("Basic {}", BASE64_STANDARD.encode(format!("{user}:{password}")));
        Self { address: address.to_owned(), headers: vec![("authorization".to_owned(), credentials)] }
    }

    #[track_caller]
    pub fn with_cookie_of(&self, response: Response) -> Self {
        assert_eq!(response.status, 200, "{}", response.text());
        self.with("cookie", response.headers["set-cookie"].split(';').next().expect("a cookie"))
    }

    /// The same client with one more header.
    pub fn with(&self, name: &str, value: &str) -> Self {
        let mut web = self.clone();
        web.headers.push((name.to_owned(), value.to_owned()));
        web
    }

    /// The head of a request for any path on the web port.
    pub fn head(&self, method: &str, target: &str, length: usize) -> String {
        let headers: String =
            self.headers.iter().map(|(name, value)| format!("{name}: {value}\r\n")).collect();
        let host = &self.address;
        format!(
            "{method} {target} HTTP/1.1\r\nhost: {host}\r\n{headers}content-length: {length}\r\nconnection: close\r\n\r\n"
        )
    }

    /// A request for any path on the web port.
    pub fn raw(&self, method: &str, target: &str, body: &[u8]) -> Response {
        let head = self.head(method, target, body.len());
        let response =
            exchange(&self.address, head.as_bytes(), body, method == "HEAD").expect("the server answers");
        // Benchmarks use this client too, and must not measure the check.
        if env!("CARGO_CRATE_NAME") == "web"
            && let Err(error) = schema::check(method, target, &response)
        {
            panic!("the reply to {method} {target} breaks its schema: {error}\n{}", response.text());
        }
        response
    }

    pub fn send(&self, method: &str, path: &str, body: &[u8]) -> Response {
        self.raw(method, &format!("/api/v1{path}"), body)
    }

    pub fn json(&self, method: &str, path: &str, body: Value) -> Response {
        self.send(method, path, body.to_string().as_bytes())
    }

    /// A request to the admin API, as the console sends it. A null body is left out.
    pub fn admin(&self, method: &str, path: &str, body: Value) -> Response {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        self.raw(method, &format!("/api/admin/v1{path}"), body.as_bytes())
    }

    pub fn get(&self, path: &str, query: &[(&str, &str)]) -> Response {
        self.send("GET", &url(path, query), b"")
    }

    /// Creates or replaces a file.
    #[track_caller]
    pub fn put(&self, space: &str, path: &str, bytes: &[u8]) -> Value {
        let query = [("space", space), ("path", path), ("on_conflict", "replace")];
        ok(self.send("PUT", &url("/content", &query), bytes))
    }

    /// The names in a folder.
    #[track_caller]
    pub fn names(&self, space: &str, path: &str) -> Vec<String> {
        each(&ok(self.get("/files", &[("space", space), ("path", path)]))["entries"], "name")
    }
}
