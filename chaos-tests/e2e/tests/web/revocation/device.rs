//! A sync device, which keeps a connection to each gateway.

use super::site::{FIRST, OTHER, Site};
use holdfast_client_link::{Connection, LinkError, Stream};
use holdfast_e2e::{SOON, door};
use holdfast_proto::sync::{
    Call, Fetch, ListNames, Pair, Range, SignIn, call::Call as Request, failure::Code, reply::Reply,
};

pub struct Device {
    sign_in: SignIn,
    connections: [Connection; 2],
}

async fn connect(site: &Site, gateway: usize) -> Connection {
    Connection::open(&site.gateways[gateway].sync, None, None).await.expect("the gateway answers")
}

/// Unlike `door::call`, this accepts a connection that the server has closed.
async fn call(connection: &Connection, request: Request) -> Result<Option<Reply>, LinkError> {
    let mut stream = connection.stream().await?;
    stream.send(&Call { call: Some(request) }).await?;
    stream.finish().await?;
    stream.reply(SOON).await
}

/// The size of a download's next chunk, or `None` if the download has ended or was cut.
pub async fn next_chunk(stream: &mut Stream) -> Option<usize> {
    let Ok(Some(Reply::Chunk(chunk))) = stream.reply(SOON).await else { return None };
    Some(chunk.data.len())
}

/// The reply, or `None` for a refusal. Any other failure is an error.
fn accepted(result: Result<Option<Reply>, LinkError>) -> Result<Option<Reply>, String> {
    match result {
        Ok(reply) => reply.map(Some).ok_or_else(|| "no reply".to_owned()),
        Err(error) => match matches!(error.code(), Some(Code::NotSignedIn | Code::Denied | Code::NotFound)) {
            true => Ok(None),
            false => Err(format!("{error:?}")),
        },
    }
}

/// The new device's credentials, or `None` if the code is refused.
pub fn pair(site: &Site, gateway: usize, user: &str, code: &str) -> Result<Option<SignIn>, String> {
    let pair = Pair { user: user.into(), code: code.into(), device: "laptop".into(), ..Pair::default() };
    let reply =
        site.runtime.block_on(async { call(&connect(site, gateway).await, Request::Pair(pair)).await });
    let Some(Reply::Paired(paired)) = accepted(reply)? else { return Ok(None) };
    Ok(Some(SignIn { user: user.into(), device: paired.device, secret: paired.secret, gateway: None }))
}

impl Device {
    pub fn new(site: &Site, user: &str, code: &str) -> Self {
        let sign_in = pair(site, FIRST, user, code).expect("a reply").expect("the code is accepted");
        let connections = [FIRST, OTHER].map(|gateway| {
            site.runtime.block_on(async {
                let connection = connect(site, gateway).await;
                door::sign_in(&connection, sign_in.clone()).await;
                connection
            })
        });
        Self { sign_in, connections }
    }

    /// Begins to download `bytes` of a file through the other gateway. Returns the call, and the bytes received so far.
    pub fn fetch(&self, site: &Site, space: &str, path: &str, bytes: usize) -> (Stream, usize) {
        let ranges = vec![Range { start: 0, end: bytes as u64 }];
        let fetch = Fetch { space: space.into(), path: path.to_owned().into(), ranges, ..Fetch::default() };
        site.runtime.block_on(async {
            let mut stream = door::begin(&self.connections[OTHER], Request::Fetch(fetch)).await;
            stream.finish().await.expect("the call is sent");
            let received = next_chunk(&mut stream).await.expect("the download begins");
            (stream, received)
        })
    }

    /// Whether the device finds a file in `space`, on its open connection or on a new one.
    pub fn can_list(&self, site: &Site, gateway: usize, space: &str) -> Result<bool, String> {
        let list = Request::ListNames(ListNames { space: space.into(), after: Vec::new(), limit: 1000 });
        let has_file = |reply: &Reply| matches!(reply, Reply::Names(page) if page.names.iter().any(|name| name.name == b"small"));
        site.runtime.block_on(async {
            if let Ok(Some(reply)) = call(&self.connections[gateway], list.clone()).await {
                return Ok(has_file(&reply));
            }
            let (connection, sign_in) = (connect(site, gateway).await, Request::SignIn(self.sign_in.clone()));
            if accepted(call(&connection, sign_in.clone()).await)?.is_none() {
                return Ok(false);
            }
            connection.greet(Call { call: Some(sign_in) }, None);
            Ok(accepted(call(&connection, list).await)?.as_ref().is_some_and(has_file))
        })
    }
}
