//! A PUT with `x-amz-meta-snowball-auto-extract` brings a tar archive, whose files become objects.
//!
//! The archive is read whole, because its signature and its checksums can be verified only at its end.

use crate::{
    S3Door,
    access::scene,
    amended::trailing,
    attributes::etag,
    digest::Expected,
    error,
    http::header,
    objects::{self, check_key, check_length, declared_length, empty_body, folder_of},
};
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use holdfast_boxed::boxed;
use holdfast_gateway_pipeline::Spooled;
use holdfast_meta_raft_machine::records::Etag;
use hyper::HeaderMap;
use s3s::{
    S3Error, S3Request, S3Response, S3Result,
    dto::{PutObjectInput, PutObjectOutput, StreamingBlob},
    s3_error,
};
use std::{collections::BTreeMap, fmt::Display, io::Cursor, sync::Arc};

const EXTRACT: &str = "x-amz-meta-snowball-auto-extract";
const PREFIX: &str = "x-amz-meta-minio-snowball-prefix";
const IGNORE_DIRECTORIES: &str = "x-amz-meta-minio-snowball-ignore-dirs";

const ARCHIVE_BYTES_MAX: u64 = 64 << 20;
const OBJECTS_MAX: usize = 10_000;

/// Objects that are written at once, so that they share packs.
const WRITES: usize = 64;

fn refused(reason: impl Display) -> S3Error {
    s3_error!(InvalidRequest, "The archive cannot be unpacked: {reason}")
}

/// The archive's objects by key. Of two files with one name, the later one counts.
fn objects_in(archive: &Bytes, prefix: &str, with_directories: bool) -> S3Result<BTreeMap<String, Bytes>> {
    let damaged = |_| refused("it must be an uncompressed and complete tar file");
    let (mut reader, mut objects) = (tar::Archive::new(Cursor::new(&archive[..])), BTreeMap::new());
    let mut end = 0;
    for entry in reader.entries_with_seek().map_err(damaged)? {
        let mut entry = entry.map_err(damaged)?;
        let kind = entry.header().entry_type();
        end = entry.raw_file_position().saturating_add(entry.size());
        if kind.is_pax_global_extensions() {
            continue;
        }
        let name =
            String::from_utf8(entry.path_bytes().into_owned()).map_err(|_| refused("a name is not UTF-8"))?;
        let mut extensions = entry.pax_extensions().map_err(damaged)?.into_iter().flatten().flatten();
        if extensions.any(|field| {
            field.key_bytes().starts_with(b"minio.") || field.key_bytes().starts_with(b"GNU.sparse")
        }) {
            return Err(refused(
                "a file is sparse, or has a version id or headers of its own. Upload it by itself",
            ));
        }
        let parts: Vec<&str> =
            prefix.split('/').chain(name.split('/')).filter(|part| !["", "."].contains(part)).collect();
        if parts.contains(&"..") || !(kind.is_file() || kind.is_dir()) {
            return Err(refused("it must have only files and directories, and no .. in a name"));
        }
        let range = entry.raw_file_position()..end;
        if range.end > archive.len() as u64 {
            return Err(refused("it is incomplete"));
        }
        if kind.is_file() {
            objects.insert(parts.join("/"), archive.slice(range.start as usize..range.end as usize));
        } else if with_directories && !parts.is_empty() {
            objects.insert(parts.join("/") + "/", Bytes::new());
        }
        if objects.len() > OBJECTS_MAX {
            return Err(refused(format_args!(
                "it has more than {OBJECTS_MAX} files. Send several smaller ones"
            )));
        }
    }
    // The reader stops at the first empty block. That block is optional, because MinIO's Go SDK leaves it out.
    let rest = archive.get(end as usize..).unwrap_or_default();
    if rest.iter().any(|byte| *byte != 0) {
        return Err(refused("more follows its end. Send one archive in each request"));
    }
    Ok(objects)
}

/// The headers that apply to each object: all but those about the archive itself.
fn headers_of_objects(headers: &HeaderMap) -> HeaderMap {
    let of_archive = [
        "content-md5",
        "x-amz-checksum-",
        "x-amz-sdk-checksum-",
        "x-amz-trailer",
        EXTRACT,
        "x-amz-meta-minio-snowball-",
    ];
    let kept =
        headers.iter().filter(|(name, _)| !of_archive.iter().any(|start| name.as_str().starts_with(start)));
    kept.map(|(name, value)| (name.clone(), value.clone())).collect()
}

pub fn is_wanted(headers: &HeaderMap) -> bool {
    super::is_true(headers, EXTRACT) && !super::is_copied(headers)
}

