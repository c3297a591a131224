//! Embeds the built web app (`web/dist`) in the binary.

use std::{
    env,
    error::Error,
    fmt::Write as _,
    fs, io,
    path::{Path, PathBuf},
    process::{Command, exit},
};

/// Builds the app for `cargo install --git`, which does not run `make`.
fn build_app(web: &Path) {
    for args in [&["ci", "--loglevel=error"][..], &["run", "build"]] {
        let cause = match Command::new("npm").args(args).current_dir(web).stdout(io::stderr()).status() {
            Ok(status) if status.success() => continue,
            Ok(status) => format!("\"npm {}\" failed ({status})", args.join(" ")),
            Err(error) => format!("npm cannot be run ({error})"),
        };
        eprintln!(
            "The web app cannot be built: {cause}. It needs npm and Node.js 20.19, 22.13 or newer. To install Holdfast \
             without the web app, set HOLDFAST_WITHOUT_WEB=1."
        );
        exit(1);
    }
}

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
    let root = Path::new(&env::var("CARGO_MANIFEST_DIR")?).join("../..");
    let dist = root.join("web/dist");
    // Cargo marks its own checkouts with this file.
    let is_installing = root.join(".cargo-ok").exists();
    println!("cargo::rerun-if-env-changed=HOLDFAST_WITHOUT_WEB");
    if is_installing && !dist.join("index.html.gz").exists() && env::var_os("HOLDFAST_WITHOUT_WEB").is_none()
    {
        build_app(&root.join("web"));
    }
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
