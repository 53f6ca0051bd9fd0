//! The CPU time and the priority of a thread. Linux lets one thread read and set those of another. On macOS, only the
//! time is read.

use std::time::Duration;

/// A thread of this process. It must be alive while this is used.
#[derive(Clone, Copy)]
pub(super) struct OsThread {
    #[cfg(target_os = "linux")]
    id: rustix::process::Pid,
    #[cfg(target_os = "linux")]
    clock: Option<libc::clockid_t>,
    #[cfg(target_os = "macos")]
    port: libc::mach_port_t,
}

/// The CPU time that the calling thread has used.
pub(super) fn own_cpu_time() -> Duration {
    read(libc::CLOCK_THREAD_CPUTIME_ID).expect("a thread can read its own clock")
}

#[cfg(target_os = "linux")]
impl OsThread {
    #[expect(unsafe_code, reason = "rustix has no clocks of other threads")]
    pub(super) fn current() -> OsThread {
        let mut clock = 0;
        // SAFETY: the thread is alive, and the pointer is valid for the call.
        let status = unsafe { libc::pthread_getcpuclockid(libc::pthread_self(), &raw mut clock) };
        OsThread { id: rustix::thread::gettid(), clock: (status == 0).then_some(clock) }
    }

    /// The CPU time that it has used, if the system tells.
    pub(super) fn cpu_time(self) -> Option<Duration> {
        read(self.clock?)
    }

    /// Leaves it only the CPU time that no other thread wants. This cannot be undone.
    pub(super) fn lower_priority(self) {
        const NICEST: i32 = 19;
        if let Err(error) = rustix::process::setpriority_process(Some(self.id), NICEST) {
            tracing::debug!(%error, "cannot lower the priority of a thread");
        }
    }
}

#[cfg(target_os = "macos")]
#[expect(unsafe_code, reason = "rustix has no calls of Mach")]
impl OsThread {
    pub(super) fn current() -> OsThread {
        // SAFETY: the thread is alive.
        OsThread { port: unsafe { libc::pthread_mach_thread_np(libc::pthread_self()) } }
    }

    pub(super) fn cpu_time(self) -> Option<Duration> {
        let flavor = libc::THREAD_BASIC_INFO.cast_unsigned();
        let mut info = std::mem::MaybeUninit::<libc::thread_basic_info>::uninit();
        let mut count = libc::THREAD_BASIC_INFO_COUNT;
        // SAFETY: `count` is the size of `info` in integers, and the call fills `info` if it succeeds.
        let info = unsafe {
            let status = libc::thread_info(self.port, flavor, info.as_mut_ptr().cast(), &raw mut count);
            (status == libc::KERN_SUCCESS).then(|| info.assume_init())
        }?;

        let micros = |time: libc::time_value_t| i64::from(time.seconds) * 1_000_000 + i64::from(time.microseconds);
        u64::try_from(micros(info.user_time) + micros(info.system_time)).ok().map(Duration::from_micros)
    }

    pub(super) fn lower_priority(self) {}
}

#[cfg(not(any(target_os = "linux", target_os = "macos")))]
impl OsThread {
    pub(super) fn current() -> OsThread {
        OsThread {}
    }

    pub(super) fn cpu_time(self) -> Option<Duration> {
        None
    }

    pub(super) fn lower_priority(self) {}
}

#[expect(unsafe_code, reason = "rustix has no clocks of other threads")]
fn read(clock: libc::clockid_t) -> Option<Duration> {
    let mut time = std::mem::MaybeUninit::<libc::timespec>::uninit();
    // SAFETY: the pointer is valid for the call, which fills it if it succeeds.
    let time = unsafe { (libc::clock_gettime(clock, time.as_mut_ptr()) == 0).then(|| time.assume_init()) }?;
    Some(Duration::new(time.tv_sec.try_into().ok()?, time.tv_nsec.try_into().ok()?))
}
