//! Exits with a clear error on a processor that lacks the instructions that the linked RocksDB was compiled for.
//!
//! On x86-64, RocksDB chooses its CRC32C code when it is compiled, and the compiler may then use SSE4.2 anywhere in the
//! library, also in static initializers. The check therefore runs before those, and before `main`, in every program that
//! links this crate.
//!
//! aarch64 needs no check: RocksDB tests for the CRC32 and PMULL extensions at run time, and works without them.
#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![expect(unsafe_code, reason = "stable Rust has no safe constructors or weak symbols")]

use std::{
    arch::{asm, is_x86_feature_detected},
    io::{self, Write},
    process,
};

/// The linker puts initializers with a number first. 101 is the lowest that is not reserved for the runtime.
#[used]
#[unsafe(link_section = ".init_array.00101")]
static CHECK_AT_LOAD: extern "C" fn() = exit_if_unsupported;

extern "C" fn exit_if_unsupported() {
    if !rocksdb_has_hardware_crc32c() {
        return;
    }
    // `-msse4.2` also enables the first four.
    let extensions = [
        ("SSE3", is_x86_feature_detected!("sse3")),
        ("SSSE3", is_x86_feature_detected!("ssse3")),
        ("SSE4.1", is_x86_feature_detected!("sse4.1")),
        ("POPCNT", is_x86_feature_detected!("popcnt")),
        ("SSE4.2", is_x86_feature_detected!("sse4.2")),
        ("PCLMULQDQ", is_x86_feature_detected!("pclmulqdq")),
    ];
    let missing: Vec<_> = extensions.iter().filter(|(_, present)| !present).map(|(name, _)| *name).collect();
    if missing.is_empty() {
        return;
    }
    let _unwritable = writeln!(
        io::stderr(),
        "holdfast: this processor lacks instructions that this build needs: {}. In a virtual machine, set the \
         processor type to \"host\". For an older processor, build Holdfast with HOLDFAST_PORTABLE=1, as in \
         \"HOLDFAST_PORTABLE=1 make dist\"",
        missing.join(", ")
    );
    process::exit(1);
}

/// RocksDB defines `rocksdb::crc32c::crc32c_3way` only when it is compiled with SSE4.2 and PCLMULQDQ. Asking the linker
/// gives the right answer however the library was built, and runs none of its code.
fn rocksdb_has_hardware_crc32c() -> bool {
    let address: usize;
    // SAFETY: this reads one entry of the global offset table, which is null for an undefined weak symbol.
    unsafe {
        asm!(
            ".weak _ZN7rocksdb6crc32c11crc32c_3wayEjPKcm",
            "mov {}, qword ptr [rip + _ZN7rocksdb6crc32c11crc32c_3wayEjPKcm@GOTPCREL]",
            out(reg) address,
            options(pure, readonly, nostack, preserves_flags),
        );
    }
    address != 0
}
