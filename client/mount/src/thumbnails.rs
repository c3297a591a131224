//! Puts the server's thumbnails into the cache that file managers share (freedesktop.org Thumbnail Managing Standard), so that
//! they need not read the files.

use crate::{
    browsing::each_child,
    cache::lock,
    store::Entry,
    tree::{Tree, block},
};
use holdfast_client_engine::error::{Error, Result};
use holdfast_client_platform::{fs as private, paths};
use image::{
    DynamicImage, ImageDecoder,
    codecs::{jpeg::JpegDecoder, png::PngDecoder},
};
use md5::{Digest, Md5};
use percent_encoding::{AsciiSet, CONTROLS, percent_encode};
use std::{
    collections::{HashSet, VecDeque},
    fs,
    io::{BufReader, Cursor},
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};
use tokio::sync::Notify;

/// The cache's folders, and the side of their pictures. The last one written shows that both are there.
const SIZES: [(&str, u32); 2] = [("normal", 128), ("large", 256)];

/// The server would convert other documents too, which is too much work for a glance at a folder.
const EXTENSIONS: [&str; 19] = [
    "avi", "avif", "bmp", "gif", "heic", "heif", "jpeg", "jpg", "m4v", "mkv", "mov", "mp4", "pdf", "png",
    "svg", "tif", "tiff", "webm", "webp",
];

/// The bytes that GLib escapes in a file's URI, whose hash is the thumbnail's name.
const ESCAPED: &AsciiSet = &CONTROLS
    .add(b' ')
    .add(b'"')
    .add(b'#')
    .add(b'%')
    .add(b';')
    .add(b'<')
    .add(b'>')
    .add(b'?')
    .add(b'[')
    .add(b'\\')
    .add(b']')
    .add(b'^')
    .add(b'`')
    .add(b'{')
    .add(b'|')
    .add(b'}');

const FOLDERS_MAX: usize = 16;
const REMEMBERED_MAX: usize = 100_000;

/// After this time a folder is shown again with the thumbnails so far, and a folder that was opened later goes first.
const TURN: Duration = Duration::from_secs(10);

/// The folders that wait for thumbnails, newest first.
#[derive(Default)]
pub struct Queue {
    folders: Mutex<VecDeque<i64>>,
    added: Notify,
}

impl Queue {
    pub fn request(&self, folder: i64) {
        let mut folders = lock(&self.folders);
        folders.retain(|other| *other != folder);
        folders.truncate(FOLDERS_MAX - 1);
        folders.push_front(folder);
        self.added.notify_one();
    }
}

/// Never returns.
pub async fn run(tree: Arc<Tree>, mount_point: PathBuf) {
    let from_environment =
        std::env::var_os("XDG_CACHE_HOME").map(PathBuf::from).filter(|path| path.is_absolute());
    let Some(cache) = from_environment.or_else(|| Some(paths::home()?.join(".cache"))) else {
        return std::future::pending().await;
    };
    let mut writer = Writer { cache: cache.join("thumbnails"), mount_point, refused: HashSet::new() };
    loop {
        let next = lock(&tree.thumbnails.folders).pop_front();
        match next {
            None => tree.thumbnails.added.notified().await,
            Some(folder) => {
                if let Err(error) = writer.fill(&tree, folder).await {
                    tracing::debug!(%error, "cannot fetch thumbnails");
                }
            }
        }
    }
}

struct Writer {
    cache: PathBuf,
    mount_point: PathBuf,
    /// The inodes of files for which the server has no thumbnail.
    refused: HashSet<u64>,
}

