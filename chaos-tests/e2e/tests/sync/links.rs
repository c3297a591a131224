//! Links for those who are no users, with curl as the browser.

use crate::common;
use common::devices::{Device, PASSWORD, World, feed};
use std::{
    fs,
    io::{Read, Write},
    net::TcpStream,
    process::Command,
};

/// What curl got: the status, the headers and the body.
struct Got {
    status: String,
    headers: String,
    body: Vec<u8>,
}

impl Got {
    fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    fn header(&self, name: &str) -> Option<&str> {
        let named = |line: &&str| line.split_once(':').is_some_and(|(n, _)| n.eq_ignore_ascii_case(name));
        self.headers.lines().find(named).and_then(|line| Some(line.split_once(':')?.1.trim()))
    }
}

fn curl(args: &[&str]) -> Got {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (head, body) = (dir.path().join("head"), dir.path().join("body"));
    let mut curl = Command::new("curl");
    curl.args(["--silent", "--path-as-is", "--write-out", "%{http_code}", "--dump-header"]).arg(&head);
    let output = curl.arg("--output").arg(&body).args(args).output().expect("curl is installed");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Got {
        status: String::from_utf8(output.stdout).expect("text"),
        headers: fs::read_to_string(head).expect("headers"),
        body: fs::read(body).unwrap_or_default(),
    }
}

fn create(device: &Device, args: &[&str]) -> String {
    let url = device.run(&[&["link", "create"], args].concat());
    url.trim().to_owned()
}

fn a_space() -> (World, Device) {
    let world = World::new();
    let [a] = world.devices(["laptop"]);
    a.write("team/plan.txt", "the plan");
    a.write("team/more/<b>.html", "<script>alert(1)</script>");
    a.write("secret.txt", "not for you");
    fs::write(a.root.join("team/large"), common::noise(5, 3_000_000)).expect("it is written");
    a.wait();
    (world, a)
}

#[test]
fn a_file_is_downloaded_by_whoever_has_its_link() {
    let (_world, a) = a_space();
    let url = create(&a, &["docs/team/large"]);
    let page = curl(&[&url]);
    assert_eq!(page.status, "200");
    assert!(page.text().contains("3\u{a0}000\u{a0}000 bytes"), "{}", page.text());
    assert!(
        page.header("content-security-policy").is_some_and(|policy| policy.contains("default-src 'none'"))
    );
    assert_eq!(page.header("referrer-policy"), Some("no-referrer"));
    let file = curl(&[&format!("{url}/large")]);
    assert!(file.body == common::noise(5, 3_000_000), "{}", file.status);
    assert_eq!(file.header("content-disposition"), Some("attachment; filename*=UTF-8''large"));
    assert_eq!(file.header("content-type"), Some("application/octet-stream"));
    let head = curl(&["--head", &format!("{url}/large")]);
    assert_eq!((head.status.as_str(), head.header("content-length")), ("200", Some("3000000")));
    // It goes where the file goes, and shows what the file is by then.
    fs::rename(a.root.join("team"), a.root.join("crew")).expect("it is moved");
    a.wait();
    fs::rename(a.root.join("crew/large"), a.root.join("huge")).expect("it is moved");
    a.wait();
    fs::write(a.root.join("huge"), "small").expect("it is written");
    a.wait();
    assert_eq!(curl(&[&format!("{url}/huge")]).text(), "small");
    // It ends with the file, and by its name.
    let other = create(&a, &["docs/huge"]);
    let list = a.run(&["link", "list", "docs"]);
    assert_eq!(list.lines().filter(|line| line.contains("docs/huge")).count(), 2, "{list}");
    for line in list.lines() {
        a.run(&["link", "remove", "docs", line.split(' ').next().expect("a name")]);
    }
    assert_eq!(a.run(&["link", "list", "docs"]), "");
    for url in [url, other] {
        assert_eq!(curl(&[&format!("{url}/huge")]).status, "404");
    }
    assert!(
        a.refused(&["link", "create", "docs/nothing"]).contains("the file, folder or link does not exist")
    );
}

