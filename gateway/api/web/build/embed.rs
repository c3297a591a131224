//! Embeds a built web app in a binary. A debug build only records where the app is, so that a change to the app compiles no Rust.
//! The build script of `hf`'s window uses this module too.

#[path = "../src/assets/directory.rs"]
mod directory;

use std::{
    env,
    error::Error,
    fmt::Write as _,
    fs, io,
    path::Path,
    process::{Command, exit},
};

/// Builds the app for `cargo install`, which does not run `make`.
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

/// Writes the table `assets.rs`. `root` leads from the crate to the workspace, and `index` from there to the app's first page.
/// If the app `is_required`, every release build builds a missing one.
pub fn embed(root: &str, index: &str, is_required: bool) -> Result<(), Box<dyn Error>> {
    let root = Path::new(&env::var("CARGO_MANIFEST_DIR")?).join(root);
    let index = root.join(index);
    let dist = index.parent().unwrap_or(&root);
    // Cargo marks its own checkouts with this file.
    let is_installing = root.join(".cargo-ok").exists() || is_required && env::var("PROFILE")? != "debug";
    println!("cargo::rerun-if-env-changed=HOLDFAST_WITHOUT_WEB");
    if is_installing && !index.exists() && env::var_os("HOLDFAST_WITHOUT_WEB").is_none() {
        build_app(&root.join("web"));
    }
    let mut table = String::from("&[\n");
    if env::var("PROFILE")? == "debug" && !is_installing {
        println!("cargo::rustc-env=HOLDFAST_BUILT_WEB_DIR={}", dist.display());
    } else {
        println!("cargo::rerun-if-changed={}", dist.display());
        // Cargo would run this script on every build if the watched directory were missing.
        if fs::create_dir_all(dist).is_ok() {
            for (name, file) in directory::list(dist)? {
                writeln!(table, "({name:?}, include_bytes!({file:?})),")?;
            }
        }
    }
    fs::write(Path::new(&env::var("OUT_DIR")?).join("assets.rs"), table + "]")?;
    Ok(())
}
