//! Measures durable writes to the disk without any server. This is the upper bound of the PUT rows.

use crate::{
    data::{Content, GIB, MIB},
    options::Config,
    process,
    report::{Outcome, median},
};
use std::{
    io::{self, Write},
    path::Path,
    time::Instant,
};

const WRITERS: u64 = 8;

/// A run ends early after this many bytes, which bounds the disk space.
const RUN_BYTES_MAX: u64 = 4 * GIB;

/// Bytes on disk for each byte of an object at 4+2.
const ERASURE_OVERHEAD: f64 = 1.5;

pub fn measure(scratch: &Path, config: &Config) -> io::Result<Outcome> {
    let rate = median((0..config.repeats).map(|_| run(scratch, config)).collect::<io::Result<_>>()?);
    Ok(Outcome::Note {
        text: format!(
            "{rate:.0} MB/s with {WRITERS} writers that append 1 MiB and call fdatasync. At 4+2, that is {:.0} MB/s \
             of objects.",
            rate / ERASURE_OVERHEAD
        ),
        figures: serde_json::json!({"mb_per_s": rate}),
    })
}

/// Returns MB/s.
fn run(scratch: &Path, config: &Config) -> io::Result<f64> {
    let files = (0..WRITERS).map(|_| tempfile::tempfile_in(scratch)).collect::<io::Result<Vec<_>>>()?;
    let writer_bytes_max = config.scaled(RUN_BYTES_MAX) / WRITERS;
    process::flush_file_system(scratch)?;
    let start = Instant::now();
    // The files stay open until the clock has stopped, because closing them frees their blocks.
    let written = process::parallel(&files, |mut file| {
        let mut bytes = 0;
        while start.elapsed() < config.duration && bytes < writer_bytes_max {
            file.write_all(&Content::unique(MIB).to_vec())?;
            file.sync_data()?;
            bytes += MIB;
        }
        io::Result::Ok(bytes)
    })?;
    Ok(written.iter().sum::<u64>() as f64 / 1e6 / start.elapsed().as_secs_f64())
}
