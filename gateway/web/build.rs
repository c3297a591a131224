//! Embeds the built web app (`web/dist`) in the binary.

use std::{
    env,
    error::Error,
    fmt::Write as _,
    fs, io,
    path::{Path, PathBuf},
};

fn collect(directory: &Path, files: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.is_dir() {
            collect(&path, files)?;
        } else {
            files.push(path);
        }
    }
    Ok(())
}

fn main() -> Result<(), Box<dyn Error>> {
    let dist = Path::new(&env::var("CARGO_MANIFEST_DIR")?).join("../../web/dist");
    let mut files = Vec::new();
    // Cargo would run this script on every build if the watched directory were missing.
    if fs::create_dir_all(&dist).is_ok() {
        collect(&dist, &mut files)?;
    }
    println!("cargo::rerun-if-changed={}", dist.display());
    let mut table = String::from("&[\n");
    files.sort();
    for file in files {
        let name = format!("/{}", file.strip_prefix(&dist)?.display());
        writeln!(table, "({name:?}, include_bytes!({file:?})),")?;
    }
    fs::write(Path::new(&env::var("OUT_DIR")?).join("assets.rs"), table + "]")?;
    Ok(())
}
