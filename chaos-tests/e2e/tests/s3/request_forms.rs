//! Requests in unusual but valid forms: XML bodies, preconditions, host names, and the access log of a copy.

use crate::common::{
    Client,
    client::{Response, exchange},
    eventually, with_secret,
};
use sha2::{Digest, Sha256};

const S3: &str = "http://s3.amazonaws.com/doc/2006-03-01/";

fn send(
    client: &Client,
    request: (&str, &str),
    query: &[(&str, &str)],
    headers: &[(&str, &str)],
    body: &[u8],
) -> Response {
    client.try_request(request.0, request.1, query, headers, body).expect("the server answers")
}

/// DeleteObjects with a signed body.
fn delete_objects(client: &Client, body: &[u8]) -> Response {
    let digest = hex::encode(Sha256::digest(body));
    send(client, ("POST", "/box"), &[("delete", "")], &[("x-amz-content-sha256", &digest)], body)
}

fn exists(client: &Client, key: &str) -> bool {
    client.request("HEAD", &format!("/box/{key}"), &[], b"").status == 200
}

fn begin_upload(client: &Client, path: &str) -> String {
    client.request("POST", path, &[("uploads", "")], b"").elements("UploadId").remove(0)
}

#[test]
fn every_xml_form_is_read_as_the_plain_one() {
    let (_dir, server) = with_secret();
    let client = server.client();
    let plain = |key: &str| format!("<Delete><Object><Key>{key}</Key></Object></Delete>");
    let declared =
        |encoding: &str, key: &str| format!("<?xml version='1.0' encoding='{encoding}'?>{}", plain(key));
    let utf16 =
        |text: String, unit: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(unit).collect::<Vec<_>>();
    let prefixed = |uri: &str, key: &str| {
        format!("<Delete xmlns:s='{uri}'><s:Object><s:Key >{key}</s:Key></s:Object></Delete>")
    };
    // The keys that a wrong reading would name.
    let bystanders = ["dir/", "a\r\nb", "ü"];
    bystanders.iter().for_each(|key| client.put(&format!("/box/{key}"), b"x"));
    let forms: [(&str, Vec<u8>); 11] = [
        ("dir/x&<y", plain("dir/<![CDATA[x&<y]]>").into()),
        ("dir/x", plain("dir/<!-- c --><?pi ?>&#x78;").into()),
        ("dir/😀", plain("dir/&#128512;").into()),
        ("a\nb", plain("a\r\nb").into()),
        ("a\rb", plain("<![CDATA[a]]>&#13;b").into()),
        ("bom", format!("\u{feff}{}", plain("bom")).into()),
        ("prefix", prefixed(S3, "prefix").into()),
        ("dtd", format!("<!DOCTYPE Delete>{}", plain("dtd")).into()),
        ("le😀", utf16(format!("\u{feff}{}", declared("UTF-16", "le😀")), u16::to_le_bytes)),
        ("beü", utf16(declared("UTF-16BE", "beü"), u16::to_be_bytes)),
        ("Ã¼", declared("ISO-8859-1", "ü").into()),
    ];
    for (key, body) in &forms {
        client.put(&format!("/box/{key}"), b"x");
        let answer = delete_objects(&client, body);
        assert!(answer.status == 200 && !exists(&client, key), "{key:?}: {}", answer.text());
    }
    for body in [
        format!("<!DOCTYPE Delete [<!ENTITY e 'x'>]>{}", plain("dir/")),
        plain("dir/&e;"),
        plain("dir/<![CDATA["),
        prefixed("urn:other", "dir/"),
        declared("KOI8-R", "ü"),
    ] {
        assert_eq!(delete_objects(&client, body.as_bytes()).elements("Code"), ["MalformedXML"], "{body}");
    }
    // Digests and authorization apply as to a plain body.
    let body = plain("<![CDATA[dir/]]>");
    for wrong in [("x-amz-content-sha256", &*"0".repeat(64)), ("content-md5", "1B2M2Y8AsgTpgAmY7PhCfg==")] {
        let answer = send(&client, ("POST", "/box"), &[("delete", "")], &[wrong], body.as_bytes());
        assert_eq!(answer.status, 400, "{}", answer.text());
    }
    assert_eq!(delete_objects(&client.impostor(), body.as_bytes()).status, 403);
    assert!(bystanders.iter().all(|key| exists(&client, key)));

    // Each other path that an XML body takes.
    let tag = "<Tag><Key>k</Key><Value>a<![CDATA[b]]></Value></Tag>";
    let tagged = |bucket: &str| client.request("GET", bucket, &[("tagging", "")], b"").elements("Value");
    let creation = format!("<CreateBucketConfiguration><Tags>{tag}</Tags></CreateBucketConfiguration>");
    assert_eq!(client.request("PUT", "/new", &[], creation.as_bytes()).status, 200);
    let control = format!("<TagResourceRequest><Tags>{tag}</Tags></TagResourceRequest>");
    let (path, account) = ("/v20180820/tags/arn:aws:s3:::box", [("x-amz-account-id", "000000000000")]);
    assert_eq!(client.with_headers("POST", path, &account, control.as_bytes()).status, 204);
    assert_eq!([tagged("/new"), tagged("/box")], [["ab"], ["ab"]]);

    let owner = client.request("GET", "/box", &[("acl", "")], b"").elements("ID").remove(0);
    let acl = format!(
        "<AccessControlPolicy xmlns:i='http://www.w3.org/2001/XMLSchema-instance'><Owner><ID>{owner}</ID></Owner>\
         <AccessControlList><Grant><Grantee i:type='CanonicalUser'><ID>{owner}</ID></Grantee><Permission>READ</Permission>\
         </Grant></AccessControlList></AccessControlPolicy>"
    );
    assert_eq!(client.request("PUT", "/box", &[("acl", "")], acl.as_bytes()).status, 200);
    assert_eq!(client.request("GET", "/box", &[("acl", "")], b"").elements("Permission"), ["READ"]);

    let id = begin_upload(&client, "/box/parts");
    let part = client.request("PUT", "/box/parts", &[("partNumber", "1"), ("uploadId", &id)], b"part");
    let list = format!(
        "\u{feff}<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag><![CDATA[{}]]></ETag></Part>\
         </CompleteMultipartUpload>",
        part.headers["etag"]
    );
    client.request("POST", "/box/parts", &[("uploadId", &id)], &utf16(list, u16::to_le_bytes));
    assert_eq!(client.get("/box/parts"), b"part");
}