impl Writer {
    async fn fill(&mut self, tree: &Tree, folder: i64) -> Result<()> {
        let mut missing = Vec::new();
        block(|| {
            let names = tree.store.read(|store| store.shown_names(folder))?;
            let path =
                names.iter().fold(self.mount_point.clone(), |path, name| path.join(paths::from_bytes(name)));
            each_child(tree, folder, |entry| {
                let file = path.join(paths::from_bytes(&entry.name));
                let is_wanted = entry.changes == 0
                    && file
                        .extension()
                        .is_some_and(|own| EXTENSIONS.iter().any(|known| own.eq_ignore_ascii_case(known)))
                    && !self.refused.contains(&entry.inode());
                let uri = is_wanted.then(|| uri_of(&file)).filter(|uri| !self.is_current(uri, &entry));
                missing.extend(uri.map(|uri| (entry, uri)));
                Ok(())
            })
        })?;
        missing.sort_by(|a, b| a.1.cmp(&b.1));
        let (started, mut result, mut has_new) = (Instant::now(), Ok(()), false);
        for (entry, uri) in missing.iter().take_while(|_| !tree.pause.is_set()) {
            if started.elapsed() > TURN {
                lock(&tree.thumbnails.folders).push_back(folder);
                break;
            }
            match self.fetch(tree, entry, uri).await {
                Ok(true) => has_new = true,
                Err(error) if error.is_passing() => {
                    result = Err(error);
                    break;
                }
                Ok(false) | Err(_) => {
                    if self.refused.len() == REMEMBERED_MAX {
                        self.refused.clear();
                    }
                    self.refused.insert(entry.inode());
                }
            }
        }
        if has_new {
            tree.store.note_change(folder.cast_unsigned());
        }
        result
    }

    async fn fetch(&self, tree: &Tree, entry: &Entry, uri: &str) -> Result<bool> {
        let place = tree.store.read(|store| store.locate(entry.id))?;
        let Some(((space, path), file)) = place.zip(entry.file()) else { return Ok(false) };
        let picture = tree.while_online(tree.api.thumbnail(space.remote, path, file.version)).await?;
        let Some(picture) = picture else { return Ok(false) };
        block(|| self.write(uri, entry, &picture)).map_err(|error| Error::Plain(error.to_string()))?;
        Ok(true)
    }

    fn path(&self, size: &str, uri: &str) -> PathBuf {
        self.cache.join(size).join(format!("{}.png", hex::encode(Md5::digest(uri))))
    }

    fn is_current(&self, uri: &str, entry: &Entry) -> bool {
        let file = fs::File::open(self.path(SIZES[1].0, uri)).map(BufReader::new);
        file.ok().and_then(|file| png::Decoder::new(file).read_info().ok()).is_some_and(|reader| {
            let texts = &reader.info().uncompressed_latin1_text;
            texts.iter().any(|text| text.keyword == "Thumb::MTime" && text.text == seconds(entry))
        })
    }

    fn write(
        &self,
        uri: &str,
        entry: &Entry,
        picture: &[u8],
    ) -> std::result::Result<(), Box<dyn std::error::Error>> {
        let mut decoder: Box<dyn ImageDecoder> = match picture.starts_with(b"\x89PNG") {
            true => Box::new(PngDecoder::new(Cursor::new(picture))?),
            false => Box::new(JpegDecoder::new(Cursor::new(picture))?),
        };
        let mut limits = image::Limits::default();
        (limits.max_image_width, limits.max_image_height) = (Some(SIZES[1].1), Some(SIZES[1].1));
        decoder.set_limits(limits)?;
        let picture = DynamicImage::from_decoder(decoder)?;
        for (size, side) in SIZES {
            let is_larger = picture.width().max(picture.height()) > side;
            let pixels =
                if is_larger { picture.thumbnail(side, side).into_rgba8() } else { picture.to_rgba8() };
            private::create_private_directory(&self.cache.join(size))?;
            let path = self.path(size, uri);
            let part = path.with_extension("holdfast");
            let mut encoder =
                png::Encoder::new(private::create_private_file(&part)?, pixels.width(), pixels.height());
            encoder.set_color(png::ColorType::Rgba);
            encoder.add_text_chunk("Thumb::URI".to_owned(), uri.to_owned())?;
            encoder.add_text_chunk("Thumb::MTime".to_owned(), seconds(entry))?;
            let mut writer = encoder.write_header()?;
            writer.write_image_data(&pixels)?;
            writer.finish()?;
            fs::rename(part, path)?;
        }
        Ok(())
    }
}

fn seconds(entry: &Entry) -> String {
    entry.mtime_ns.div_euclid(1_000_000_000).to_string()
}

fn uri_of(file: &Path) -> String {
    format!("file://{}", percent_encode(paths::to_bytes(file), ESCAPED))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_uri_is_escaped_as_glib_does() {
        assert_eq!(uri_of(Path::new("/a b/\u{e9}(1)#;&'.jpg")), "file:///a%20b/%C3%A9(1)%23%3B&'.jpg");
    }
}
