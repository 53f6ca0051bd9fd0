//! Lets a test read the allocator's count of this process. An optimised build has no probe.
//!
//! The test listens on a Unix socket, whose path is in `ALLOCATION_PROBE`. For each byte that it sends, it gets a line
//! with the three numbers of a [`Reading`].

use std::io::{self, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use vivarium_allocator::process::{self, Reading};
use vivarium_storage::runtime;

/// Starts the probe, if a test has asked for it.
pub fn start() {
    if cfg!(debug_assertions)
        && let Some(path) = std::env::var_os("ALLOCATION_PROBE")
    {
        process::watch();
        runtime::thread("probe", move || {
            if let Err(error) = answer(Path::new(&path)) {
                tracing::warn!(%error, "the allocation probe has finished");
            }
        });
    }
}

fn answer(path: &Path) -> io::Result<()> {
    let mut socket = UnixStream::connect(path)?;
    while socket.read(&mut [0])? > 0 {
        let Reading { bytes, peak_bytes, unseen_bytes } = process::take_reading();
        socket.write_all(format!("{bytes} {peak_bytes} {unseen_bytes}\n").as_bytes())?;
    }
    Ok(())
}
