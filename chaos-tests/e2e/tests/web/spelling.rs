//! Names that differ only in Unicode form, through WebDAV and `hf`.

use crate::client::Web;
use holdfast_e2e::devices::World;

const LOCK: &[u8] =
    b"<lockinfo xmlns='DAV:'><lockscope><exclusive/></lockscope><locktype><write/></locktype></lockinfo>";

#[test]
fn another_form_of_a_name_reaches_the_same_file_and_its_lock() {
    let world = World::new();
    let alice = Web::alice(&world);
    let (dav, device) = (alice.program("alice"), world.device("laptop"));
    alice.put("docs", "\u{e9}/\u{fc}", b"first");
    let (stored, other) = ("/dav/docs/%C3%A9/%C3%BC", "/dav/docs/e%CC%81/u%CC%88");

    assert_eq!(dav.raw("PUT", other, b"second").status, 204);
    assert_eq!(device.run(&["cat", "docs/e\u{301}/u\u{308}"]).trim(), "second");
    let listing = dav.with("depth", "1").raw("PROPFIND", "/dav/docs/e%CC%81/", b"").text();
    assert!(listing.contains(">/dav/docs/e%CC%81/%C3%BC<"), "{listing}");

    let token = dav.raw("LOCK", stored, LOCK).headers["lock-token"].clone();
    assert_eq!(dav.raw("PUT", other, b"third").status, 423);
    assert_eq!(dav.with("lock-token", &token).raw("UNLOCK", other, b"").status, 204);

    let rename = dav.with("destination", other).with("overwrite", "F");
    assert_eq!(rename.raw("MOVE", stored, b"").status, 201);
    assert_eq!(alice.names("docs", "\u{e9}"), ["u\u{308}"]);
    device.run(&["mv", "docs/\u{e9}/u\u{308}", "docs/\u{e9}/\u{fc}"]);
    assert_eq!(alice.names("docs", "\u{e9}"), ["\u{fc}"]);
    assert_eq!(alice.names("docs", ""), ["\u{e9}"]);
}
