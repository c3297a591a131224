//! A network between devices and a server that does what networks do: it changes, loses, cuts and goes dark.

use std::{
    collections::HashMap,
    io::{self, Read, Take},
    net::{Shutdown, SocketAddr, TcpListener, TcpStream, UdpSocket},
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering},
    },
    thread,
    time::Duration,
};

/// Bytes of the largest datagram.
const LARGEST: usize = 65_536;

/// Bytes of those that most networks carry: Ethernet's, without the heads of IP and UDP.
const USUAL: usize = 1500 - 28;

/// How long those who wait for datagrams wait until they look whether they are still needed.
const LOOK: Duration = Duration::from_millis(50);

/// What a network does, which may be changed while it goes.
#[derive(Debug, Default)]
pub struct Habits {
    /// Of so many datagrams one is lost; of none, where it is 0.
    pub loses_one_of: AtomicU64,
    /// Devices come from another address after so many datagrams; never, where it is 0.
    pub moves_every: AtomicU64,
    /// Bytes of a datagram that comes through.
    pub largest: AtomicUsize,
    /// Nothing comes through.
    pub dark: AtomicBool,
    /// Bytes that go each way in a second; as many as will, where it is 0.
    pub bytes_per_second: AtomicU64,
    /// Datagrams that came through, and bytes in them.
    pub carried: AtomicU64,
    pub carried_bytes: AtomicU64,
    pub lost: AtomicU64,
    /// How often a device came from another address.
    pub moved: AtomicU64,
    ended: AtomicBool,
}

impl Habits {
    fn lets_through(&self, bytes: usize) -> bool {
        let number = self.carried.fetch_add(1, Ordering::Relaxed) + 1;
        let one_of = self.loses_one_of.load(Ordering::Relaxed);
        let largest = self.largest.load(Ordering::Relaxed);
        let lost = one_of > 0 && scatter(number).is_multiple_of(one_of)
            || bytes > largest
            || self.dark.load(Ordering::Relaxed);
        match lost {
            true => self.lost.fetch_add(1, Ordering::Relaxed),
            false => self.carried_bytes.fetch_add(bytes as u64, Ordering::Relaxed),
        };
        let pace = self.bytes_per_second.load(Ordering::Relaxed);
        if pace > 0 && !lost {
            thread::park_timeout(Duration::from_secs_f64(bytes as f64 / pace as f64));
        }
        !lost
    }
}

/// A number that follows from another in no order (splitmix64; Steele, Lea, Flood, 2014).
fn scatter(number: u64) -> u64 {
    let mixed = number.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

/// A network, which ends with this.
pub struct Network {
    /// Where devices find the server.
    pub address: String,
    pub habits: Arc<Habits>,
}

impl Drop for Network {
    fn drop(&mut self) {
        self.habits.ended.store(true, Ordering::Relaxed);
    }
}

impl Network {
    /// A network, of UDP alone, that leads to an address.
    pub fn to(server: &str) -> Self {
        let near = (0..8).find_map(|_| UdpSocket::bind(super::free_address()).ok()).expect("a port");
        let address = near.local_addr().expect("it is bound").to_string();
        let habits = Arc::new(Habits { largest: USUAL.into(), ..Habits::default() });
        let (server, of) = (server.parse().expect("an address"), habits.clone());
        thread::spawn(move || carry(&near, server, &of));
        Self { address, habits }
    }
}

/// Carries what devices send, and has a thread for each carry back what they are sent.
fn carry(near: &UdpSocket, server: SocketAddr, habits: &Arc<Habits>) {
    near.set_read_timeout(Some(LOOK)).expect("it is set");
    let mut ways: HashMap<SocketAddr, (Arc<UdpSocket>, u64)> = HashMap::new();
    let mut datagram = vec![0; LARGEST];
    while !habits.ended.load(Ordering::Relaxed) {
        let Ok((bytes, from)) = near.recv_from(&mut datagram) else { continue };
        let every = habits.moves_every.load(Ordering::Relaxed);
        let worn = ways.get(&from).is_some_and(|(_, sent)| every > 0 && *sent >= every);
        if worn {
            habits.moved.fetch_add(1, Ordering::Relaxed);
            ways.remove(&from);
        }
        let (way, sent) = ways.entry(from).or_insert_with(|| {
            let way = Arc::new(UdpSocket::bind("127.0.0.1:0").expect("a port"));
            way.connect(server).expect("an address");
            way.set_read_timeout(Some(LOOK)).expect("it is set");
            let (back, near) = (Arc::downgrade(&way), near.try_clone().expect("a socket"));
            let habits = habits.clone();
            thread::spawn(move || carry_back(&back, &near, from, &habits));
            (way, 0)
        });
        *sent += 1;
        if habits.lets_through(bytes) {
            // Nobody listens there for now, perhaps.
            let _lost = way.send(&datagram[..bytes]);
        }
    }
}

/// As long as the device comes that way: what is sent to where it was before goes nowhere.
fn carry_back(way: &Weak<UdpSocket>, near: &UdpSocket, to: SocketAddr, habits: &Habits) {
    let mut datagram = vec![0; LARGEST];
    while let Some(way) = way.upgrade() {
        match way.recv(&mut datagram) {
            Ok(bytes) if habits.lets_through(bytes) => {
                let _lost = near.send_to(&datagram[..bytes], to);
            }
            Ok(_) => {}
            Err(error) if is_passing(&error) => {}
            Err(error) => panic!("the network breaks: {error}"),
        }
    }
}

fn is_passing(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut | io::ErrorKind::ConnectionRefused
    )
}

