//! One credential of each kind, and a test of whether it still works.

use super::{
    device::{self, Device},
    person::Person,
    s3_key::Key,
    site::{FIRST, LIBRARY, OTHER, Site, text},
    transfers::{expect_status, send_head},
};
use crate::client::{Web, ok};
use holdfast_e2e::{SOON, client::Response};
use serde_json::{Value, json};
use std::{
    io::{BufRead, BufReader},
    net::TcpStream,
    time::Instant,
};

const ALLOW_ALL: &str = r#"{"Statement":{"Effect":"Allow","Action":"*","Resource":"*"}}"#;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Credential {
    Session,
    /// A stream that the session opened before the event.
    EventStream,
    AppPassword,
    Device,
    PairingCode,
    AccessKey,
    /// Tried on the person's own space, because IAM users are not members of teams.
    IamUserKey,
    /// From `GetSessionToken`, with the access key.
    StsSession,
    /// Signed with the access key.
    PresignedUrl,
    GivenShare,
    ReceivedShare,
    Link,
    UploadLink,
    /// The session, when it does what only a full administrator may do.
    ConsoleSession,
    /// For another user.
    PasswordLink,
    /// From the console's object browser.
    DownloadLink,
}

/// Arrays have an item for each gateway.
pub struct Credentials<'a> {
    pub site: &'a Site,
    pub person: &'a Person,
    pub session: Web,
    pub app_password: Web,
    pub key: Key,
    pub iam_key: Key,
    pub link: Value,
    pub upload_link: Value,
    pub device: Device,
    sts_session: Key,
    presigned_urls: [String; 2],
    download_links: [String; 2],
    password_token: String,
    /// `None` once it was accepted.
    pairing_code: Option<String>,
    event_streams: [BufReader<TcpStream>; 2],
    /// The number of changes that were made for the event streams.
    markers: usize,
}

/// Whether a request was accepted or refused. A response that is neither is an error.
pub fn accepted(response: &Response) -> Result<bool, String> {
    match response.status {
        200..=299 => Ok(true),
        401 | 403 | 404 | 410 => Ok(false),
        400 if response.elements("Code").iter().any(|code| code.ends_with("Token")) => Ok(false),
        status => Err(format!("{status}: {}", response.text())),
    }
}

impl<'a> Credentials<'a> {
    pub fn new(site: &'a Site, person: &'a Person) -> Self {
        let (name, space) = (person.name.as_str(), person.space.as_str());
        let session = person.sign_in(site).expect("a session");
        let copy = json!({ "space": LIBRARY, "from": "files", "to_space": space, "to": "files" });
        ok(session.json("POST", "/files/copy", copy));
        session.put(space, "inbox/readme", b"text");
        session.put(name, "private", b"text");
        let share = json!({ "space": space, "path": "", "user": "colleague", "role": "viewer" });
        ok(session.json("PUT", "/shares", share));
        let [link, upload_link] = [("files", "download"), ("inbox", "upload")].map(|(path, kind)| {
            ok(session.json("POST", "/links", json!({ "space": space, "path": path, "kind": kind })))
        });

        let (s3, created) = (&site.gateways[FIRST].s3, ok(session.send("POST", "/account/keys", b"")));
        let key =
            Key { access: text(&created["access_key"]), secret: text(&created["secret_key"]), token: None };
        key.call(s3, "iam", "Action=CreateUser&UserName=backup");
        key.call(
            s3,
            "iam",
            &format!("Action=PutUserPolicy&UserName=backup&PolicyName=all&PolicyDocument={ALLOW_ALL}"),
        );
        let presigned_urls = [FIRST, OTHER]
            .map(|gateway| key.presign(&site.gateways[gateway].s3, "GET", &format!("/{space}/files/small")));
        let download_links = [FIRST, OTHER].map(|gateway| {
            let endpoint = format!("http://{}", site.gateways[gateway].s3);
            let request = json!({ "endpoint": endpoint, "key": "files/small", "seconds": 3600 });
            let link = ok(session.admin("POST", &format!("/buckets/{space}/presign"), request));
            text(&link["url"]).split_off(endpoint.len())
        });

        site.manage("POST", "/users", json!({ "name": format!("{name}-invitee") }));
        let invitation =
            text(&ok(session.admin("POST", &format!("/users/{name}-invitee/invite"), Value::Null))["path"]);
        let new_code = || text(&ok(session.send("POST", "/account/pairing-code", b""))["code"]);
        let device = Device::new(site, name, &new_code());
        let pairing_code = Some(new_code());

        let cursor = ok(session.get("/files", &[("space", space), ("path", "")]))["cursor"].clone();
        let event_streams = [FIRST, OTHER].map(|gateway| {
            let target = format!("/api/v1/events?space={space}&cursor={cursor}");
            expect_status(send_head(&site.at(gateway, &session), "GET", &target, 0), 200, "event stream")
        });
        Self {
            site,
            person,
            app_password: session.program(name),
            session,
            iam_key: key.obtain(s3, "iam", "Action=CreateAccessKey&UserName=backup"),
            sts_session: key.obtain(s3, "sts", "Action=GetSessionToken"),
            key,
            link,
            upload_link,
            presigned_urls,
            download_links,
            password_token: invitation.split_once('#').expect("a token").1.to_owned(),
            device,
            pairing_code,
            event_streams,
            markers: 0,
        }
    }

