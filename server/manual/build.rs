//! Joins the pages into the one file that the library embeds.
//!
//! An edit of a page rebuilds only a release build. A debug build reads the pages when it runs, and needs the embedded
//! ones only where its checkout is absent.

#[path = "src/bundle.rs"]
mod bundle;

use std::path::{Path, PathBuf};
use std::{env, fs, io};

fn main() -> io::Result<()> {
    let is_debug = env::var("PROFILE").is_ok_and(|profile| profile == "debug");
    println!("cargo::rerun-if-changed={}", if is_debug { "build.rs" } else { "pages" });

    let out = PathBuf::from(env::var_os("OUT_DIR").expect("cargo names the output folder"));
    fs::write(out.join("bundle.txt"), bundle::read(Path::new("pages"))?)
}
