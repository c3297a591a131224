//! The sync door, called without a client's engine.

use super::{
    Server,
    devices::{PASSWORD, feed},
};
use holdfast_client_link::{Connection, LinkError, Stream, Transport};
use holdfast_proto::sync::{
    Call, Chunk, Commit, NameChange, Pair, SignIn, Subscribe, Upload, call::Call as Asked, failure::Code,
    name_change::Change, reply::Reply,
};
use std::{process::Command, time::Duration};

pub const PATIENCE: Duration = Duration::from_secs(20);

/// A server of its own, and how its sync door is called.
pub struct Door {
    pub server: Server,
    pub address: String,
    options: Vec<String>,
    /// Last, so that it is removed after the processes that write to it have ended.
    dir: tempfile::TempDir,
}

impl Door {
    pub fn open(users: &[&str]) -> Self {
        Self::open_with(users, &[])
    }

    /// With more options of `holdfast dev`.
    pub fn open_with(users: &[&str], options: &[&str]) -> Self {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let data = dir.path().join("data");
        let address = super::free_address();
        let few = ["--ec", "2+1", "--devices", "3", "--sync", &address];
        let options = [&few, options].concat();
        let server = Server::start(&data, &options);
        for user in users {
            let mut create = Command::new(super::holdfast());
            create.args(["user", "create", user, "--password-stdin", "--data"]).arg(&data);
            assert!(feed(create, PASSWORD).status.success());
        }
        let options = options.into_iter().map(str::to_owned).collect();
        Self { dir, server, address, options }
    }

    pub fn data(&self) -> String {
        self.dir.path().join("data").display().to_string()
    }

    /// The same server, killed and started again.
    pub fn restart(mut self) -> Self {
        self.server.kill();
        let options: Vec<&str> = self.options.iter().map(String::as_str).collect();
        self.server = Server::start(&self.dir.path().join("data"), &options);
        self
    }

    pub async fn connect(&self) -> Connection {
        self.connect_by(None).await
    }

    pub async fn connect_by(&self, transport: Option<Transport>) -> Connection {
        Connection::open(&self.address, None, transport).await.expect("it answers")
    }

    pub async fn signed_in(&self, user: &str) -> Connection {
        self.signed_in_by(user, None).await
    }

    pub async fn signed_in_by(&self, user: &str, transport: Option<Transport>) -> Connection {
        let connection = self.connect_by(transport).await;
        let device = pair(&connection, user).await;
        sign_in(&connection, device).await;
        connection
    }
}

/// A new device of a user's, as it signs in.
pub async fn pair(connection: &Connection, user: &str) -> SignIn {
    let pair =
        Pair { user: user.into(), password: PASSWORD.into(), device: "a device".into(), ..Pair::default() };
    match call(connection, Asked::Pair(pair)).await {
        Ok(Some(Reply::Paired(paired))) => {
            SignIn { user: user.into(), device: paired.device, secret: paired.secret, gateway: None }
        }
        other => panic!("it is not paired: {other:?}"),
    }
}

pub async fn sign_in(connection: &Connection, device: SignIn) {
    let asked = Asked::SignIn(device);
    let answer = call(connection, asked.clone()).await;
    assert!(matches!(answer, Ok(Some(Reply::SignedIn(_)))), "it is not signed in: {answer:?}");
    connection.greet(Call { call: Some(asked) }, None);
}

pub async fn begin(connection: &Connection, asked: Asked) -> Stream {
    let mut stream = connection.stream().await.expect("a stream");
    stream.send(&Call { call: Some(asked) }).await.expect("it is sent");
    stream
}

pub async fn call(connection: &Connection, asked: Asked) -> Result<Option<Reply>, LinkError> {
    let mut stream = begin(connection, asked).await;
    stream.finish().await.expect("it is sent");
    stream.reply(PATIENCE).await
}

/// Opens a subscription, which takes `Watch` frames.
pub async fn subscribe(connection: &Connection) -> Stream {
    let mut stream = begin(connection, Asked::Subscribe(Subscribe {})).await;
    let answer = stream.reply(PATIENCE).await;
    assert!(matches!(answer, Ok(Some(Reply::Done(_)))), "it is not subscribed: {answer:?}");
    stream.set_idle();
    stream
}

pub async fn send(
    connection: &Connection,
    space: &str,
    chunks: &[(&[u8], &[u8])],
) -> Result<Option<Reply>, LinkError> {
    let mut stream =
        begin(connection, Asked::Upload(Upload { space: space.into(), ..Upload::default() })).await;
    for (id, data) in chunks {
        stream
            .send(&Chunk { id: id.to_vec(), data: data.to_vec().into(), base: None })
            .await
            .expect("it is sent");
    }
    stream.finish().await.expect("it is sent");
    stream.reply(PATIENCE).await
}

pub fn commit(space: &str, change: Change) -> Asked {
    Asked::Commit(Commit {
        space: space.into(),
        changes: vec![NameChange { change: Some(change), within: None }],
        more: false,
    })
}

pub async fn code(connection: &Connection, asked: Asked) -> Option<Code> {
    call(connection, asked).await.expect_err("it is refused").code()
}