#[test]
fn a_link_to_what_was_deleted_opens_nothing_that_gets_its_name() {
    let (_world, a) = a_space();
    let url = create(&a, &["docs/secret.txt"]);
    fs::remove_file(a.root.join("secret.txt")).expect("it is there");
    a.wait();
    assert_eq!(curl(&[&url]).status, "404");
    fs::rename(a.root.join("team/plan.txt"), a.root.join("secret.txt")).expect("it is free");
    a.wait();
    assert_eq!(curl(&[&url]).status, "404");
    assert_eq!(curl(&[&format!("{url}/secret.txt")]).status, "404");
    // Where even its history is gone, so is what led to it.
    let url = create(&a, &["docs/team/large"]);
    fs::remove_file(a.root.join("team/large")).expect("it is there");
    a.wait();
    a.run(&["trash", "docs", "--empty"]);
    a.write("team/large", "salaries");
    a.wait();
    assert_eq!(curl(&[&format!("{url}/large")]).status, "404");
}

#[test]
fn a_page_of_many_names_leads_to_the_next() {
    let world = World::new();
    let [a] = world.devices(["laptop"]);
    let client = world.client();
    (0..1001).for_each(|number| client.put(&format!("/docs/many/{number:04}"), b""));
    let url = create(&a, &["docs/many"]);
    let first = curl(&[&url]).text();
    assert!(
        first.contains(">0999<")
            && !first.contains(">1000<")
            && first.contains("<a href=\"?after=0999\">More")
    );
    let next = curl(&[&format!("{url}?after=0999")]).text();
    assert!(next.contains(">1000<") && !next.contains(">0999<") && !next.contains("More"), "{next}");
}

#[test]
fn a_directorys_link_leads_to_what_is_in_it_and_nowhere_else() {
    let (world, a) = a_space();
    let url = create(&a, &["docs/team"]);
    let page = curl(&[&url]);
    for name in [">plan.txt<", ">more<", ">large<"] {
        assert!(page.text().contains(name), "{name}: {}", page.text());
    }
    assert!(!page.text().contains("secret"));
    assert_eq!(curl(&[&format!("{url}/plan.txt")]).text(), "the plan");
    // What somebody stored is handed out, never shown.
    let inner = curl(&[&format!("{url}/more/")]);
    assert!(inner.text().contains("&lt;b&gt;.html") && !inner.text().contains("<b>"), "{}", inner.text());
    let file = curl(&[&format!("{url}/more/%3Cb%3E.html")]);
    assert_eq!(file.text(), "<script>alert(1)</script>");
    assert_eq!(file.header("content-type"), Some("application/octet-stream"));
    assert_eq!(file.header("x-content-type-options"), Some("nosniff"));
    for out in ["../secret.txt", "..%2fsecret.txt", "/secret.txt", "%2fsecret.txt", "plan.txt/", "."] {
        let got = curl(&[&format!("{url}/{out}")]);
        assert!(!got.text().contains("not for you"), "{out}: {}", got.text());
    }
    // Another secret, another space's name, other methods.
    let (before, secret) = url.rsplit_once('/').expect("a secret");
    let other: String = secret.chars().rev().collect();
    for wrong in [
        format!("{before}/{other}"),
        url.replace("/docs/", "/none/"),
        format!("{before}/"),
        format!("{before}/x"),
    ] {
        assert_eq!(curl(&[&wrong]).status, "404", "{wrong}");
    }
    for method in ["PUT", "DELETE", "POST"] {
        assert_eq!(curl(&["--request", method, &format!("{url}/plan.txt")]).status, "405");
    }
    // Whoever made it may not read any more: nor may anybody by it.
    world.operate(&["user", "disable", "alice"]);
    assert_eq!(curl(&[&url]).status, "404");
    world.operate(&["user", "enable", "alice"]);
    assert_eq!(curl(&[&url]).status, "200");
    // No log has what opens it.
    let log = common::log_of(&world.data());
    assert!(!log.contains(secret));
}

