//! `hf` on networks that stall connections, need an HTTP proxy, or let only the web port through.

use crate::common::{
    devices::{Device, PASSWORD, World, feed, hf},
    door::{call, pair},
    eventually, free_address,
    nginx::Nginx,
    noise, possible,
};
use holdfast_client_link::{Route, TUNNEL_PATH, Transport};
use holdfast_proto::sync::{Pair, call::Call};
use serde_json::json;
use std::{
    fs,
    io::{self, Read, Write},
    net::{Shutdown, TcpListener, TcpStream},
    process::Command,
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering::SeqCst},
    },
    thread,
};

/// Runs `handle` in a thread for each connection, and returns the address.
fn serve(handle: impl Fn(TcpStream) -> io::Result<()> + Send + Sync + 'static) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let (address, handle) = (listener.local_addr().expect("an address").to_string(), Arc::new(handle));
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let handle = handle.clone();
            thread::spawn(move || (*handle)(client));
        }
    });
    address
}

/// Copies the pieces that `passes` accepts, and drops the others.
fn copy(mut from: &TcpStream, mut to: &TcpStream, passes: &impl Fn(&[u8]) -> bool) {
    let mut buffer = [0; 16 << 10];
    while let Ok(count @ 1..) = from.read(&mut buffer) {
        if passes(&buffer[..count]) && to.write_all(&buffer[..count]).is_err() {
            break;
        }
    }
    if passes(&[]) {
        let _closed = to.shutdown(Shutdown::Both);
    }
}

fn relay(client: &TcpStream, server: &TcpStream, passes: impl Fn(&[u8]) -> bool + Sync) -> io::Result<()> {
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    thread::scope(|scope| {
        scope.spawn(|| copy(client, server, &passes));
        copy(server, client, &passes);
    });
    Ok(())
}

fn read_head(mut stream: &TcpStream) -> io::Result<String> {
    let (mut head, mut byte) = (String::new(), [0]);
    while !head.ends_with("\r\n\r\n") {
        stream.read_exact(&mut byte)?;
        head.push(char::from(byte[0]));
    }
    Ok(head)
}

fn respond(mut client: &TcpStream, status: &str, body: &str) -> io::Result<()> {
    write!(client, "HTTP/1.1 {status}\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}", body.len())
}

fn new_device(world: &World, transport: Option<&'static str>) -> Device {
    let (home, root) = (world.dir.path().join("home"), world.dir.path().join("laptop"));
    Device { home, root, daemon: None, transport }
}

fn login(device: &Device, server: &str, more: &[&str]) -> Command {
    let mut command = device.command(&["login", server, "--user", "alice", "--password-stdin"]);
    command.args(more);
    command
}

