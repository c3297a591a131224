//! The settings for memory budgets, the read cache, the disks' indexes, the metadata log, connections and SIMD kernels.

use super::{file::File, from_str, memory};
use holdfast_core::{
    simd::SimdLevel,
    size::{self, GIB, MIB},
};
use holdfast_gateway_pipeline::ReadCacheConfig;
use rustix::process::{Resource, getrlimit};
use std::{ops::RangeInclusive, path::PathBuf};

/// The smallest budget. It holds a few large transfers.
const BUDGET_MIN: u64 = 64 * MIB;

/// A smaller cache cannot hold a useful number of chunks.
const CACHE_MIN: u64 = 4 * MIB;

const MEMORY_MAX: u64 = 4096 * GIB;
const CACHE_DIR_DEFAULT: u64 = 10 * GIB;

/// The memory of an idle sync connection, as the benchmark `idle` measures it.
const SYNC_CONNECTION_BYTES: u64 = 50 << 10;

/// The default number of sync connections on any host whose memory holds them. QUIC connections need no open file.
const SYNC_CONNECTIONS_BASE: u64 = 20_000;

/// The largest default. Idle connections also cost processor time, which does not grow with the memory.
const SYNC_CONNECTIONS_DEFAULT_MAX: u64 = 200_000;
const CONNECTIONS_MAX: u32 = 1_000_000;

/// The range of the default number of HTTP connections, if the limit of open files allows it.
const HTTP_CONNECTIONS_DEFAULT: RangeInclusive<u64> = 4096..=200_000;

/// With fewer, the shares of one address would round down to nothing.
const HTTP_CONNECTIONS_MIN: u32 = 64;

/// The settings from flags, variables or a file. Those that are not set get defaults from the host's memory.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct Resources {
    /// Memory for uploads in progress [default: 256MiB, or 1/32 of a large host's memory]
    #[arg(long, value_name = "SIZE", env = "HOLDFAST_UPLOAD_MEMORY", value_parser = budget)]
    upload_memory: Option<u64>,
    /// Memory for downloads in progress [default: as for uploads]
    #[arg(long, value_name = "SIZE", env = "HOLDFAST_DOWNLOAD_MEMORY", value_parser = budget)]
    download_memory: Option<u64>,
    /// Memory for the metadata database's cache [default: 1/32 of the host's or the cgroup's memory]
    #[arg(long, value_name = "SIZE", env = "HOLDFAST_METADATA_CACHE", value_parser = cache_size)]
    metadata_cache: Option<u64>,
    /// Raft log that is kept for metadata members that are away [default: 1/32 of the metadata disk, at most 8GiB]
    #[arg(long, value_name = "SIZE", env = "HOLDFAST_METADATA_LOG", value_parser = cache_size)]
    metadata_log: Option<u64>,
    /// Memory for the caches of all devices' indexes [default: 1/16 of the memory]
    #[arg(long, value_name = "SIZE", env = "HOLDFAST_INDEX_CACHE", value_parser = cache_size)]
    index_cache: Option<u64>,
    /// Directory on a local SSD for the devices' indexes [default: each on its device]
    #[arg(long, value_name = "DIR", env = "HOLDFAST_INDEX_DIR")]
    index_dir: Option<PathBuf>,
    /// Memory for the read cache; 0 turns it off [default: 1/16 of the memory]
    #[arg(long, value_name = "SIZE", env = "HOLDFAST_READ_CACHE", value_parser = read_cache)]
    read_cache: Option<u64>,
    /// Directory on a local SSD for a second tier of the read cache
    #[arg(long, value_name = "DIR", env = "HOLDFAST_READ_CACHE_DIR")]
    read_cache_dir: Option<PathBuf>,
    /// Space that the read cache may use in its directory [default: 10GiB]
    #[arg(long, value_name = "SIZE", env = "HOLDFAST_READ_CACHE_DIR_SIZE", value_parser = cache_dir_size)]
    read_cache_dir_size: Option<u64>,
    /// Connections of sync clients on this gateway [default: 20000, or more on a large host]
    #[arg(long, value_name = "COUNT", env = "HOLDFAST_SYNC_CONNECTIONS", value_parser = sync_connections)]
    sync_connections: Option<u32>,
    /// Connections to the S3 and web ports of this gateway [default: 4096, or more on a large host]
    #[arg(long, value_name = "COUNT", env = "HOLDFAST_HTTP_CONNECTIONS", value_parser = http_connections)]
    http_connections: Option<u32>,
    /// Widest vector instructions for MD5 and erasure coding: auto, avx2 or portable [default: auto]
    #[arg(long, value_name = "LEVEL", env = "HOLDFAST_SIMD", value_parser = from_str::<SimdLevel>)]
    simd: Option<SimdLevel>,
}