#[test]
fn a_link_with_a_password_opens_to_who_has_both() {
    let (world, a) = a_space();
    let made = feed(a.command(&["link", "create", "docs/team", "--password"]), PASSWORD);
    assert!(made.status.success());
    let url = String::from_utf8(made.stdout).expect("text").trim().to_owned();
    let jar = world.dir.path().join("cookies").display().to_string();
    let asked = curl(&[&url]);
    assert_eq!(asked.status, "403");
    assert!(asked.text().contains("type=\"password\"") && !asked.text().contains("plan"), "{}", asked.text());
    assert_eq!(curl(&[&format!("{url}/plan.txt")]).status, "403");
    let say = |password: &str| format!("password={}", password.replace(' ', "+"));
    let wrong = curl(&["--data", &say("wrong horse"), &url]);
    assert!(wrong.text().contains("not the password") && wrong.header("set-cookie").is_none());
    let right = curl(&["--cookie-jar", &jar, "--data", &say(PASSWORD), &url]);
    assert_eq!((right.status.as_str(), right.header("location").is_some()), ("303", true));
    assert!(right.header("set-cookie").is_some_and(|cookie| cookie.contains("HttpOnly; SameSite=Strict")));
    assert_eq!(curl(&["--cookie", &jar, &format!("{url}/plan.txt")]).text(), "the plan");
    // Nor by many guesses at once, while others come and go as ever. Each lacks its last byte until all are that far.
    let (host, path) = url.trim_start_matches("http://").split_once('/').expect("an address");
    let head = format!("POST /{path} HTTP/1.1\r\nHost: {host}\r\nContent-Length: 10\r\n\r\npassword=");
    let mut guesses: Vec<TcpStream> =
        (0..24).map(|_| TcpStream::connect(host).expect("it listens")).collect();
    guesses.iter_mut().for_each(|guess| guess.write_all(head.as_bytes()).expect("it is sent"));
    guesses.iter_mut().zip(b'a'..).for_each(|(guess, last)| guess.write_all(&[last]).expect("it is sent"));
    assert_eq!(curl(&["--cookie", &jar, &format!("{url}/plan.txt")]).text(), "the plan");
    let status = |mut guess: TcpStream| {
        let mut line = [0; 12];
        guess.read_exact(&mut line).expect("it is answered");
        String::from_utf8_lossy(&line[9..]).into_owned()
    };
    let statuses: std::collections::BTreeSet<String> = guesses.into_iter().map(status).collect();
    assert_eq!(Vec::from_iter(statuses), ["403", "503"], "some are tried, and the others are not");
    // A form that does not end costs its sender alone.
    let huge = format!("password={}", "x".repeat(100_000));
    assert_eq!(curl(&["--data", &huge, &url]).status, "403");
}

#[test]
fn who_guesses_at_a_links_password_is_shut_out_and_nobody_else() {
    let (_world, a) = a_space();
    let made = feed(a.command(&["link", "create", "docs/team", "--password"]), PASSWORD);
    let url = String::from_utf8(made.stdout).expect("text").trim().to_owned();
    let say = |from: &str, password: &str| {
        curl(&["--interface", from, "--data-urlencode", &format!("password={password}"), &url])
    };
    for guess in 0..10 {
        assert_eq!(say("127.0.0.2", &format!("guess {guess}")).status, "403");
    }
    // Nor does it learn that it was right.
    let refused = say("127.0.0.2", PASSWORD);
    assert!(refused.status == "429" && refused.header("retry-after").is_some(), "{}", refused.status);
    assert!(refused.text().contains("too many wrong passwords") && refused.header("set-cookie").is_none());
    assert_eq!(say("127.0.0.3", PASSWORD).status, "303");
}