#[test]
fn a_precondition_is_honoured_or_refused() {
    const PAST: &str = "Sat, 01 Jan 2000 00:00:00 GMT";
    let (_dir, server) = with_secret();
    let client = server.client();
    let caching = [("cache-control", "max-age=60"), ("expires", PAST)];
    let etag = client.with_headers("PUT", "/box/k", &caching, b"x").headers["etag"].clone();
    for method in ["GET", "HEAD"] {
        let answer = client.with_headers(method, "/box/k", &[("if-none-match", &etag)], b"");
        assert_eq!(answer.status, 304);
        caching.iter().for_each(|(name, value)| assert_eq!(answer.headers[*name], *value));
    }
    for (method, name, value, status) in [
        ("DELETE", "x-amz-if-match-size", "2", 412),
        ("DELETE", "x-amz-if-match-last-modified-time", PAST, 412),
        ("DELETE", "x-amz-if-match-last-modified-time", "yesterday", 400),
        ("DELETE", "x-amz-if-match-size", "", 400),
        ("DELETE", "x-amz-if-match-initiated-time", PAST, 501),
        ("DELETE", "if-unmodified-since", PAST, 501),
        ("DELETE", "if-unmodified-since", "yesterday", 501),
        ("DELETE", "if-none-match", "*", 501),
        ("PUT", "if-unmodified-since", PAST, 501),
        ("PUT", "x-amz-if-match-size", "2", 501),
    ] {
        let answer = client.with_headers(method, "/box/k", &[(name, value)], b"");
        assert_eq!(answer.status, status, "{method} {name}: {value}: {}", answer.text());
    }
    assert_eq!(client.request("DELETE", "/box/k", &[("x-amz-if-match-size", "2")], b"").status, 400);
    let entry = |more: &str| format!("<Delete><Object><Key>k</Key>{more}</Object></Delete>").into_bytes();
    for (more, code) in [
        ("<Size>2</Size>", "PreconditionFailed"),
        ("<ETag>\"00000000000000000000000000000000\"</ETag>", "PreconditionFailed"),
        (&format!("<LastModifiedTime>{PAST}</LastModifiedTime>"), "PreconditionFailed"),
        ("<InitiatedTime>1</InitiatedTime>", "MalformedXML"),
    ] {
        assert_eq!(delete_objects(&client, &entry(more)).elements("Code"), [code], "{more}");
    }
    let on_all =
        send(&client, ("POST", "/box"), &[("delete", "")], &[("x-amz-if-match-size", "2")], &entry(""));
    assert_eq!(on_all.status, 501);
    assert_eq!(client.get("/box/k"), b"x");
    let modified = client.request("HEAD", "/box/k", &[], b"").headers["last-modified"].clone();
    let right = [("x-amz-if-match-size", "1"), ("x-amz-if-match-last-modified-time", &modified)];
    assert_eq!(client.with_headers("DELETE", "/box/k", &right, b"").status, 204);
    assert!(!exists(&client, "k"));

    let id = begin_upload(&client, "/box/k");
    let abort = |at: &str| {
        send(
            &client,
            ("DELETE", "/box/k"),
            &[("uploadId", &id)],
            &[("x-amz-if-match-initiated-time", at)],
            b"",
        )
        .status
    };
    let initiated = client.request("GET", "/box", &[("uploads", "")], b"").elements("Initiated").remove(0);
    let mut date = std::process::Command::new("date");
    date.env("LC_ALL", "C").args(["-u", "-d", &initiated, "+%a, %d %b %Y %T GMT"]);
    assert_eq!((abort(PAST), abort(crate::common::suites::run(date).trim())), (412, 204));
}

