"""Starts processes, confines them, and reads their CPU time and memory. Figures include descendants."""

import os
import random
import re
import signal
import socket
import subprocess
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

CORES = sorted(os.sched_getaffinity(0))
WAIT_SECONDS_MAX = 120
# Below the ephemeral range, so that no client takes the port of a server that restarts.
PORTS = iter(random.sample(range(20_000, 32_000), 1000))


class Failure(Exception):
    """A process or an answer is not as the script needs it."""


class Process:
    """A program that runs in a folder. Its standard output goes to `printed` there, and its errors to `log`."""

    process: subprocess.Popen[bytes] | None = None

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.printed = folder / "printed"
        self.log = folder / "log"
        folder.mkdir(parents=True, exist_ok=True)

    @property
    def pid(self) -> int:
        assert self.process, "the process has been started"
        return self.process.pid

    def spawn(self, command: Sequence[object], environment: Mapping[str, str]) -> None:
        with self.printed.open("a") as printed, self.log.open("a") as log:
            self.process = subprocess.Popen(
                list(map(str, command)),
                cwd=self.folder,
                env={**_inherited(), **environment},
                stdin=subprocess.DEVNULL,
                stdout=printed,
                stderr=log,
            )

    def is_running(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def transcript(self) -> str:
        return self.printed.read_text() + self.log.read_text()

    def wait_until(self, condition: Callable[[], object], seconds_max: float = WAIT_SECONDS_MAX) -> None:
        """Fails at once if the process ends. A condition that cannot reach the process does not hold yet."""
        began = time.monotonic()
        reason = "the condition does not hold"
        while self.is_running() and time.monotonic() < began + seconds_max:
            try:
                if condition():
                    return
            except (OSError, Failure) as error:
                reason = str(error)
            # Short at first, since the time of a start is measured through this.
            time.sleep(min(0.005 + (time.monotonic() - began) / 20, 0.1))
        raise Failure(f"{self.folder.name} is not ready: {reason}\n{self.transcript()[-2000:]}")

    def wait_until_idle(self, seconds_max: float = WAIT_SECONDS_MAX) -> None:
        """Keeps the work that follows a start or an import out of the next measurement."""

        def is_idle() -> bool:
            before = cpu_seconds([self])
            time.sleep(0.1)
            return cpu_seconds([self]) - before < 0.005

        self.wait_until(is_idle, seconds_max)

    def stop(self, how: signal.Signals = signal.SIGKILL) -> int | None:
        """Returns the exit code, if it has been started."""
        if not self.process:
            return None
        self.process.send_signal(how)
        return self.process.wait(WAIT_SECONDS_MAX)


class Server(Process):
    """A process with a port."""

    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        self.port = free_port()


def start_process(cleanup: ExitStack, *command: object) -> Process:
    """Runs a command in a temporary folder, until `cleanup` kills it."""
    process = Process(temporary_folder(cleanup))
    cleanup.callback(process.stop)
    process.spawn(command, {})
    return process


def temporary_folder(cleanup: ExitStack) -> Path:
    return Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="vivarium-")))


def free_port() -> int:
    for port in PORTS:
        with suppress(OSError), socket.create_server(("127.0.0.1", port)):
            return port
    raise Failure("no free port")


def output(*command: object, stdin: str = "", seconds_max: float = WAIT_SECONDS_MAX) -> str:
    words = list(map(str, command))
    result = subprocess.run(
        words, input=stdin, env=_inherited(), capture_output=True, text=True, timeout=seconds_max, check=False
    )
    if result.returncode:
        raise Failure(f"{' '.join(words[:2])}: {(result.stdout + result.stderr)[-2000:]}")
    return result.stdout.strip()


def cpu_seconds(servers: Sequence[Process]) -> float:
    """Includes threads and children that have ended."""
    total = 0.0
    for pid in _processes(servers):
        with suppress(OSError):  # It has just ended.
            children_ticks = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[13:15]
            total += cpu_clock(pid) + sum(map(int, children_ticks)) / os.sysconf("SC_CLK_TCK")
    return total


def cpu_clock(pid: int) -> float:
    """The CPU seconds of one process, without its children."""
    # The id that clock_getcpuclockid(3) returns; Python does not offer that call.
    return time.clock_gettime((~pid << 3) | 2)


def thread_nanoseconds(server: Process) -> Counter[str]:
    """The CPU time of the present threads, by their names."""
    times: Counter[str] = Counter()
    for thread in Path(f"/proc/{server.pid}/task").iterdir():
        with suppress(OSError):  # It has just ended.
            times[(thread / "comm").read_text().strip()] += int((thread / "schedstat").read_text().split()[0])
    return times


