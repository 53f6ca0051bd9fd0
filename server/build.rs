//! Lists the sources of the TypeScript client, which `vivarium init` writes.
//!
//! Links the functions of `hot_functions.txt` side by side, in optimised builds for Linux. A short request then runs
//! code on half as many pages: see docs/decisions/builds.md#hot-functions.
//!
//! Invariant: the script is used only if the linker of this build has accepted it. It changes no code.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, io};

/// Patterns of symbols, one on a line. Each comment begins a group, which is placed after the one before.
const HOT_FUNCTIONS: &str = include_str!("hot_functions.txt");
/// A link to the client's own folder.
const CLIENT_SOURCES: &str = "template/client/src";

fn main() -> io::Result<()> {
    list_client_sources()?;
    place_hot_functions()
}

/// Writes the value of `CLIENT_SOURCES` in `src/cli/init/template.rs`.
fn list_client_sources() -> io::Result<()> {
    println!("cargo::rerun-if-changed={CLIENT_SOURCES}");
    let mut names = Vec::new();
    for entry in fs::read_dir(CLIENT_SOURCES)? {
        names.push(entry?.file_name().to_string_lossy().into_owned());
    }
    // Editors leave other files there.
    names.retain(|name| name.ends_with(".ts") && !name.starts_with('.'));
    names.sort();
    let mut list = String::from("&[\n");
    for name in names {
        let path = format!("concat!(env!(\"CARGO_MANIFEST_DIR\"), \"/{CLIENT_SOURCES}/{name}\")");
        list += &format!("    File {{ path: {name:?}, text: include_str!({path}) }},\n");
    }
    fs::write(PathBuf::from(variable("OUT_DIR")).join("client_sources.rs"), list + "]\n")
}

fn place_hot_functions() -> io::Result<()> {
    println!("cargo::rerun-if-changed=hot_functions.txt");
    if variable("CARGO_CFG_TARGET_OS") != "linux" || variable("OPT_LEVEL") == "0" {
        return Ok(());
    }
    let folder = PathBuf::from(variable("OUT_DIR"));
    let script = folder.join("hot_functions.ld");
    fs::write(&script, linker_script())?;
    let Some(argument) = script.to_str().map(|path| format!("-T{path}")) else { return Ok(()) };
    // LLD and GNU ld accept it. gold and mold do not.
    if can_link(&argument, &folder)? {
        println!("cargo::rustc-link-arg-bins={argument}");
    }
    Ok(())
}

/// With `INSERT`, the linker keeps its own layout for all other sections.
fn linker_script() -> String {
    let mut script = String::from("SECTIONS {\n  .text.hot : {\n");
    for group in HOT_FUNCTIONS.split('#') {
        let sections = Vec::from_iter(group.lines().skip(1).map(|pattern| format!(".text.{pattern}")));
        if !sections.is_empty() {
            script += &format!("    *({})\n", sections.join("\n      "));
        }
    }
    script + "  }\n} INSERT BEFORE .text;\n"
}

/// Whether an empty program links with `argument`, by the compiler, linker and flags of this build.
fn can_link(argument: &str, folder: &Path) -> io::Result<bool> {
    fs::write(folder.join("probe.rs"), "fn main() {}\n")?;
    let mut rustc = Command::new(variable("RUSTC"));
    rustc.arg(folder.join("probe.rs")).arg("--out-dir").arg(folder).arg("--target").arg(variable("TARGET"));
    if let Some(linker) = env::var_os("RUSTC_LINKER") {
        rustc.arg(OsString::from_iter(["-Clinker=".into(), linker]));
    }
    let flags = variable("CARGO_ENCODED_RUSTFLAGS");
    rustc.args(flags.to_string_lossy().split('\x1f').filter(|flag| !flag.is_empty()));
    Ok(rustc.arg(format!("-Clink-arg={argument}")).output().is_ok_and(|output| output.status.success()))
}

fn variable(name: &str) -> OsString {
    env::var_os(name).unwrap_or_default()
}
