//! QUIC against TLS over TCP, as devices and gateways speak them: one file up and down on loopback, in turns. The target is that QUIC
//! reaches 0.9 of TCP where files are read, cut, stored and written as well, which client/bench/sync.py measures.

use bytes::Bytes;
use holdfast_client_link::{Bound, Connection, Identity, LinkError, Listener, Peer, Stream, Transport};
use holdfast_proto::sync::{Chunk, Reply, reply};
use std::time::{Duration, Instant};

const PIECE: usize = 1 << 20;
const PIECES: usize = 512;
const ROUNDS: usize = 4;

fn piece(data: Bytes) -> Reply {
    Reply { reply: Some(reply::Reply::Chunk(Chunk { data, ..Chunk::default() })) }
}

async fn send(stream: &mut Stream) -> Result<(), LinkError> {
    let data = Bytes::from(vec![7; PIECE]);
    for _ in 0..PIECES {
        stream.send(&piece(data.clone())).await?;
    }
    stream.finish().await
}

async fn receive(stream: &mut Stream) -> Result<(), LinkError> {
    while stream.receive::<Reply>().await?.is_some() {}
    Ok(())
}

/// Takes what comes, and sends as much to whoever has nothing.
async fn answer(peer: Peer) -> Result<(), LinkError> {
    peer.trust();
    while let Some(mut stream) = peer.stream().await {
        let begun = stream.receive::<Reply>().await?;
        receive(&mut stream).await?;
        match begun == Some(piece(Bytes::new())) {
            true => send(&mut stream).await?,
            false => stream.finish().await?,
        }
    }
    Ok(())
}

async fn measure(address: &str, by: Transport, up: bool) -> Result<Duration, LinkError> {
    let connection = Connection::open(address, None, Some(by)).await?;
    let (mut stream, began) = (connection.stream().await?, Instant::now());
    if up {
        send(&mut stream).await?;
    } else {
        stream.send(&piece(Bytes::new())).await?;
        stream.finish().await?;
    }
    receive(&mut stream).await?;
    let took = began.elapsed();
    connection.close();
    Ok(took)
}

#[tokio::main]
async fn main() -> Result<(), LinkError> {
    let listener = Listener::over(Bound::to(([127, 0, 0, 1], 0).into())?, &Identity::make()?)?;
    let address = listener.address()?.to_string();
    tokio::spawn(async move {
        while let Some(arriving) = listener.accept().await {
            tokio::spawn(async move { answer(arriving.shake().await?).await });
        }
    });
    for up in [true, false] {
        let mut took = [Duration::ZERO; 2];
        for _ in 0..ROUNDS {
            for (took, by) in took.iter_mut().zip([Transport::Quic, Transport::Tcp]) {
                *took += measure(&address, by, up).await?;
            }
        }
        let [quic, tcp] = took.map(|took| (ROUNDS * PIECES) as f64 / took.as_secs_f64());
        let way = if up { "up" } else { "down" };
        println!("{way:4} QUIC {quic:5.0} MiB/s, TCP {tcp:5.0} MiB/s: {:.2}", quic / tcp);
    }
    Ok(())
}
