//! `vivarium-sim`: the driver of simulated runs, and the worker that it starts once per seed.

use std::process::ExitCode;

/// As in the server. The C library's allocator took an eighth of a run.
#[cfg(madsim)]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    vivarium_simtests::driver::main()
}
