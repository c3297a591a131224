//! Thumbnails of all formats, other previews, their cache, and both behind links.

use crate::client::{Web, ok, refused};
use holdfast_e2e::{client::Response, devices::World};
use serde_json::{Value, json};
use std::{collections::BTreeSet, fs, os::unix::fs::MetadataExt, path::Path, process::Command};

const LETTER: &[u8] = br"{\rtf1\ansi A letter\par}";

fn at(path: &str) -> [(&str, &str); 2] {
    [("space", "docs"), ("path", path)]
}

#[track_caller]
fn run(directory: &Path, program: &str, arguments: &[&str]) -> Vec<u8> {
    let output = Command::new(program).args(arguments).current_dir(directory).output().expect(program);
    assert!(output.status.success(), "{program}: {}", String::from_utf8_lossy(&output.stderr));
    output.stdout
}

fn write_samples(directory: &Path) {
    run(directory, "python3", &["-c", include_str!("preview_samples.py"), "."]);
}

/// The inodes of the cache's entries. An entry that is made again gets a new one.
fn cached(world: &World) -> BTreeSet<u64> {
    let entries = fs::read_dir(world.data().join("cache/preview-cache")).into_iter().flatten();
    entries.map(|entry| entry.expect("an entry").metadata().expect("its metadata").ino()).collect()
}

#[track_caller]
fn body(response: Response, media_type: &str) -> Vec<u8> {
    assert_eq!(response.status, 200, "{}", response.text());
    assert!(response.headers["content-type"].starts_with(media_type), "{}", response.headers["content-type"]);
    response.body
}

#[test]
fn every_format_has_a_thumbnail_and_a_bad_file_costs_only_its_own() {
    let world = World::new();
    let (alice, directory) = (Web::alice(&world), world.dir.path());
    write_samples(directory);
    run(directory, "heif-enc", &["-o", "photo.heic", "plain.png"]);
    run(directory, "ffmpeg", &["-loop", "1", "-i", "plain.png", "-t", "2", "-c:v", "mpeg4", "clip.mp4"]);
    let thumbnail = |name: &str| {
        alice.put("docs", name, &fs::read(directory.join(name)).expect("a sample"));
        alice.get("/thumbnail", &at(name))
    };

    for (name, code) in
        [("damaged.png", "damaged"), ("protected.pdf", "protected"), ("bomb.docx", "too_large")]
    {
        let response = thumbnail(name);
        let problem: Value = serde_json::from_slice(&response.body).expect("a JSON error");
        assert_eq!((response.status, problem["code"].as_str()), (400, Some(code)), "{name}");
    }
    let session = ok(alice.get("/session", &[]));
    let offered = session["previews"]["thumbnail"].as_array().expect("extensions");
    let names = ["profile.png", "scan.tiff", "drawing.svg", "page.pdf", "photo.heic", "clip.mp4"];
    for name in names {
        assert!(offered.contains(&json!(name.rsplit('.').next())), "{name}");
        let picture = body(thumbnail(name), "image/");
        let file = if picture.starts_with(b"\x89PNG") { "result.png" } else { "result.jpg" };
        fs::write(directory.join(file), picture).expect("it is written");
        let pixel =
            run(directory, "ffmpeg", &["-i", file, "-s", "1x1", "-pix_fmt", "rgb24", "-f", "rawvideo", "-"]);
        assert!(pixel[0] > 200 && pixel[1] < 60 && pixel[2] < 60, "{name} is not red: {pixel:?}");
    }

    let entries = cached(&world);
    assert_eq!(entries.len(), names.len());
    // The first file is stored in a segment, and the second in the metadata.
    for (from, to) in [("scan.tiff", "copy.tif"), ("drawing.svg", "copy.svg")] {
        ok(alice.json("POST", "/files/copy", json!({ "space": "docs", "from": from, "to": to })));
        body(alice.get("/thumbnail", &at(to)), "image/");
    }
    assert_eq!(cached(&world), entries);
    fs::write(directory.join("result"), body(thumbnail("indexed.tif"), "image/")).expect("it is written");
    let pixel =
        run(directory, "ffmpeg", &["-i", "result", "-s", "1x1", "-pix_fmt", "rgb24", "-f", "rawvideo", "-"]);
    assert!(pixel[0] > 200 && pixel[1] < 60, "the palette's color is not red: {pixel:?}");
    assert!(refused(alice.get("/preview", &at("profile.png")), 400).contains("not supported"));
}

