//! Has the linker merge identical functions in a release build, which makes the server about 2 MB smaller.
//! A debug build gets a fixed address: relocating its many pointers would slow every start.

use std::{env, error::Error, fs, path::PathBuf, process::Command};

const MERGE_FUNCTIONS: &str = "-Wl,--icf=all";
const FIXED_ADDRESS: &str = "-no-pie";

/// Links an empty program with the option. GNU ld, for example, cannot merge functions.
fn linker_accepts(option: &str) -> Result<bool, Box<dyn Error>> {
    let dir = PathBuf::from(env::var("OUT_DIR")?);
    let source = dir.join("probe.rs");
    fs::write(&source, "fn main() {}")?;
    let mut rustc = Command::new(env::var("RUSTC")?);
    rustc.arg(source).arg("--out-dir").arg(dir).args(["--target", &env::var("TARGET")?]);
    rustc.args(env::var("RUSTC_LINKER").map(|linker| format!("-Clinker={linker}")));
    rustc.args(env::var("CARGO_ENCODED_RUSTFLAGS")?.split_terminator('\x1f'));
    Ok(rustc.arg(format!("-Clink-arg={option}")).output()?.status.success())
}

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=build.rs");
    let option = if env::var("PROFILE")? == "release" { MERGE_FUNCTIONS } else { FIXED_ADDRESS };
    if linker_accepts(option)? {
        println!("cargo::rustc-link-arg-bins={option}");
    }
    Ok(())
}
