//! An OpenID Connect provider for browser sign-ins. Its authorization code is the ID token itself.

use crate::client::{Web, url};
use holdfast_e2e::token_issuer;
use serde_json::json;
use std::{
    io::{BufRead, BufReader, Read, Write},
    net::{TcpListener, TcpStream},
};

pub const CLIENT_ID: &str = "holdfast";

pub struct Provider {
    pub issuer: String,
    signer: token_issuer::Provider,
}

fn parameter(form: &[u8], name: &str) -> Option<String> {
    form_urlencoded::parse(form).find(|(key, _)| key == name).map(|(_, value)| value.into_owned())
}

fn read_body(stream: &TcpStream) -> Vec<u8> {
    let mut reader = BufReader::new(stream);
    let head = reader.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty());
    let head: Vec<String> = head.map(|line| line.to_lowercase()).collect();
    let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse::<usize>().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    reader.read_exact(&mut body).expect("a body");
    body
}

impl Provider {
    pub fn start() -> Self {
        let (signer, listener) =
            (token_issuer::Provider::start(), TcpListener::bind("127.0.0.1:0").expect("a port"));
        let issuer = format!("http://{}", listener.local_addr().expect("an address"));
        let discovery = json!({
            "issuer": issuer,
            "jwks_uri": format!("http://{}/keys", signer.address),
            "authorization_endpoint": format!("{issuer}/authorize"),
            "token_endpoint": format!("{issuer}/token"),
        });
        std::thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                let body = match parameter(&read_body(&stream), "code") {
                    Some(code) => json!({ "id_token": code, "access_token": "unused" }).to_string(),
                    None => discovery.to_string(),
                };
                let length = body.len();
                write!(
                    stream,
                    "HTTP/1.1 200 OK\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n{body}"
                )
                .expect("a response");
            }
        });
        Self { issuer, signer }
    }

    /// A browser of `user`, unless the gateway refuses the sign-in.
    pub fn sign_in(&self, address: &str, user: &str) -> Option<Web> {
        let stranger = Web::stranger(address);
        let started = stranger.get("/sso/start", &[]);
        let location = &started.headers["location"];
        let query = location.split_once('?').expect("a query").1.as_bytes();
        let [state, nonce] = ["state", "nonce"]
            .map(|name| parameter(query, name).unwrap_or_else(|| panic!("no {name} in {location}")));
        let code = self.signer.token(|claims| {
            claims["iss"] = json!(self.issuer);
            claims["aud"] = json!(CLIENT_ID);
            claims["nonce"] = json!(nonce);
            claims["sub"] = json!(user);
            claims["preferred_username"] = json!(user);
        });
        let browser =
            stranger.with("cookie", started.headers["set-cookie"].split(';').next().expect("a cookie"));
        let callback = url("/api/v1/sso/callback", &[("state", &state), ("code", &code)]);

        // The response sets two cookies, and `Response` keeps only the last.
        let mut stream = TcpStream::connect(address).expect("a connection");
        stream.write_all(browser.head("GET", &callback, 0).as_bytes()).expect("the request is sent");
        let mut response = String::new();
        stream.read_to_string(&mut response).expect("a response");
        let cookie = response[response.find("holdfast_session=")?..].split(';').next()?;
        Some(stranger.with("cookie", cookie))
    }
}