def idle_seconds() -> float:
    """The mean time for which a core has had nothing to run."""
    fields = {line.split()[0]: line.split() for line in Path("/proc/stat").read_text().splitlines()}
    ticks = sum(int(idle) for core in CORES for idle in fields[f"cpu{core}"][4:6])
    return ticks / os.sysconf("SC_CLK_TCK") / len(CORES)


def memory_megabytes(server: Process) -> float:
    """The proportional set size, which counts PostgreSQL's shared buffers once."""
    text = ""
    for pid in _processes([server]):
        with suppress(OSError):  # It has just ended.
            text += Path(f"/proc/{pid}/smaps_rollup").read_text()
    return sum(map(int, re.findall(r"\nPss:\s+(\d+)", text))) * 1024 / 1e6


def peak_megabytes(server: Process, action: Callable[[], object]) -> float:
    samples: list[float] = []
    with _every(0.05, lambda: samples.append(memory_megabytes(server))):
        action()
    return max([*samples, memory_megabytes(server)])


def resident_megabytes(server: Process) -> float:
    pages = int(Path(f"/proc/{server.pid}/statm").read_text().split()[1])
    return pages * os.sysconf("SC_PAGE_SIZE") / 1e6


def disk_megabytes(folder: Path) -> float:
    """Allocated blocks: the holes of sparse files do not count."""
    blocks = 0
    for parent, folders, files in os.walk(folder):
        for name in folders + files:
            with suppress(FileNotFoundError):  # A compaction has just deleted it.
                blocks += Path(parent, name).stat().st_blocks
    return blocks * 512 / 1e6


@contextmanager
def on_one_core(servers: Sequence[Process]) -> Iterator[None]:
    """Gives the servers the last core, and the clients that start meanwhile the first."""

    def pin(server_cores: list[int], client_cores: list[int]) -> None:
        os.sched_setaffinity(0, client_cores)
        for thread in (thread for pid in _processes(servers) for thread in _threads(pid)):
            with suppress(ProcessLookupError):
                os.sched_setaffinity(thread, server_cores)

    pin(CORES[-1:], CORES[:1])
    try:
        yield
    finally:
        pin(CORES, CORES)


@contextmanager
def rationed(servers: Sequence[Process], share: float) -> Iterator[None]:
    """Stops each server while it has used more than its share of a core, as if it had a slow machine of its own."""
    saved_seconds_max = 0.02
    # A longer debt is paid in several pauses, so that it causes no election.
    pause_seconds_max = 0.2
    allowed = {server.pid: cpu_clock(server.pid) for server in servers}
    stopped = dict.fromkeys(allowed, False)
    last = time.monotonic()
    changed_at = dict.fromkeys(allowed, last)

    def ration() -> None:
        nonlocal last
        passed = time.monotonic() - last
        last += passed
        for pid, earlier in allowed.items():
            used = cpu_clock(pid)
            allowed[pid] = min(earlier + share * passed, used + saved_seconds_max)
            is_overdue = stopped[pid] and last - changed_at[pid] > pause_seconds_max
            if is_overdue or stopped[pid] != (used > allowed[pid]):
                stopped[pid], changed_at[pid] = not stopped[pid], last
                os.kill(pid, signal.SIGSTOP if stopped[pid] else signal.SIGCONT)

    try:
        with _every(0.004, ration):
            yield
    finally:
        for pid in allowed:
            os.kill(pid, signal.SIGCONT)


@contextmanager
def _every(seconds: float, action: Callable[[], None]) -> Iterator[None]:
    done = threading.Event()

    def repeat() -> None:
        while not done.wait(seconds):
            action()

    with ThreadPoolExecutor(1) as pool:
        repeating = pool.submit(repeat)
        try:
            yield
        finally:
            done.set()
            repeating.result()


def _inherited() -> dict[str, str]:
    """A script must not reach a developer's own servers, or take their settings."""
    return {name: value for name, value in os.environ.items() if not name.startswith(("VIVARIUM_", "ETCD_", "PG"))}


def _threads(pid: int) -> list[int]:
    with suppress(OSError):  # It has just ended.
        return list(map(int, os.listdir(f"/proc/{pid}/task")))
    return []


def _processes(servers: Sequence[Process]) -> Iterator[int]:
    pending = [server.pid for server in servers]
    while pending:
        yield (pid := pending.pop())
        with suppress(OSError):  # It has just ended.
            pending += map(int, Path(f"/proc/{pid}/task/{pid}/children").read_text().split())