    /// Whether a credential does its job through `gateway`. Most must read a file in the person's space.
    pub fn works(&mut self, credential: Credential, gateway: usize) -> Result<bool, String> {
        let (site, person) = (self.site, self.person);
        let (space, s3) = (person.space.as_str(), site.gateways[gateway].s3.as_str());
        let file = format!("/{space}/files/small");
        let read = |web: &Web, space: &str| {
            site.at(gateway, web).get("/content", &[("space", space), ("path", "files/small")])
        };
        let response = match credential {
            Credential::Session => read(&self.session, space),
            Credential::EventStream => return self.streams_a_change(gateway),
            Credential::AppPassword => {
                let get = |target: &str| site.at(gateway, &self.app_password).raw("GET", target, b"");
                let mount = if space == person.name { String::new() } else { format!("{space}%20(team)/") };
                let by_app = get(&format!("/remote.php/webdav/{mount}files/small"));
                let by_dav = get(&format!("/dav{file}"));
                if accepted(&by_app)? != accepted(&by_dav)? {
                    return Err(format!("{} for an app, but {} by WebDAV", by_app.status, by_dav.status));
                }
                by_dav
            }
            Credential::Device => return self.device.can_list(site, gateway, space),
            Credential::PairingCode => {
                if let Some(code) = &self.pairing_code
                    && device::pair(site, gateway, &person.name, code)?.is_none()
                {
                    return Ok(false);
                }
                self.pairing_code = None;
                return Ok(true);
            }
            Credential::AccessKey => self.key.get(s3, &file),
            Credential::IamUserKey => self.iam_key.get(s3, &format!("/{}/private", person.name)),
            Credential::StsSession => self.sts_session.get(s3, &file),
            Credential::PresignedUrl => {
                site.s3_visitor(gateway).raw("GET", &self.presigned_urls[gateway], b"")
            }
            Credential::GivenShare => read(&site.colleague, space),
            Credential::ReceivedShare => {
                // A share outlasts the credentials of its guest, who can sign in again.
                let response = read(&self.app_password, LIBRARY);
                let session = (response.status == 401).then(|| person.sign_in(site)).flatten();
                session.map_or(response, |session| read(&session, LIBRARY))
            }
            Credential::Link => {
                site.visitor(gateway).raw("GET", &format!("{}/small", text(&self.link["url_path"])), b"")
            }
            Credential::UploadLink => site.visitor(gateway).raw(
                "PUT",
                &format!("{}/note", text(&self.upload_link["url_path"])),
                b"text",
            ),
            Credential::ConsoleSession => {
                let path = format!("/buckets/{space}/list-objects");
                site.at(gateway, &self.session).admin("POST", &path, json!({ "prefix": "files/" }))
            }
            Credential::PasswordLink => {
                // A valid link gets as far as the check of the password's length, and is not spent.
                let body = json!({ "token": self.password_token, "password": "short" });
                let response = Web::stranger(&site.gateways[gateway].web).json("POST", "/invitation", body);
                if response.status == 400 {
                    return Ok(true);
                }
                response
            }
            Credential::DownloadLink => {
                site.s3_visitor(gateway).raw("GET", &self.download_links[gateway], b"")
            }
        };
        accepted(&response)
    }

    /// Whether the open stream reports a new file, or else is closed.
    fn streams_a_change(&mut self, gateway: usize) -> Result<bool, String> {
        self.markers += 1;
        let (marker, start) = (format!("marker-{}.txt", self.markers), Instant::now());
        self.site.root.put(&format!("/{}/{marker}", self.person.space), b"text");
        for line in (&mut self.event_streams[gateway]).lines() {
            if line.map_err(|error| error.to_string())?.contains(&marker) {
                return Ok(true);
            }
            if start.elapsed() > SOON {
                return Err("the stream is open, but does not report the change".to_owned());
            }
        }
        Ok(false)
    }
}