#[test]
fn the_pages_of_a_scan_are_upright_and_end_with_a_notice_at_the_limit() {
    let world = World::new();
    let (alice, directory) = (Web::alice(&world), world.dir.path());
    write_samples(directory);
    alice.put("docs", "long.tif", &fs::read(directory.join("long.tif")).expect("a sample"));
    let pdf = body(alice.get("/preview", &at("long.tif")), "application/pdf");
    fs::write(directory.join("long.pdf"), pdf).expect("it is written");
    let pages = run(directory, "pdftoppm", &["-l", "8", "-gray", "-scale-to", "16", "long.pdf"]);
    let header = "P5\n16 16\n255\n".len();
    // Where each orientation puts the end of the bar.
    let ends = [(6, 1), (9, 1), (9, 14), (6, 14), (1, 6), (14, 6), (14, 9), (1, 9)];
    let white = |page: &[u8]| ends.iter().position(|(x, y)| page[header + 16 * y + x] > 127);
    assert_eq!(Vec::from_iter(pages.chunks(header + 256).map(white)), Vec::from_iter((0..8).map(Some)));
    assert!(run(directory, "pdftotext", &["-f", "500", "long.pdf", "-"]).starts_with(b"Later pages are not"));
}

#[test]
fn a_preview_shows_all_pages_and_cells_or_says_what_it_leaves_out() {
    let world = World::new();
    let (alice, directory) = (Web::alice(&world), world.dir.path());
    write_samples(directory);
    for name in ["fax.tif", "orders.xlsx"] {
        alice.put("docs", name, &fs::read(directory.join(name)).expect("a sample"));
    }
    let pdf = body(alice.get("/preview", &at("fax.tif")), "application/pdf");
    fs::write(directory.join("fax.pdf"), pdf).expect("it is written");
    // The size of the page, and the pixels a quarter from the left and from the right.
    let drawn = |page: &str| {
        let picture = run(directory, "pdftoppm", &["-f", page, "-l", page, "-scale-to", "40", "fax.pdf"]);
        let (header, pixels) = picture.split_at("P6\n40 20\n255\n".len());
        let pixel = |column: usize| [0, 1, 2].map(|color| pixels[(400 + column) * 3 + color] > 127);
        (String::from_utf8_lossy(&header[3..8]).into_owned(), pixel(10), pixel(30))
    };
    assert_eq!(drawn("1"), ("40 20".into(), [true, false, false], [true, false, false]));
    assert_eq!(drawn("2"), ("40 40".into(), [false; 3], [true; 3]));
    assert!(
        run(directory, "pdftotext", &["-f", "3", "fax.pdf", "-"]).starts_with(b"This page cannot be shown")
    );

    let sheets = json!({ "kind": "sheets", "sheets": [
        { "name": "Orders", "is_hidden": false, "is_cut": false,
          "rows": [[], ["", "Größe", "0.3", "2024-03-15", "=SUM(C2)", "TRUE", "01067"]] },
        { "name": "Old", "is_hidden": true, "is_cut": true, "rows": [["1"]] },
    ] });
    assert_eq!(ok(alice.get("/preview/data", &at("orders.xlsx"))), sheets);
    let note = alice.put("docs", "note.eml", b"Subject: Hello\n\nText");
    let version = ("version", note["entry"]["version"].as_str().expect("a version"));
    let fixed = alice.get("/preview/data", &[("space", "docs"), ("path", "note.eml"), version]);
    assert!(fixed.headers["cache-control"].contains("immutable"));
    let known = alice.with("if-none-match", &fixed.headers["etag"]).get("/preview/data", &at("note.eml"));
    assert_eq!((known.status, known.headers["cache-control"].as_str()), (304, "private, no-cache"));
    assert_eq!(ok(alice.get("/preview/data", &at("note.eml")))["messages"][0]["subject"], "Hello");
    alice.put(
        "docs",
        "list",
        b"\xd1\xf7\xe5\xf2 \xe7\xe0 \xef\xee\xf1\xf2\xe0\xe2\xea\xf3 \xf2\xee\xe2\xe0\xf0\xee\xe2",
    );
    assert_eq!(ok(alice.get("/preview/data", &at("list")))["encoding"], "windows-1251");
    alice.put("docs", "broken.xlsx", b"PK and no more");
    assert!(refused(alice.get("/preview/data", &at("broken.xlsx")), 400).contains("damaged"));

    let stranger = Web::stranger(world.web());
    let through = |downloads: Option<u32>| {
        let new =
            json!({ "space": "docs", "path": "orders.xlsx", "kind": "download", "downloads": downloads });
        let link = ok(alice.json("POST", "/links", new));
        stranger.raw("GET", &format!("{}?data", link["url_path"].as_str().expect("a path")), b"")
    };
    assert_eq!((ok(through(None)), through(Some(1)).status), (sheets, 403));
    assert_eq!(Web::new_user(&world, "bob").get("/preview/data", &at("orders.xlsx")).status, 404);
}