/// The values that a host runs with. Sizes are in bytes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Budgets {
    pub upload: u64,
    pub download: u64,
    pub metadata_cache: u64,
    /// `None` for the default, which follows the size of the metadata disk.
    pub metadata_log: Option<u64>,
    /// For all devices together.
    pub index_cache: u64,
    pub index_dir: Option<PathBuf>,
    pub read_cache: ReadCacheConfig,
    pub sync_connections: u32,
    pub http_connections: u32,
    pub simd: SimdLevel,
}

impl Resources {
    /// These settings, with those of `file` for the ones that are not set.
    #[must_use]
    pub fn or(&self, file: &Self) -> Self {
        Self {
            upload_memory: self.upload_memory.or(file.upload_memory),
            download_memory: self.download_memory.or(file.download_memory),
            metadata_cache: self.metadata_cache.or(file.metadata_cache),
            metadata_log: self.metadata_log.or(file.metadata_log),
            index_cache: self.index_cache.or(file.index_cache),
            index_dir: self.index_dir.clone().or_else(|| file.index_dir.clone()),
            read_cache: self.read_cache.or(file.read_cache),
            read_cache_dir: self.read_cache_dir.clone().or_else(|| file.read_cache_dir.clone()),
            read_cache_dir_size: self.read_cache_dir_size.or(file.read_cache_dir_size),
            sync_connections: self.sync_connections.or(file.sync_connections),
            http_connections: self.http_connections.or(file.http_connections),
            simd: self.simd.or(file.simd),
        }
    }

    /// Fills in the defaults for this host.
    pub fn budgets(&self) -> Budgets {
        self.budgets_for(memory::limit())
    }

    fn budgets_for(&self, memory: u64) -> Budgets {
        let share = |parts: u64, max: u64| (memory / parts).clamp(BUDGET_MIN, max);
        // Small hosts get a larger share, so that a few slow clients cannot use up a transfer budget.
        let transfers = share(32, 4 * GIB).max(share(8, 256 * MIB));
        let dir_size = self.read_cache_dir_size.unwrap_or(CACHE_DIR_DEFAULT);
        let open_files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
        Budgets {
            upload: self.upload_memory.unwrap_or(transfers),
            download: self.download_memory.unwrap_or(transfers),
            metadata_cache: self.metadata_cache.unwrap_or(share(32, 8 * GIB)),
            metadata_log: self.metadata_log,
            index_cache: self.index_cache.unwrap_or((memory / 16).min(16 * GIB)),
            index_dir: self.index_dir.clone(),
            read_cache: ReadCacheConfig {
                memory_bytes: self.read_cache.unwrap_or((memory / 16).clamp(CACHE_MIN, 16 * GIB)),
                disk: self.read_cache_dir.clone().map(|dir| (dir, dir_size)),
            },
            sync_connections: self
                .sync_connections
                .unwrap_or_else(|| default_sync_connections(memory, open_files)),
            http_connections: self.http_connections.unwrap_or(default_http_connections(memory, open_files)),
            simd: self.simd.unwrap_or_default(),
        }
    }
}

impl File<'_> {
    /// Reads the keys of [`Resources`].
    pub fn resources(&mut self) -> Resources {
        if self.has("read_cache_dir_size") && !self.has("read_cache_dir") {
            self.warn("read_cache_dir_size", "`read_cache_dir_size` has no effect without `read_cache_dir`");
        }
        Resources {
            upload_memory: self.size("upload_memory", budget),
            download_memory: self.size("download_memory", budget),
            metadata_cache: self.size("metadata_cache", cache_size),
            metadata_log: self.size("metadata_log", cache_size),
            index_cache: self.size("index_cache", cache_size),
            index_dir: self.path("index_dir"),
            read_cache: self.size("read_cache", read_cache),
            read_cache_dir: self.path("read_cache_dir"),
            read_cache_dir_size: self.size("read_cache_dir_size", cache_dir_size),
            sync_connections: self.connections("sync_connections", sync_connections),
            http_connections: self.connections("http_connections", http_connections),
            simd: self.parsed("simd", from_str),
        }
    }

    fn connections(&mut self, key: &'static str, parse: fn(&str) -> Result<u32, String>) -> Option<u32> {
        parse(&self.number(key)?.to_string())
            .map_err(|error| self.error(key, &format!("{error} (in `{key}`)")))
            .ok()
    }
}

/// One for each MiB, which a fast client's buffers can reach. The disks keep a quarter of the open files, and at least 512.
fn default_http_connections(memory: u64, open_files: u64) -> u32 {
    let (min, max) = HTTP_CONNECTIONS_DEFAULT.into_inner();
    let files = open_files.saturating_sub((open_files / 4).max(512));
    (memory / MIB).clamp(min, max).min(files).max(HTTP_CONNECTIONS_MIN.into()) as u32
}

