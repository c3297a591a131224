//! `holdfast`: the server's binary. The commands are in `server/commands`.

use std::io::Write;

/// Buffers of a megabyte are filled on one thread and freed on another, by RocksDB too: an allocator that gives them back
/// keeps the process small.
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// Exits without C++ destructors. They destroy RocksDB's global locks, and a thread that still uses a database would abort.
#[expect(unsafe_code, reason = "the standard library has no exit without destructors")]
fn main() {
    let code = holdfast_server_commands::run();
    let _reader_is_gone = std::io::stdout().flush();
    // SAFETY: `_exit` has no preconditions.
    unsafe { libc::_exit(code.into()) }
}