#[test]
fn an_attachment_is_only_bytes_and_only_for_readers_of_its_mail() {
    let world = World::new();
    let (alice, stranger) = (Web::alice(&world), Web::stranger(world.web()));
    let part = |name: &str, text: &str| {
        format!("--b\nContent-Type: text/html\nContent-Disposition: attachment; filename={name}\n\n{text}\n")
    };
    let parts = [part("empty.html", ""), part("page.html", "<script></script>")].concat();
    alice.put(
        "docs",
        "a.eml",
        format!("Content-Type: multipart/mixed; boundary=b\n\n{parts}--b--\n").as_bytes(),
    );
    let get = |web: &Web, position| {
        web.get("/preview/attachment", &[("space", "docs"), ("path", "a.eml"), ("attachment", position)])
    };
    let through = |downloads: Option<u32>, position: &str| {
        let new = json!({ "space": "docs", "path": "a.eml", "kind": "download", "downloads": downloads });
        let link = ok(alice.json("POST", "/links", new));
        stranger.raw(
            "GET",
            &format!("{}?attachment={position}", link["url_path"].as_str().expect("a path")),
            b"",
        )
    };
    for (position, expected) in [("0", ""), ("1", "<script></script>")] {
        for response in [get(&alice, position), through(None, position)] {
            assert!(response.headers["content-disposition"].starts_with("attachment"));
            assert!(response.headers["content-security-policy"].starts_with("sandbox"));
            assert_eq!(body(response, "application/octet-stream"), expected.as_bytes());
        }
    }
    assert!(refused(get(&alice, "2"), 400).contains("no such attachment"));
    assert_eq!([through(Some(1), "1").status, through(None, "x").status], [403, 400]);
    assert_eq!(get(&Web::new_user(&world, "bob"), "1").status, 404);
}

/// libheif reads a picture that belongs to two items only since 1.18. Photos of iOS 18 have one.
#[test]
fn a_photo_that_is_too_new_for_the_converter_is_not_called_damaged() {
    let world = World::new();
    let (alice, directory) = (Web::alice(&world), world.dir.path());
    write_samples(directory);
    run(directory, "ffmpeg", &["-i", "plain.png", "-s", "128x128", "-pix_fmt", "rgba", "alpha.png"]);
    run(directory, "heif-enc", &["-o", "photo.heic", "alpha.png"]);
    let mut photo = fs::read(directory.join("photo.heic")).expect("a sample");
    let find = |name: &[u8]| photo.windows(4).position(|found| found == name).expect("a box") - 4;
    let (meta, references, data) = (find(b"meta"), find(b"iref"), find(b"mdat"));
    // A copy of the description follows the data, so that no offset changes. It ends with the references.
    let mut copy =
        [&photo[meta..references], b"\0\0\0\x1ciref\0\0\0\0\0\0\0\x10auxl\0\x02\0\x02\0\x01\0\x01"].concat();
    copy[..4].copy_from_slice(&((data - meta + 2) as u32).to_be_bytes());
    photo[meta + 4..meta + 8].copy_from_slice(b"free");
    alice.put("docs", "new.heic", &[photo, copy].concat());
    let response = alice.get("/thumbnail", &at("new.heic"));
    assert!(response.status == 200 || response.text().contains("outdated_program"), "{}", response.text());
}

