// Preloaded into the server while instructions are counted: slows its monotonic clock, and stretches its waits to match.
// Under callgrind, timers would otherwise fire during every request, and every request would count as a long one.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <limits.h>
#include <linux/futex.h>
#include <stdint.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <time.h>

// About what callgrind, a debug build and a busy machine cost together.
enum { SLOWDOWN = 500, NANOSECONDS = 1000000000 };

static struct timespec scaled(struct timespec time, int multiplier, int divisor) {
    __int128 total = ((__int128)time.tv_sec * NANOSECONDS + time.tv_nsec) * multiplier / divisor;
    if (total > INT64_MAX) total = INT64_MAX;
    return (struct timespec){total / NANOSECONDS, total % NANOSECONDS};
}

// Rust's threads wait on a futex until a deadline of the monotonic clock.
long syscall(long number, long first, long operation, long third, const struct timespec *deadline, long fifth, long sixth) {
    static long (*_Atomic next)(long, ...);
    if (!next) next = dlsym(RTLD_NEXT, "syscall");
    struct timespec real;
    if (number == SYS_futex && (int)operation == FUTEX_WAIT_BITSET_PRIVATE && deadline) {
        real = scaled(*deadline, SLOWDOWN, 1);
        deadline = &real;
    }
    return next(number, first, operation, third, deadline, fifth, sixth);
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    int status = syscall(SYS_clock_gettime, clock, (long)time, 0, NULL, 0, 0);
    if (status == 0 && clock == CLOCK_MONOTONIC) *time = scaled(*time, 1, SLOWDOWN);
    return status;
}

// Tokio waits here for its next timer.
int epoll_wait(int epoll, struct epoll_event *events, int capacity, int timeout_ms) {
    int real_ms = timeout_ms < 0 || timeout_ms > INT_MAX / SLOWDOWN ? -1 : timeout_ms * SLOWDOWN;
    return epoll_pwait(epoll, events, capacity, real_ms, NULL);
}
