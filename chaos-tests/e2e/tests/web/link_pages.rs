//! The pages of download links: their order, data, language and thumbnails.

use crate::client::{Web, each, ok};
use holdfast_e2e::devices::World;
use serde_json::json;

/// An image of one pixel.
const GIF: &[u8] = b"GIF89a\x01\0\x01\0\x80\0\0\0\0\0\xff\xff\xff,\0\0\0\0\x01\0\x01\0\0\x02\x02D\x01\0;";

#[test]
fn a_linked_folder_is_shown_as_in_the_app() {
    let world = World::new();
    let (alice, stranger) = (Web::alice(&world), Web::stranger(world.web()));
    for name in ["10.gif", "2.gif", "1.gif", "z/a.pdf", ".DS_Store", "__MACOSX/1.gif"] {
        alice.put("docs", &format!("photos/{name}"), GIF);
    }
    let link = |downloads: Option<u32>| {
        let new = json!({ "space": "docs", "path": "photos", "kind": "download", "downloads": downloads });
        ok(alice.json("POST", "/links", new))["url_path"].as_str().expect("a path").to_owned()
    };
    let (open, limited) = (link(None), link(Some(1)));
    let browser = stranger.with("accept", "text/html");
    let get = |link: &str, rest: &str| browser.raw("GET", &format!("{link}{rest}"), b"");

    assert_eq!(each(&ok(get(&open, "?json"))["entries"], "name"), ["z", "1.gif", "2.gif", "10.gif"]);
    let file = ok(get(&open, "/2.gif?json"));
    assert_eq!((&file["previous"]["name"], &file["next"]["name"]), (&json!("1.gif"), &json!("10.gif")));
    let page = stranger.with("accept-language", "de").raw("GET", &open, b"");
    assert_eq!(page.headers["vary"], "Accept-Language");
    assert!(!page.headers["content-security-policy"].contains("script-src 'self'"));
    let page = page.text();
    assert!(page.contains("Alles herunterladen") && page.matches("<img").count() == 3, "{page}");
    let archive = String::from_utf8_lossy(&get(&open, "?zip").body).into_owned();
    assert!(archive.contains("z/a.pdf") && !archive.contains("DS_Store") && !archive.contains("MACOSX"));

    for (link, rest, status, media_type) in [
        (&open, "/1.gif?thumbnail", 200, "image/png"),
        (&open, "/1.gif?thumbnail=large", 200, "image/png"),
        (&open, "/1.gif?thumbnail=huge", 400, "text/html; charset=utf-8"),
        (&open, "/z/a.pdf?open", 200, "application/pdf"),
        (&open, "/1.gif?open", 200, "application/octet-stream"),
        (&limited, "/1.gif?thumbnail", 403, "text/html; charset=utf-8"),
        (&limited, "/z/a.pdf?open", 200, "application/pdf"),
        (&limited, "/z/a.pdf?open", 410, "text/html; charset=utf-8"),
    ] {
        let response = get(link, rest);
        assert_eq!(
            (response.status, response.headers["content-type"].as_str()),
            (status, media_type),
            "{rest}"
        );
    }
    let refusal = stranger.with("accept", "*/*").raw("GET", &format!("{limited}/1.gif"), b"");
    assert_eq!(refusal.status, 410);
    assert_eq!(refusal.text(), "This link has no downloads left. Ask the sender for a new one.\n");
    assert_eq!(get("/-/links/_app", "/index.html").status, 404);
}