#[test]
fn a_key_is_not_taken_for_a_bucket_under_an_unknown_domain() {
    let (_dir, server) = with_secret();
    let client = server.client();
    client.create_bucket("empty");
    for (method, path, operation) in [("PUT", "/file.txt", "PutObject"), ("DELETE", "/empty", "DeleteObject")]
    {
        let answer = client.request(method, path, &[("x-id", operation)], b"");
        assert!(answer.status == 400 && answer.text().contains("path-style"), "{}", answer.text());
    }
    assert_eq!(client.request("GET", "/", &[], b"").elements("Name"), ["box", "empty"]);
    // Without `x-id`, the host and the headers must both point to an object. 403 means that the request went on to authorization.
    for (host, header, status) in
        [("box", "x-amz-meta-a", 400), ("box", "x-other", 403), ("none", "x-amz-meta-a", 403)]
    {
        let head = format!(
            "PUT /file.txt HTTP/1.1\r\nhost: {host}.s3.corp.test\r\n{header}: 1\r\ncontent-length: 0\r\n\r\n"
        );
        assert_eq!(
            exchange(&server.s3, head.as_bytes(), b"", false).expect("a response").status,
            status,
            "{head}"
        );
    }
}

#[test]
fn a_copy_is_logged_in_its_source_bucket() {
    let (_dir, server) = with_secret();
    let client = server.client();
    ["logs", "other"].iter().for_each(|bucket| client.create_bucket(bucket));
    client.put("/box/a key", b"12345");
    let logging = "<BucketLoggingStatus><LoggingEnabled><TargetBucket>logs</TargetBucket><TargetPrefix/></LoggingEnabled>\
                   </BucketLoggingStatus>";
    assert_eq!(client.request("PUT", "/box", &[("logging", "")], logging.as_bytes()).status, 200);
    let copy = |query: &[(&str, &str)], source: &str| {
        send(&client, ("PUT", "/other/copy"), query, &[("x-amz-copy-source", source)], b"").status
    };
    let id = begin_upload(&client, "/other/copy");
    assert_eq!(copy(&[], "box/a%20key"), 200);
    assert_eq!(copy(&[("partNumber", "1"), ("uploadId", &id)], "box/a%20key"), 200);
    assert_eq!(copy(&[], "box/none"), 404);
    let mut log = String::new();
    eventually("the last copy is logged", || {
        let parts = client.list("logs", "").into_iter().flat_map(|key| client.get(&format!("/logs/{key}")));
        log = String::from_utf8(parts.collect()).expect("text");
        log.contains(" REST.COPY.OBJECT_GET none - 404 NoSuchKey ")
    });
    for operation in ["OBJECT_GET", "PART_GET"] {
        assert_eq!(log.matches(&format!(" REST.COPY.{operation} a%20key - 200 - - 5 ")).count(), 1, "{log}");
    }
    assert!(log.lines().all(|line| line.split(' ').nth(1) == Some("box")), "{log}");
}
