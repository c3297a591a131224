//! A TCP proxy that can be cut. A client notices its closed connections at once, whereas QUIC needs seconds to time out.

use std::{
    io::{Read, Write},
    net::{Shutdown, TcpListener, TcpStream},
    sync::{Arc, Mutex, MutexGuard, Weak},
    thread,
};

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Direction {
    Requests,
    Replies,
}

pub struct Proxy {
    pub address: String,
    state: Arc<Mutex<State>>,
}

impl Proxy {
    pub fn to(server: &str) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let address = listener.local_addr().expect("it is bound").to_string();
        let state = Arc::new(Mutex::new(State::default()));
        let (server, shared) = (server.to_owned(), state.clone());
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                connect(client, &server, &shared);
            }
        });
        Self { address, state }
    }

    /// Closes all connections, and new ones as they arrive.
    pub fn disconnect(&self) {
        lock(&self.state).set(true, None);
    }

    /// Silently drops all data in one direction, from the client's `message`th message on.
    pub fn lose(&self, direction: Direction, message: usize) {
        lock(&self.state).set(false, Some((direction, message)));
    }

    pub fn restore(&self) {
        lock(&self.state).set(false, None);
    }
}

#[derive(Default)]
struct State {
    is_down: bool,
    /// The direction that loses data, and the client's messages until it starts to.
    loss: Option<(Direction, usize)>,
    has_lost: bool,
    sockets: Vec<Weak<TcpStream>>,
}

impl State {
    fn set(&mut self, is_down: bool, loss: Option<(Direction, usize)>) {
        // A stream cannot continue after a gap.
        if is_down || self.has_lost {
            for socket in self.sockets.drain(..).filter_map(|socket| socket.upgrade()) {
                let _may_be_closed = socket.shutdown(Shutdown::Both);
            }
        }
        (self.is_down, self.loss, self.has_lost) = (is_down, loss, false);
    }

    fn forwards(&mut self, direction: Direction) -> bool {
        let Some((lossy, messages)) = &mut self.loss else { return true };
        if direction == Direction::Requests {
            *messages = messages.saturating_sub(1);
        }
        let is_lost = *messages == 0 && *lossy == direction;
        self.has_lost |= is_lost;
        !is_lost
    }
}

fn lock(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock().expect("no thread of the proxy panics")
}

fn connect(client: TcpStream, server: &str, shared: &Arc<Mutex<State>>) {
    let mut state = lock(shared);
    if state.is_down {
        return;
    }
    let Ok(server) = TcpStream::connect(server) else { return };
    let (client, server) = (Arc::new(client), Arc::new(server));
    for (from, to, direction) in
        [(client.clone(), server.clone(), Direction::Requests), (server, client, Direction::Replies)]
    {
        let _may_be_closed = to.set_nodelay(true);
        state.sockets.push(Arc::downgrade(&from));
        let shared = shared.clone();
        thread::spawn(move || forward(&from, &to, direction, &shared));
    }
}

fn forward(mut from: &TcpStream, mut to: &TcpStream, direction: Direction, state: &Mutex<State>) {
    let mut buffer = vec![0; 64 << 10];
    while let Ok(length @ 1..) = from.read(&mut buffer) {
        let is_forwarded = lock(state).forwards(direction);
        if is_forwarded && to.write_all(&buffer[..length]).is_err() {
            break;
        }
    }
    let _may_be_closed = to.shutdown(Shutdown::Write);
}
