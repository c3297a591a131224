//! An HTTP proxy that records a client's requests and can hold them back.

use holdfast_e2e::eventually;
use std::{
    io::{self, BufRead, BufReader, Read, Write},
    net::{Shutdown, TcpListener, TcpStream},
    sync::{Arc, Condvar, Mutex, MutexGuard},
    thread,
};

/// It runs until the test's process ends.
#[derive(Clone)]
pub struct Proxy {
    pub address: String,
    state: Arc<Mutex<State>>,
    released: Arc<Condvar>,
}

#[derive(Default)]
struct State {
    server: String,
    /// The request lines.
    requests: Vec<String>,
    uploaded_bytes: u64,
    /// Only this many requests are forwarded.
    limit: Option<usize>,
}

impl Proxy {
    pub fn to(server: &str) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let proxy = Self {
            address: listener.local_addr().expect("an address").to_string(),
            state: Arc::default(),
            released: Arc::default(),
        };
        proxy.redirect(server);
        let acceptor = proxy.clone();
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let proxy = acceptor.clone();
                thread::spawn(move || proxy.serve(&client));
            }
        });
        proxy
    }

    /// Sends new connections to another server.
    pub fn redirect(&self, server: &str) {
        self.state().server = server.to_owned();
    }

    /// Forgets the requests and bytes so far.
    pub fn reset(&self) {
        let mut state = self.state();
        state.requests.clear();
        state.uploaded_bytes = 0;
    }

    pub fn requests(&self) -> Vec<String> {
        self.state().requests.clone()
    }

    /// How many request lines start with `prefix`.
    pub fn count(&self, prefix: &str) -> usize {
        self.state().requests.iter().filter(|line| line.starts_with(prefix)).count()
    }

    /// The bytes in the bodies of the requests.
    pub fn uploaded_bytes(&self) -> u64 {
        self.state().uploaded_bytes
    }

    /// Forwards `count` requests after a reset, and holds back the rest until [`Proxy::release`].
    pub fn hold_after(&self, count: usize) {
        self.state().limit = Some(count);
    }

    pub fn until_holding(&self) {
        eventually("a request is held back", || {
            let state = self.state();
            state.limit.is_some_and(|limit| state.requests.len() > limit)
        });
    }

    pub fn release(&self) {
        self.state().limit = None;
        self.released.notify_all();
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no thread has panicked")
    }

    fn serve(&self, client: &TcpStream) -> io::Result<()> {
        let address = self.state().server.clone();
        let server = TcpStream::connect(address)?;
        server.set_nodelay(true)?;
        client.set_nodelay(true)?;
        thread::scope(|scope| {
            scope.spawn(|| {
                let _ended = io::copy(&mut &server, &mut &*client);
                let _closed = client.shutdown(Shutdown::Both);
            });
            let _ended = self.forward_requests(BufReader::new(client), &server);
            server.shutdown(Shutdown::Write)
        })
    }

    /// The clients under test always announce the length of a body.
    fn forward_requests(&self, mut client: impl BufRead, mut server: &TcpStream) -> io::Result<()> {
        let mut buffer = vec![0; 1 << 18];
        loop {
            let mut head = String::new();
            while !head.ends_with("\r\n\r\n") {
                if client.read_line(&mut head)? == 0 {
                    return Ok(());
                }
            }
            self.record(head.lines().next().unwrap_or_default());
            server.write_all(head.as_bytes())?;
            let mut body = (&mut client).take(content_length(&head));
            while let count @ 1.. = body.read(&mut buffer)? {
                server.write_all(&buffer[..count])?;
                self.state().uploaded_bytes += count as u64;
            }
        }
    }

    /// Returns when the request may be forwarded.
    fn record(&self, line: &str) {
        let mut state = self.state();
        state.requests.push(line.to_owned());
        let number = state.requests.len();
        let is_held = |state: &mut State| state.limit.is_some_and(|limit| number > limit);
        drop(self.released.wait_while(state, is_held).expect("no thread has panicked"));
    }
}

fn content_length(head: &str) -> u64 {
    let mut headers = head.lines().filter_map(|line| line.split_once(':'));
    let found = headers.find(|(name, _)| name.eq_ignore_ascii_case("content-length"));
    found.map_or(0, |(_, value)| value.trim().parse().expect("a length"))
}