/// The server encrypts, so the one conversion must not reach the disk.
#[test]
fn an_office_file_is_converted_once_and_links_bind_its_previews() {
    let world = World::with(&["--encrypt"]);
    let (alice, stranger) = (Web::alice(&world), Web::stranger(world.web()));
    write_samples(world.dir.path());
    alice.put("docs", "out/letter.rtf", LETTER);
    alice.put("docs", "out/plain.png", &fs::read(world.dir.path().join("plain.png")).expect("a sample"));
    alice.put("docs", "out/scan.tiff", &fs::read(world.dir.path().join("scan.tiff")).expect("a sample"));

    // A second conversion would give other bytes, because a PDF has a time and an id.
    let [first, second] = std::thread::scope(|scope| {
        let requests = [(); 2].map(|()| scope.spawn(|| alice.get("/preview", &at("out/letter.rtf"))));
        requests.map(|request| request.join().expect("an answer"))
    });
    assert!(first.headers["content-disposition"].starts_with("attachment; filename=\"letter.rtf.pdf\""));
    assert_eq!(first.headers["content-security-policy"], "sandbox; default-src 'none'");
    let known = alice.with("if-none-match", &first.headers["etag"]);
    assert_eq!(known.get("/preview", &at("out/letter.rtf")).status, 304);
    let pdf = body(first, "application/pdf");
    assert!(pdf.starts_with(b"%PDF-") && body(second, "application/pdf") == pdf);

    let link = |downloads: Option<u32>, password: Option<&str>| {
        let new = json!({
            "space": "docs", "path": "out", "kind": "download", "downloads": downloads, "password": password,
        });
        ok(alice.json("POST", "/links", new))["url_path"].as_str().expect("a path").to_owned()
    };
    let (open, limited, locked) =
        (link(None, None), link(Some(1), None), link(None, Some("a link's password")));
    let get = |link: &str, rest: &str| stranger.raw("GET", &format!("{link}{rest}"), b"");
    assert!(body(get(&open, "/letter.rtf?pdf"), "application/pdf") == pdf);
    assert_eq!(ok(get(&open, "/letter.rtf?json"))["file"]["has_pdf"], true);
    assert_eq!(ok(get(&limited, "/letter.rtf?json"))["file"]["has_pdf"], false);
    for name in ["/letter.rtf", "/scan.tiff"] {
        assert!(get(&open, &format!("{name}?view")).text().contains("?thumbnail=large"), "{name}");
        body(get(&open, &format!("{name}?thumbnail")), "image/");
    }
    assert_eq!(get(&open, "/plain.png?pdf").headers["x-holdfast-preview-error"], "unsupported");
    for rest in ["/letter.rtf?pdf", "/letter.rtf?thumbnail"] {
        assert!(get(&locked, rest).text().contains("needs a password"), "{rest}");
    }
    // A conversion of this file fails, so the status shows that none was started.
    alice.put("docs", "out/broken.doc", &[0, 1, 2, 3].repeat(100));
    let head = |link: &str, rest: &str| stranger.raw("HEAD", &format!("{link}{rest}"), b"");
    assert_eq!(head(&open, "/broken.doc?pdf").status, 400);
    for (rest, status) in [("/broken.doc?pdf", 200), ("/letter.rtf?pdf", 200), ("/plain.png?pdf", 400)] {
        assert_eq!(head(&limited, rest).status, status, "{rest}");
    }
    for (rest, status) in [
        ("/letter.rtf?thumbnail", 403),
        ("/plain.png?pdf", 400),
        ("/letter.rtf?pdf", 200),
        ("/letter.rtf?pdf", 410),
    ] {
        assert_eq!(get(&limited, rest).status, status, "{rest}");
    }
    assert!(cached(&world).is_empty());
}