/// What becomes of a connection.
#[derive(Clone, Copy, PartialEq)]
pub enum Fate {
    Breaks,
    Stalls,
}

/// What went through a [`relay`].
#[derive(Debug, Default)]
pub struct Relayed {
    /// Both ways, of connections that have met their fate or ended.
    pub bytes: AtomicU64,
    pub fates: AtomicU64,
}

/// Has each TCP connection to `address` go through until so many bytes of it have, one way.
pub fn relay(address: &str, server: &str, bytes: u64, fate: Fate) -> Arc<Relayed> {
    relay_in_turn(address, vec![server.to_owned()], bytes, fate)
}

/// The same as a load balancer, which gives each connection to the next server.
pub fn relay_in_turn(address: &str, servers: Vec<String>, bytes: u64, fate: Fate) -> Arc<Relayed> {
    let near = TcpListener::bind(address).expect("it is free");
    let relayed = Arc::new(Relayed::default());
    let all = relayed.clone();
    thread::spawn(move || {
        for (near, server) in near.incoming().flatten().zip(servers.iter().cycle()) {
            let Ok(far) = TcpStream::connect(server) else { continue };
            let pairs = [(near.try_clone(), far.try_clone()), (Ok(far), Ok(near))];
            for (from, into) in pairs {
                let (from, into, all) = (from.expect("a socket"), into.expect("a socket"), all.clone());
                thread::spawn(move || pass_on(from.take(bytes), into, fate, &all));
            }
        }
    });
    relayed
}

fn pass_on(mut from: Take<TcpStream>, mut into: TcpStream, fate: Fate, relayed: &Relayed) {
    let most = from.limit();
    let _ended = io::copy(&mut from, &mut into);
    relayed.bytes.fetch_add(most - from.limit(), Ordering::Relaxed);
    relayed.fates.fetch_add(u64::from(from.limit() == 0), Ordering::Relaxed);
    if fate == Fate::Stalls {
        // Until the test ends.
        loop {
            thread::park();
        }
    }
    // All that was counted arrives: the other way ends when its receiver has seen this end.
    let _gone = into.shutdown(Shutdown::Write);
}

/// A TCP relay to `server`. Returns its address, and the bytes that have passed it in both directions.
pub fn counting_relay(server: &str) -> (String, Arc<AtomicU64>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let (address, server) = (listener.local_addr().expect("it is bound").to_string(), server.to_owned());
    let passed = Arc::new(AtomicU64::new(0));
    let counted = passed.clone();
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let Ok(server) = TcpStream::connect(&server) else { continue };
            let (client, server) = (Arc::new(client), Arc::new(server));
            for (from, to) in [(client.clone(), server.clone()), (server, client)] {
                let counted = counted.clone();
                thread::spawn(move || {
                    let (mut buffer, _unset) = (vec![0; LARGEST], to.set_nodelay(true));
                    while let Ok(count @ 1..) = (&*from).read(&mut buffer) {
                        counted.fetch_add(count as u64, Ordering::Relaxed);
                        if io::Write::write_all(&mut &*to, &buffer[..count]).is_err() {
                            break;
                        }
                    }
                    let _closed = to.shutdown(Shutdown::Write);
                });
            }
        }
    });
    (address, passed)
}
