//! Finds `vivarium-sim`, which is a second binary because simulation changes how every crate is compiled.
//!
//! Only the one beside this binary counts, and only if it has the same version.

mod process;

pub(crate) use process::Process;
use std::path::PathBuf;
use std::process::{Command, Stdio};

const NAME: &str = "vivarium-sim";
const INSTALL: &str = "\
The .deb and the archive of Vivarium hold both binaries. In a clone, use `cargo sim` in place of `vivarium sim`, or install it:
  RUSTFLAGS=\"--cfg madsim\" cargo install --locked --profile sim --path simtests";

/// Returns the path of the simulator. It blocks while the simulator prints its version.
///
/// # Errors
/// When there is none, or it has another version. The text says how to install it.
pub fn find() -> Result<PathBuf, String> {
    let own = std::env::current_exe().map_err(|error| format!("Cannot find the path of this binary: {error}."))?;
    let path = own.with_file_name(NAME);
    let shown = path.display();
    let printed = Command::new(&path).arg("--version").stdin(Stdio::null()).output();
    let printed = printed.map_err(|error| match error.kind() {
        std::io::ErrorKind::NotFound => format!("The simulator is not installed: {shown} does not exist.\n{INSTALL}"),
        _ => format!("Cannot run {shown}: {error}.\n{INSTALL}"),
    })?;
    let (found, wanted) = (String::from_utf8_lossy(&printed.stdout), format!("{NAME} {}", env!("CARGO_PKG_VERSION")));
    if found.trim() != wanted {
        return Err(format!("{shown} is {:?}, but this binary needs {wanted:?}.\n{INSTALL}", found.trim()));
    }
    Ok(path)
}