/// Whether a login succeeds, and all that it prints.
fn outcome(login: Command) -> (bool, String) {
    let output = feed(login, PASSWORD);
    (output.status.success(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

#[test]
fn an_upload_that_stalls_in_a_relay_goes_on_over_a_new_connection() {
    const STALL_AFTER: usize = 300_000;
    let world = World::new();
    let passed = Arc::new(AtomicUsize::new(0));
    let (gateway, counted) = (world.sync.clone(), passed.clone());
    let address = serve(move |client| {
        // All connections that are open at that point stay open, and swallow their bytes.
        let is_later = counted.load(SeqCst) >= STALL_AFTER;
        let passes = |bytes: &[u8]| is_later || counted.fetch_add(bytes.len(), SeqCst) < STALL_AFTER;
        relay(&client, &TcpStream::connect(&gateway)?, passes)
    });
    let mut device = new_device(&world, Some("tcp"));
    device.login(&address, "alice", "laptop");
    device.run(&["spaces", "create", "docs"]);
    device.run(&["sync", "add", "docs", &device.path("")]);
    let film = noise(1, 1_500_000);
    fs::write(device.path("film"), &film).expect("it is written");
    device.start_as(Command::new(hf()).arg("daemon").env("HF_STALL_SECONDS", "2"));
    eventually("the relay stalls", || passed.load(SeqCst) >= STALL_AFTER);
    eventually("the file arrives", || device.output(&["cat", "docs/film"]).stdout == film);
    assert!(device.log().contains("connection stalled"), "{}", device.log());
}

#[test]
fn cat_resumes_when_its_connection_breaks_after_some_progress() {
    let world = World::new();
    let gateway = world.sync.clone();
    let address = serve(move |client| {
        let (server, passed) = (TcpStream::connect(&gateway)?, AtomicUsize::new(0));
        relay(&client, &server, |bytes| {
            passed.fetch_add(bytes.len(), SeqCst) < 3 << 20 || client.shutdown(Shutdown::Both).is_ok()
        })
    });
    let (device, film) = (new_device(&world, Some("tcp")), noise(1, 8 << 20));
    device.login(&address, "alice", "laptop");
    device.run(&["spaces", "create", "docs"]);
    world.client().put("/docs/film", &film);
    let output = device.output(&["cat", "docs/film"]);
    assert!(output.status.success() && output.stdout == film, "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn hf_connects_through_a_proxy_with_credentials_and_explains_refusals() {
    const NAME: &str = "files.example.test:9002";
    let world = World::new();
    let (gateway, tunnels) = (world.sync.clone(), Arc::new(AtomicUsize::new(0)));
    let counted = tunnels.clone();
    let proxy = serve(move |mut client| {
        let head = read_head(&client)?;
        // "ada:s@cret"
        if !head.contains(": Basic YWRhOnNAY3JldA==\r\n") {
            return respond(&client, "407 Proxy Authentication Required", "");
        } else if !head.starts_with(&format!("CONNECT {NAME} HTTP/1.1\r\n")) {
            return respond(&client, "403 Forbidden", "");
        }
        counted.fetch_add(1, SeqCst);
        client.write_all(b"HTTP/1.1 200 Connection established\r\n\r\n")?;
        relay(&client, &TcpStream::connect(&gateway)?, |_| true)
    });
    let (right, wrong) = (format!("http://ada:s%40cret@{proxy}"), format!("http://ada:secret@{proxy}"));
    let (mut device, closed) = (new_device(&world, Some("tcp")), free_address());
    for server in [closed.clone(), format!("http://{closed}"), format!("https://{closed}")] {
        for (url, expected) in [(&wrong, "user name and password (407)"), (&right, "does not allow")] {
            let mut command = login(&device, &server, &["--proxy", url]);
            command.env("HF_LOG", "debug");
            let (is_done, said) = outcome(command);
            assert!(!is_done && said.contains(expected), "{server}: {said}");
            assert!(!said.contains("cret") && !said.contains("YWRh"), "{server}: {said}");
        }
    }

    device.transport = None;
    let mut from_environment = login(&device, NAME, &[]);
    from_environment.env("HTTPS_PROXY", &right).env_remove("NO_PROXY").env_remove("no_proxy");
    let (is_done, said) = outcome(from_environment);
    assert!(is_done && said.contains("--proxy") && !said.contains("cret"), "{said}");

    let (is_done, said) = outcome(login(&device, NAME, &["--proxy", &right]));
    assert!(is_done, "{said}");
    let before = tunnels.load(SeqCst);
    assert_eq!(device.json(&["whoami"])["proxy"], format!("http://{proxy}"));
    assert!(tunnels.load(SeqCst) > before);

    // Outside the proxy's network, the direct way is taken.
    let (is_done, said) = outcome(login(&device, &world.sync, &["--proxy", &closed]));
    assert!(is_done, "{said}");
}

/// An HTTP reverse proxy that reports `source` as the client's address, and answers the discovery request itself. It
/// keeps the bytes of upgraded connections in `seen`.
fn ingress(web: &str, source: &'static str, discovery: String, seen: Arc<Mutex<Vec<u8>>>) -> String {
    const BINARY_FRAME: u8 = 0x82;
    let web = web.to_owned();
    let address = serve(move |mut client| {
        let head = read_head(&client)?;
        if !head.starts_with(&format!("GET {TUNNEL_PATH} ")) {
            return respond(&client, "200 OK", &discovery);
        }
        let mut server = TcpStream::connect(&web)?;
        server.write_all(format!("{}\r\nX-Forwarded-For: {source}\r\n\r\n", head.trim_end()).as_bytes())?;
        let answer = read_head(&server)?;
        client.write_all(answer.as_bytes())?;
        let mut first = [0];
        if !answer.starts_with("HTTP/1.1 101 ") || client.peek(&mut first)? == 0 || first != [BINARY_FRAME] {
            return Ok(());
        }
        relay(&client, &server, |bytes| {
            seen.lock().expect("a lock").extend_from_slice(bytes);
            true
        })
    });
    format!("http://{address}")
}

#[test]
fn hf_syncs_through_an_ingress_when_the_sync_port_is_filtered() {
    const TEXT: &str = "only the two ends may read this";
    let mut world = World::new();
    let [desk] = world.devices(["desk"]);
    let filtered = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = filtered.local_addr().expect("an address").to_string();
    let discovery = json!({ "address": address, "fingerprint": desk.json(&["whoami"])["fingerprint"] });
    let seen = Arc::new(Mutex::new(Vec::new()));
    let url = ingress(world.web(), "192.0.2.1", discovery.to_string(), seen.clone());

    let mut laptop = new_device(&world, None);
    laptop.login(&url, "alice", "laptop");
    laptop.run(&["sync", "add", "docs", &laptop.path("")]);
    laptop.start();
    let film = noise(2, 1_000_000);
    fs::write(laptop.path("film"), &film).expect("it is written");
    desk.write("note", TEXT);
    eventually("the upload arrives", || fs::read(desk.path("film")).is_ok_and(|read| read == film));
    eventually("the download arrives", || {
        fs::read_to_string(laptop.path("note")).is_ok_and(|read| read == TEXT)
    });

    let seen = seen.lock().expect("a lock").clone();
    assert!(seen.len() > film.len());
    assert_eq!(memchr::memmem::find(&seen, TEXT.as_bytes()), None);
    let account = fs::read_to_string(laptop.home.join("account.json")).expect("the account");
    assert!(account.contains("\"needed_web\": true"));
    assert_eq!(world.server.take().expect("it runs").stop(), Some(0));
    let log = fs::read_to_string(world.data().with_extension("log")).expect("the log");
    assert!(!log.contains("shutdown timed out"), "{log}");
}

#[tokio::test]
async fn the_web_port_limits_logins_by_the_forwarded_address_and_refuses_other_requests() {
    let world = World::with(&["--trusted-proxy", "127.0.0.1"]);
    let connect = async |source: &'static str| {
        let web = Some(ingress(world.web(), source, String::new(), Arc::default()));
        Route { web, ..Route::default() }.connect(None, Some(Transport::Web)).await.expect("it answers")
    };
    let refusal = async |password: &str| {
        let (user, device) = ("alice".into(), "a device".into());
        let login = Call::Pair(Pair { user, device, password: password.into(), ..Pair::default() });
        call(&connect("192.0.2.1").await, login).await.expect_err("it is refused").to_string()
    };
    for _ in 0..10 {
        refusal("a wrong guess").await;
    }
    assert!(refusal(PASSWORD).await.contains("too many wrong passwords"));
    pair(&connect("192.0.2.2").await, "alice").await;

    let key = "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n";
    let upgrade = format!("Connection: keep-alive, Upgrade\r\nUpgrade: websocket\r\n{key}");
    for (headers, expected) in [
        (upgrade.clone(), "s3pPLMBiTxaQ9kYGzzhZRbK+xOo="),
        (key.to_owned(), "HTTP/1.1 400 "),
        (format!("{upgrade}Origin: https://other.example.org\r\n"), "HTTP/1.1 403 "),
    ] {
        let mut socket = TcpStream::connect(world.web()).expect("it listens");
        write!(socket, "GET {TUNNEL_PATH} HTTP/1.1\r\nHost: files\r\n{headers}\r\n").expect("it is sent");
        let head = read_head(&socket).expect("an answer");
        assert!(head.contains(expected), "{head}");
    }
}

#[test]
fn the_web_port_works_over_https_once_its_certificate_is_trusted() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let made = rcgen::generate_simple_self_signed(vec!["127.0.0.1".to_owned()]).expect("a certificate");
    let write = |name: &str, kind: &str, der: Vec<u8>| -> &'static str {
        let path = dir.path().join(name);
        fs::write(&path, pem::encode(&pem::Pem::new(kind, der))).expect("a file");
        path.display().to_string().leak()
    };
    let certificate = write("cert.pem", "CERTIFICATE", made.cert.der().to_vec());
    let key = write("key.pem", "PRIVATE KEY", made.signing_key.serialize_der());
    let world = World::with(vec!["--tls-cert", certificate, "--tls-key", key].leak());
    let device = new_device(&world, Some("web"));
    let port = world.web().rsplit(':').next().expect("a port");
    let mut trusting = login(&device, &format!("https://127.0.0.1:{port}"), &[]);
    trusting.env("SSL_CERT_FILE", certificate);
    let (is_done, said) = outcome(trusting);
    assert!(is_done, "{said}");
    let said = device.refused(&["spaces"]);
    assert!(said.contains("(web port): this computer does not trust the authority"), "{said}");
}

#[test]
fn hf_connects_through_a_socks_proxy_that_resolves_names() {
    let world = World::new();
    let (web, sync, hosts) = (world.web().to_owned(), world.sync.clone(), Arc::new(Mutex::new(Vec::new())));
    let asked = hosts.clone();
    // RFC 1928, with the user name and the password of RFC 1929.
    let proxy = serve(move |client| {
        let take = |count: usize| {
            let mut bytes = vec![0; count];
            (&client).read_exact(&mut bytes).map(|()| bytes)
        };
        let counted = || take(take(1)?[0].into());
        let _methods = (take(1)?, counted()?);
        (&client).write_all(&[5, 2])?;
        let is_known = (take(1)?, counted()?, counted()?) == (vec![1], b"ada".to_vec(), b"secret".to_vec());
        (&client).write_all(&[1, u8::from(!is_known)])?;
        if !is_known || take(4)? != [5, 1, 0, 3] {
            return Ok(());
        }
        let (host, port) = (counted()?, take(2)?);
        asked.lock().expect("a lock").push(host);
        (&client).write_all(&[5, 0, 0, 1, 0, 0, 0, 0, 0, 0])?;
        relay(&client, &TcpStream::connect(if port == [0, 80] { &web } else { &sync })?, |_| true)
    });
    let device = new_device(&world, None);
    let (is_done, said) =
        outcome(login(&device, "localhost:1", &["--proxy", &format!("socks5://ada:wrong@{proxy}")]));
    assert!(!is_done && said.contains("cannot use the proxy socks5://") && !said.contains("wrong"), "{said}");
    for server in ["localhost:1", "http://localhost"] {
        let (is_done, said) =
            outcome(login(&device, server, &["--proxy", &format!("socks5://ada:secret@{proxy}")]));
        assert!(is_done, "{server}: {said}");
        device.run(&["spaces"]);
        assert!(
            std::mem::take(&mut *hosts.lock().expect("a lock")).contains(&b"localhost".to_vec()),
            "{server}"
        );
    }
}

#[test]
fn hf_shows_a_client_certificate_to_a_reverse_proxy() {
    let world = World::new();
    let file = |name: &str| world.dir.path().join(name).display().to_string();
    for name in ["web", "client"] {
        let made = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).expect("a certificate");
        fs::write(file(&format!("{name}.pem")), made.cert.pem()).expect("it is written");
        // As an editor on Windows saves it.
        let key = made.signing_key.serialize_pem();
        let key = if name == "client" { format!("\u{feff}{}", key.replace('\n', "\r\n")) } else { key };
        fs::write(file(&format!("{name}.key")), key).expect("it is written");
    }
    let address = free_address();
    let site = format!(
        "server {{ listen {address} ssl; ssl_certificate web.pem; ssl_certificate_key web.key;
            ssl_client_certificate client.pem; ssl_verify_client on;
            location / {{ proxy_pass http://{}; proxy_http_version 1.1; proxy_set_header Host $http_host;
                proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection upgrade; }} }}",
        world.web()
    );
    let Some(_nginx) = possible("starting nginx", Nginx::with_site(world.dir.path(), address.clone(), &site))
    else {
        return;
    };
    let (device, url) = (new_device(&world, Some("web")), format!("https://{address}"));
    let log_in = |options: &[&str]| {
        let mut command = login(&device, &url, options);
        command.env("SSL_CERT_FILE", file("web.pem"));
        outcome(command)
    };
    for (options, expected) in [
        (&[][..], "--client-cert"),
        (&["--client-cert", &file("client.pem")], "no private key"),
        (&["--client-cert", &file("client.pem"), "--client-key", &file("web.key")], "does not belong"),
    ] {
        let (is_done, said) = log_in(options);
        assert!(!is_done && said.contains(expected), "{said}");
    }
    let (is_done, said) =
        log_in(&["--client-cert", &file("client.pem"), "--client-key", &file("client.key")]);
    assert!(is_done, "{said}");
    let later = device.command(&["spaces"]).env("SSL_CERT_FILE", file("web.pem")).output().expect("it ends");
    assert!(later.status.success(), "{}", String::from_utf8_lossy(&later.stderr));
}