/// Above the base, connections get about a fifth of the memory and half of the open files: one over WebSocket needs a file.
fn default_sync_connections(memory: u64, open_files: u64) -> u32 {
    let base = (memory / SYNC_CONNECTION_BYTES).clamp(1, SYNC_CONNECTIONS_BASE);
    let share = (memory / (256 << 10)).min(open_files / 2).min(SYNC_CONNECTIONS_DEFAULT_MAX);
    base.max(share) as u32
}

fn sync_connections(text: &str) -> Result<u32, String> {
    connections_from(text, 1)
}

fn http_connections(text: &str) -> Result<u32, String> {
    connections_from(text, HTTP_CONNECTIONS_MIN)
}

fn connections_from(text: &str, min: u32) -> Result<u32, String> {
    let count = text.trim().parse().ok().filter(|count| (min..=CONNECTIONS_MAX).contains(count));
    count.ok_or_else(|| format!("{text:?} is not a number from {min} to {CONNECTIONS_MAX}"))
}

pub(super) fn size_between(text: &str, min: u64, max: u64) -> Result<u64, String> {
    match size::parse(text, 1)? {
        bytes if bytes < min => {
            Err(format!("{text:?} is too small: write at least {}MiB, with the unit", min / MIB))
        }
        bytes if bytes > max => Err(format!("{text:?} is too large: the limit is {}GiB", max / GIB)),
        bytes => Ok(bytes),
    }
}

fn budget(text: &str) -> Result<u64, String> {
    size_between(text, BUDGET_MIN, MEMORY_MAX)
}

fn cache_size(text: &str) -> Result<u64, String> {
    size_between(text, CACHE_MIN, MEMORY_MAX)
}

fn read_cache(text: &str) -> Result<u64, String> {
    if text.trim().eq_ignore_ascii_case("off") || size::parse(text, 1) == Ok(0) {
        return Ok(0);
    }
    size_between(text, CACHE_MIN, MEMORY_MAX)
}

pub(super) fn cache_dir_size(text: &str) -> Result<u64, String> {
    size_between(text, CACHE_MIN, 16 * MEMORY_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<Resources, String> {
        let mut file = File::new("f", text);
        let resources = file.resources();
        file.finish(resources).map(|checked| checked.config).map_err(|error| error.to_string())
    }

    #[test]
    fn defaults_follow_the_memory_within_limits() {
        let sizes = |memory| {
            let budgets = Resources::default().budgets_for(memory);
            [budgets.upload, budgets.download, budgets.metadata_cache, budgets.read_cache.memory_bytes]
                .map(|bytes| bytes / MIB)
        };
        assert_eq!(sizes(512 * MIB), [64, 64, 64, 32]);
        assert_eq!(sizes(2 * GIB), [256, 256, 64, 128]);
        assert_eq!(sizes(8 * GIB), [256, 256, 256, 512]);
        assert_eq!(sizes(1024 * GIB), [4096, 4096, 8192, 16384]);
    }

    #[test]
    fn connections_follow_the_memory_and_the_open_files_unless_they_are_set() {
        let hosts = [
            (512 * MIB, 1 << 19),
            (GIB, 1024),
            (16 * GIB, 1 << 19),
            (16 * GIB, 60_000),
            (1024 * GIB, u64::MAX),
        ];
        let defaults = hosts.map(|(memory, files)| default_sync_connections(memory, files));
        assert_eq!(defaults, [10_485, 20_000, 65_536, 30_000, 200_000]);
        assert_eq!(
            hosts.map(|(memory, files)| default_http_connections(memory, files)),
            [4096, 512, 16_384, 16_384, 200_000]
        );
        assert_eq!(default_http_connections(24 * GIB, 20_000), 15_000);
        assert_eq!(read("sync_connections = 500").expect("valid").budgets_for(GIB).sync_connections, 500);
    }

    #[test]
    fn flags_override_the_file() {
        let file =
            read("upload_memory = \"1 GiB\"\ndownload_memory = \"1GiB\"\nread_cache = 0").expect("valid");
        let flags = Resources { upload_memory: Some(2 * GIB), ..Resources::default() };
        let budgets = flags.or(&file).budgets_for(8 * GIB);
        assert_eq!((budgets.upload, budgets.download, budgets.read_cache.memory_bytes), (2 * GIB, GIB, 0));
    }

    #[test]
    fn wrong_values_name_the_key_and_the_fix() {
        for (line, expected) in [
            ("upload_memory = 256", "at least 64MiB, with the unit (in `upload_memory`)"),
            ("download_memory = \"9EB\"", "too large"),
            ("read_cache = \"lots\"", "is not a size"),
            ("metadata_cache = true", "must be a size"),
            ("sync_connections = 0", "from 1 to 1000000 (in `sync_connections`)"),
            ("http_connections = 8", "from 64 to 1000000 (in `http_connections`)"),
            ("simd = \"sse\"", "portable"),
        ] {
            let error = read(line).expect_err(line);
            assert!(error.contains(expected), "{error}");
        }
    }
}