#[test]
fn a_download_goes_on_from_where_it_broke_as_long_as_the_link_is_there() {
    let (_world, a) = a_space();
    let all = common::noise(6, 40 << 20);
    fs::write(a.root.join("team/film"), &all).expect("it is written");
    a.wait();
    let url = create(&a, &["docs/team", "--expires", "2s"]);
    let slowly = |url: &str, to: &str| {
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--fail", "--limit-rate", "10M", "--output"]).arg(a.home.join(to));
        curl.arg(format!("{url}/film")).spawn().expect("curl is installed")
    };
    // What was begun in time is let finish.
    assert!(slowly(&url, "expired").wait().expect("it ends").success());
    assert!(fs::read(a.home.join("expired")).expect("it is there") == all);
    assert_eq!(curl(&[&format!("{url}/film")]).status, "404");
    // What was taken back is not.
    let url = create(&a, &["docs/team"]);
    let mut download = slowly(&url, "removed");
    common::eventually("it has begun", || {
        fs::metadata(a.home.join("removed")).is_ok_and(|file| file.len() > 0)
    });
    let list = a.run(&["link", "list", "docs"]);
    let name = list.lines().last().and_then(|line| line.split(' ').next()).expect("a name");
    a.run(&["link", "remove", "docs", name]);
    assert!(!download.wait().expect("it ends").success());
    let came = fs::read(a.home.join("removed")).expect("a part");
    assert!(came.len() < all.len() && all.starts_with(&came));
    // By another link, the rest of it.
    let url = create(&a, &["docs/team"]);
    let rest = curl(&["--range", &format!("{}-", came.len()), &format!("{url}/film")]);
    assert_eq!(rest.status, "206");
    assert!([came, rest.body].concat() == all);
    assert_eq!(curl(&["--range", "99999999-", &format!("{url}/film")]).status, "416");
}

#[test]
fn a_link_ends_with_its_time_or_its_downloads() {
    let (_world, a) = a_space();
    let twice = create(&a, &["docs/team/plan.txt", "--max-downloads", "2"]);
    let file = format!("{twice}/plan.txt");
    assert!(curl(&[&twice]).text().contains("2 more times"));
    assert_eq!(curl(&["--head", &file]).status, "200", "looking is no download");
    // Each part would count: all of it comes.
    assert_eq!(curl(&["--range", "1-", &file]).status, "200");
    assert_eq!(curl(&[&file]).text(), "the plan");
    assert_eq!(curl(&[&file]).status, "410");
    assert!(a.run(&["link", "list", "docs"]).contains("0 downloads left"));
    let brief = create(&a, &["docs/team/plan.txt", "--expires", "1s"]);
    common::eventually("it ends", || curl(&[&brief]).status == "404");
    assert!(!a.run(&["link", "list", "docs"]).contains("until"));
    assert!(a.refused(&["link", "create", "docs/team", "--max-downloads", "0"]).contains("at least"));
    // Nobody makes links to what is another's.
    assert!(a.refused(&["link", "create", "nobodys/file"]).contains("you have no access to it"));
}

#[test]
fn behind_a_proxy_passwords_are_limited_by_client_and_the_cookie_is_secure() {
    let world = World::with(&["--trusted-proxy", "127.0.0.1", "--proxy-headers", "Forwarded"]);
    let [a] = world.devices(["laptop"]);
    a.write("plan.txt", "the plan");
    a.wait();
    let made = feed(a.command(&["link", "create", "docs/plan.txt", "--password"]), PASSWORD);
    let url = String::from_utf8(made.stdout).expect("text").trim().to_owned();
    let say = |client: &str, password: &str| {
        let header = format!("Forwarded: for={client};proto=https");
        curl(&["--header", &header, "--data-urlencode", &format!("password={password}"), &url])
    };
    for guess in 0..10 {
        assert_eq!(say("192.0.2.1", &format!("guess {guess}")).status, "403");
    }
    assert_eq!(say("192.0.2.1", PASSWORD).status, "429");
    assert!(
        say("192.0.2.2", PASSWORD).header("set-cookie").is_some_and(|cookie| cookie.ends_with("; Secure"))
    );
}
