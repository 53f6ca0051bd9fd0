//! The layout of a project's folder `vivarium/`, which `vivarium dev` serves and `vivarium schema apply` deploys.

use crate::local_servers;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

/// The folder, in the project's root.
pub const FOLDER: &str = "vivarium";
/// The schema in it.
pub const SCHEMA: &str = "schema.graphql";
/// The module of the schema's functions.
pub const MODULE: &str = "functions.js";
/// The same in TypeScript.
pub const TYPESCRIPT_MODULE: &str = "functions.ts";
/// The server's configuration.
pub const CONFIG: &str = "config.toml";
/// The folder of what `vivarium dev` keeps out of git.
pub const STATE: &str = ".dev";

/// A file of the folder, relative to the project's root.
pub fn path(name: &str) -> PathBuf {
    Path::new(FOLDER).join(name)
}

/// The module of a folder, which may be missing. The JavaScript file wins, since it may be built from the other.
pub fn module_in(folder: &Path) -> PathBuf {
    let mut files = [MODULE, TYPESCRIPT_MODULE].into_iter().map(|name| folder.join(name));
    files.find(|file| file.symlink_metadata().is_ok()).unwrap_or_else(|| folder.join(MODULE))
}

/// The data folder, relative to the project's root.
pub fn data() -> PathBuf {
    path(STATE).join("data")
}

/// How the user runs this program. In an app, it may be only a command of the package manager that has started it.
pub fn command() -> &'static str {
    let agent = std::env::var_os("npm_config_user_agent").unwrap_or_default();
    match agent.to_string_lossy().split('/').next() {
        Some("npm") => "npx vivarium",
        Some("pnpm") => "pnpm vivarium",
        Some("yarn") => "yarn vivarium",
        _ => "vivarium",
    }
}

/// The address of `vivarium dev` for the project that the working directory is in.
pub fn running_server() -> Option<SocketAddr> {
    let here = std::env::current_dir().ok()?;
    let root = here.ancestors().find(|root| root.join(path(SCHEMA)).exists())?;
    local_servers::address(&root.join(data()))
}