#[boxed]
pub async fn unpack(
    door: &S3Door,
    mut request: S3Request<PutObjectInput>,
) -> S3Result<S3Response<PutObjectOutput>> {
    let (scene, input) = (scene(&request)?, &mut request.input);
    if scene.posted().is_some() || input.if_match.is_some() || input.if_none_match.is_some() {
        return Err(refused("it must come in a PUT without conditions"));
    }
    let trailers = trailing(request.trailing_headers.take(), &request.extensions);
    let expected = Expected::new(&request.headers, input.content_md5.as_deref(), None, trailers)?;
    let mut body = input.body.take().unwrap_or_else(empty_body);
    let length = declared_length(input.content_length, &body)?.filter(|length| *length <= ARCHIVE_BYTES_MAX);
    let too_large = || {
        refused(format_args!(
            "it must state its length, of {} MiB at most. Send several smaller ones",
            ARCHIVE_BYTES_MAX >> 20
        ))
    };
    let length = length.ok_or_else(too_large)?;
    // A slow archive waits in the spool. It takes the memory that listings and previews need only to be unpacked.
    let (mut digest, mut spooled) = (expected.digest(&door.engine, Some(length)), Spooled::default());
    let mut is_admitted = false;
    while let Some(piece) = body.try_next().await.map_err(|failed| error::body(&*failed))? {
        if (spooled.bytes() + piece.len()) as u64 > length {
            return Err(error::incomplete());
        }
        digest.update(&piece).await;
        spooled.push(door.engine.spool(), &piece).await.map_err(error::engine)?;
        if !is_admitted && (spooled.bytes() as u64 == length || spooled.overflows()) {
            door.admit_memory(&scene, length).await?;
            is_admitted = true;
        }
    }
    check_length(Some(length), spooled.bytes() as u64)?;
    let mut archive = Vec::with_capacity(length as usize);
    while let Some(piece) = spooled.pop().await.map_err(error::engine)? {
        archive.extend_from_slice(&piece);
    }
    let md5 = expected.verify(digest).await?.md5;

    let prefix = header(&request.headers, PREFIX)?.unwrap_or_default();
    let objects = objects_in(&archive.into(), prefix, !super::is_true(&request.headers, IGNORE_DIRECTORIES))?;
    let scene = Arc::new(door.refreshed(&scene).await?.with_headers(headers_of_objects(scene.headers())));
    // Whoever holds a presigned URL has less than its signer's rights.
    let is_presigned = ["X-Amz-Signature", "Signature"].iter().any(|name| scene.query().get(name).is_some());
    let folder = folder_of(&request.input.key);
    for key in objects.keys() {
        check_key(key)?;
        if is_presigned && (folder.is_empty() || !key.starts_with(folder)) {
            return Err(s3_error!(
                AccessDenied,
                "A presigned URL needs a key in a folder, and unpacks only into that folder"
            ));
        }
        if !scene.may_write(key) {
            return Err(error::denied());
        }
    }
    let bucket = request.input.bucket.clone();
    let mut template = request.map_input(drop);
    template.headers = headers_of_objects(&template.headers);
    template.extensions.insert(scene);
    let writes = stream::iter(objects).map(|(key, content)| {
        let (bucket, content_length) = (bucket.clone(), Some(content.len() as i64));
        let body = Some(StreamingBlob::from(s3s::Body::from(content)));
        let input = PutObjectInput { bucket, key, content_length, body, ..Default::default() };
        Box::pin(objects::put_object(door, template.clone().map_input(|()| input)))
    });
    writes.buffer_unordered(WRITES).try_for_each(|_| std::future::ready(Ok(()))).await?;
    Ok(S3Response::new(PutObjectOutput { e_tag: Some(etag(&Etag::Md5(md5))), ..Default::default() }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn archive(entries: &[(&str, tar::EntryType, &[u8])]) -> Bytes {
        let mut builder = tar::Builder::new(Vec::new());
        for (name, kind, content) in entries {
            let mut header = tar::Header::new_gnu();
            header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
            header.set_entry_type(*kind);
            header.set_size(content.len() as u64);
            header.set_cksum();
            builder.append(&header, *content).unwrap();
        }
        builder.into_inner().unwrap().into()
    }

    #[test]
    fn names_are_cleaned_and_other_entries_are_refused() {
        use tar::EntryType::{Directory, Regular, Symlink};
        let plain = archive(&[
            ("./", Directory, b""),
            ("./d/", Directory, b""),
            ("/d//a", Regular, b"1"),
            ("d/a", Regular, b"2"),
        ]);
        let keys = |prefix, with_directories| {
            Vec::from_iter(objects_in(&plain, prefix, with_directories).unwrap().into_keys())
        };
        assert_eq!(keys("", true), ["d/", "d/a"]);
        assert_eq!(keys("/in", false), ["in/d/a"]);
        assert_eq!(objects_in(&plain, "", false).unwrap()["d/a"], "2");
        for entry in [("../a", Regular, &b"1"[..]), ("link", Symlink, b"")] {
            assert!(objects_in(&archive(&[entry]), "", true).is_err(), "{entry:?}");
        }
        let two = archive(&[("a", Regular, &[7; 2000]), ("b", Regular, b"b")]);
        assert_eq!(objects_in(&two.slice(..3584), "", true).unwrap().len(), 2);
        for damaged in [&two[..1500], &two.repeat(2), &[&[0; 1024], &two[..]].concat()] {
            assert!(objects_in(&Bytes::copy_from_slice(damaged), "", true).is_err(), "{}", damaged.len());
        }
    }

    proptest! {
        #[test]
        fn a_damaged_archive_never_panics(at in 0..3000usize, byte: u8, end in 0..3000usize) {
            let mut bytes = archive(&[("a", tar::EntryType::Regular, &[7; 700]), ("b", tar::EntryType::Regular, b"b")]).to_vec();
            bytes[at] = byte;
            bytes.truncate(end);
            if let Ok(objects) = objects_in(&bytes.into(), "", true) {
                prop_assert!(objects.values().all(|content| [700, 1].contains(&content.len())));
            }
        }
    }
}
