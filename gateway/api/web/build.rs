//! Embeds the built web app (`web/dist`) in the binary. A debug build only records where the app is, so that a change
//! to the app compiles no Rust.

#[path = "src/assets/directory.rs"]
mod directory;

use std::{
    env,
    error::Error,
    fmt::Write as _,
    fs, io,
    path::Path,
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
            "The web app cannot be built: {cause}. It needs npm and Node.js 26 or newer. To install Holdfast \
             without the web app, set HOLDFAST_WITHOUT_WEB=1."
        );
        exit(1);
    }
}

fn main() -> Result<(), Box<dyn Error>> {
    let root = Path::new(&env::var("CARGO_MANIFEST_DIR")?).join("../../..");
    let dist = root.join("web/dist");
    // Cargo marks its own checkouts with this file.
    let is_installing = root.join(".cargo-ok").exists();
    println!("cargo::rerun-if-env-changed=HOLDFAST_WITHOUT_WEB");
    if is_installing && !dist.join("index.html.gz").exists() && env::var_os("HOLDFAST_WITHOUT_WEB").is_none()
    {
        build_app(&root.join("web"));
    }
    let mut table = String::from("&[\n");
    if env::var("PROFILE")? == "debug" && !is_installing {
        println!("cargo::rustc-env=HOLDFAST_BUILT_WEB_DIR={}", dist.display());
    } else {
        println!("cargo::rerun-if-changed={}", dist.display());
        // Cargo would run this script on every build if the watched directory were missing.
        if fs::create_dir_all(&dist).is_ok() {
            for (name, file) in directory::list(&dist)? {
                writeln!(table, "({name:?}, include_bytes!({file:?})),")?;
            }
        }
    }
    fs::write(Path::new(&env::var("OUT_DIR")?).join("assets.rs"), table + "]")?;
    Ok(())
}
