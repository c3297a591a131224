//! Photos lists pictures and videos by the date taken, and the iOS app's gallery gets the same dates.

use super::{Engine, until};
use crate::{
    client::{Web, each, ok, refused, url},
    nextcloud::{App, entries},
};
use serde_json::{Value, json};

/// 2020-01-01T00:00:00Z
const NEW_YEAR: i64 = 1_577_836_800;
const DAY: i64 = 86_400;

/// A JPEG with nothing but the date taken, which is midnight of a day in January 2020.
fn jpeg(day: u8) -> Vec<u8> {
    let directories = b"MM\0*\0\0\0\x08\0\x01\x87\x69\0\x04\0\0\0\x01\0\0\0\x1a\0\0\0\0\
                        \0\x01\x90\x03\0\x02\0\0\0\x14\0\0\0\x2c\0\0\0\0";
    let date = format!("2020:01:{day:02} 00:00:00\0");
    [b"\xff\xd8\xff\xe1\0\x48Exif\0\0", directories.as_slice(), date.as_bytes(), b"\xff\xd9"].concat()
}

/// The paths of all pages, which have two photos each.
#[track_caller]
fn listed(web: &Web, query: &[(&str, &str)]) -> Vec<String> {
    let (mut paths, mut after) = (Vec::new(), String::new());
    loop {
        let page = ok(web.get("/photos", &[query, &[("limit", "2"), ("after", &after)]].concat()));
        paths.extend(each(&page["photos"], "path"));
        let Some(next) = page["next"].as_str() else { return paths };
        assert!(next != after && each(&page["photos"], "path").len() == 2, "{page}");
        after = next.to_owned();
    }
}

pub fn run(engine: &Engine) {
    let world = engine.world("photos");
    let (alice, bob) = (Web::alice(&world), Web::new_user(&world, "bob"));
    for (path, day) in
        [("a.jpg", 3), ("trip/b.JPG", 9), ("trip/c.jpg", 5), ("trip/d.jpg", 5), ("trip/e.jpg", 5)]
    {
        alice.put("docs", path, &jpeg(day));
    }
    for (path, day) in
        [("trip/private/2020/f.jpg", 7), ("trip/denied.jpg", 6), ("._a.jpg", 1), ("notes.txt", 1)]
    {
        alice.put("docs", path, &jpeg(day));
    }
    let modified_ms = ((NEW_YEAR + DAY) * 1000).to_string();
    let undated = [("space", "docs"), ("path", "trip/undated.png"), ("modified_ms", &modified_ms)];
    ok(alice.send("PUT", &url("/content", &undated), b"no picture"));

    let whole = [("space", "docs"), ("path", "")];
    let is_complete = |page: &Value| page["state"] == "complete";
    let page = until("all dates are read", || ok(alice.get("/photos", &whole)), is_complete);
    assert_eq!(page["photos"][0]["taken_ms"], (NEW_YEAR + 8 * DAY) * 1000);
    let newest = "trip/b.JPG trip/private/2020/f.jpg trip/denied.jpg trip/e.jpg trip/d.jpg trip/c.jpg a.jpg trip/undated.png";
    let newest: Vec<&str> = newest.split(' ').collect();
    assert_eq!(listed(&alice, &whole), newest);
    let fifth = ((NEW_YEAR + 4 * DAY) * 1000).to_string();
    let from = |order| listed(&alice, &[whole[0], whole[1], ("order", order), ("from_ms", &fifth)]);
    assert_eq!(from("newest"), newest[6..]);
    assert_eq!(from("oldest"), Vec::from_iter(newest[..6].iter().rev().copied()));
    assert_eq!(listed(&alice, &[whole[0], ("path", "trip/private")]), ["trip/private/2020/f.jpg"]);
    refused(alice.get("/photos", &[whole[0], whole[1], ("after", "x")]), 400);
    refused(bob.get("/photos", &whole), 404);

    // Nothing below waits for the index.
    ok(alice.json(
        "PUT",
        "/shares",
        json!({ "space": "docs", "path": "trip", "user": "bob", "role": "viewer" }),
    ));
    ok(alice.json("PUT", "/restrictions", json!({ "space": "docs", "path": "trip/private", "members": [] })));
    let resource = "arn:aws:s3:::docs/trip/denied.jpg";
    let deny = json!({ "Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": resource });
    let policy = json!({ "Version": "2012-10-17", "Statement": [deny] }).to_string();
    assert!(world.client().request("PUT", "/docs", &[("policy", "")], policy.as_bytes()).status < 300);
    ok(alice.json("POST", "/files/move", json!({ "space": "docs", "from": "trip/d.jpg", "to": "d.jpg" })));
    let spaces = each(&ok(bob.get("/spaces", &[])), "id");
    let share = spaces.iter().find(|id| id.starts_with("docs")).expect("the share");
    assert_eq!(listed(&bob, &[("space", share), ("path", "")]), ["b.JPG", "e.jpg", "c.jpg", "undated.png"]);
    for folder in ["private/2020", "private/missing"] {
        refused(bob.get("/photos", &[("space", share), ("path", folder)]), 404);
        refused(bob.get("/search/files", &[("q", "f"), ("space", share), ("folder", folder)]), 404);
        refused(bob.get("/search/files", &[("q", &format!("f in:{folder}"))]), 400);
    }
    check_gallery(&App::new(&bob, "bob"));
}

fn check_gallery(app: &App) {
    let date = "<d:prop><nc:metadata-photos-original_date_time/></d:prop>";
    let body = format!(
        "<d:searchrequest xmlns:d='DAV:' xmlns:nc='http://nextcloud.org/ns'><d:basicsearch><d:select>{date}</d:select>\
         <d:from><d:scope><d:href>/files/bob</d:href></d:scope></d:from><d:where><d:and><d:is-defined>{date}</d:is-defined>\
         <d:lt>{date}<d:literal>{}</d:literal></d:lt></d:and></d:where><d:orderby><d:order>{date}<d:descending/></d:order>\
         </d:orderby></d:basicsearch></d:searchrequest>",
        NEW_YEAR + 31 * DAY
    );
    let found = entries(&app.request("SEARCH", "/remote.php/dav", &[], body.as_bytes()));
    let found = found.iter().map(|entry| (entry.name(), entry.text("nc:metadata-photos-original_date_time")));
    let expected = [("b.JPG", 8), ("c.jpg", 4), ("e.jpg", 4), ("undated.png", 1)];
    assert_eq!(
        Vec::from_iter(found),
        expected.map(|(name, days)| (name, (NEW_YEAR + days * DAY).to_string()))
    );
}
