"""Runs what deploy/Dockerfile describes in place of a container engine: a read-only chroot, under the image's user, as
the first process of a PID namespace, in a network namespace with a name. The caller is in namespaces of its own."""

import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass, field
from functools import cache
from itertools import count
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tools"))

from harness.postgres import PROGRAMS, Postgres, Setup
from harness.process import Process, start_process

DEPLOY = Path(__file__).resolve().parent.parent
BINARY = Path(os.environ["VIVARIUM_BINARY"])
SIMULATOR = Path(os.environ["VIVARIUM_SIMULATOR"])
# Stands in for the PostgreSQL of the Dockerfile.
POSTGRES_BIN = PROGRAMS
# Nothing here takes this long unless it hangs.
TIMEOUT_S = 90
# The libraries of the base image that our programs can need.
BASE_LIBRARIES = re.compile(r"(ld-linux.*|libc|libm|libdl|librt|libpthread|libresolv|libgcc_s)\.so\.\d+")


def run(*command: str | Path, **environment: str) -> str:
    """The standard output of a command that must succeed."""
    done = subprocess.run(
        command, env=os.environ | environment, capture_output=True, text=True, timeout=TIMEOUT_S, check=False
    )
    assert done.returncode == 0, f"{command} ended with {done.returncode}: {done.stdout}{done.stderr}"
    return done.stdout


def succeeds(command: list[str | Path]) -> bool:
    return subprocess.run(command, capture_output=True, check=False).returncode == 0


def start_server(cleanup: ExitStack, serve: list[str | Path], is_ready: list[str | Path]) -> Process:
    server = start_process(cleanup, *serve)
    server.wait_until(lambda: succeeds(is_ready), TIMEOUT_S)
    return server


def until(what: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + TIMEOUT_S
    while not condition():
        assert time.monotonic() < deadline, f"not in time: {what}"
        time.sleep(0.1)


def folder(owner: int = 0) -> Path:
    path = Path(tempfile.mkdtemp())
    path.chmod(0o755)
    os.chown(path, owner, owner)
    return path


def check_notices(prefix: Path) -> None:
    """Of both binaries' crates, the playground's packages and Rust's library; not of what only tests use."""
    notices = (prefix / "share/doc/vivarium/third-party-notices.txt").read_text()
    names = set(re.findall(r"^(\S+) \S+ \((?:crate|npm), ", notices, re.MULTILINE))
    expected = {"tokio", "madsim", "ring", "sqlparser", "preact", "@fontsource/ibm-plex-mono", "vite", "rolldown"}
    assert expected <= names, expected - names
    assert not names & {"proptest", "vivarium-storage", "vitest"}, names
    assert "Tokio Contributors" in notices and "SIL OPEN FONT LICENSE" in notices
    assert "Rust Standard Library" in (prefix / "share/doc/vivarium/rust-library-notices.html").read_text()
    components = json.loads((prefix / "share/doc/vivarium/components.cdx.json").read_text())["components"]
    listed = {each["name"] for each in components}
    assert listed == names | {"CLDR", "Rust standard library"}, listed ^ names


@dataclass
class Image:
    root: Path
    environment: dict[str, str] = field(default_factory=dict)
    user: int = 0
    working_folder: str = "/"
    entrypoint: list[str] = field(default_factory=list)
    command: list[str] = field(default_factory=list)
    health_check: list[str] = field(default_factory=list)

    def add(self, source: Path, destination: str) -> None:
        target = self.root / destination.lstrip("/")
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(source, target)

    def add_libraries(self, program: Path) -> list[str]:
        libraries = re.findall(r"(/\S+) \(0x", run("ldd", program))
        for library in libraries:
            self.add(Path(library), library)
        return libraries

    def add_base_libraries(self, program: Path) -> None:
        """Only those that come with the base image's C library."""
        for library in map(Path, re.findall(r"(/\S+) \(0x", run("ldd", program))):
            if BASE_LIBRARIES.fullmatch(library.name):
                self.add(library, str(library))


@cache
def vivarium_image(target: str = "server") -> Image:
    """A target of the Dockerfile, with the binary under test in place of the one that it builds."""
    image = Image(folder())
    for library in image.add_libraries(SIMULATOR if target == "sim" else BINARY):
        assert BASE_LIBRARIES.fullmatch(Path(library).name), f"the base image lacks {library}"
    stages = (DEPLOY / "Dockerfile").read_text().replace("\\\n", " ").split("\nFROM ")
    assert stages[-1].splitlines()[0].endswith(" AS server"), "a build without --target makes the last stage"
    (stage,) = [stage for stage in stages if stage.splitlines()[0].endswith(f" AS {target}")]
    for line in stage.splitlines()[1:]:
        instruction, _, rest = line.partition(" ")
        match [instruction, *shlex.split(rest)] if instruction != "#" else []:
            case ["COPY", "--from=postgres", "/out", "/"]:
                run(DEPLOY / "postgres-client.sh", POSTGRES_BIN, image.root)
                image.add_base_libraries(image.root / "usr/bin/psql")
            case ["COPY", "--from=build", "/out/vivarium", destination]:
                image.add(BINARY, destination)
            case ["COPY", "--from=build-sim", "/out/vivarium-sim", destination]:
                image.add(SIMULATOR, destination)
            case ["COPY", "--from=build" | "--from=build-sim", "/out/doc", destination]:
                run(DEPLOY / "notices.py", image.root / destination[1:])
            case ["COPY", "--from=build", owner, "/out/data", destination]:
                (image.root / destination[1:]).mkdir()
                os.chown(image.root / destination[1:], *map(int, owner.removeprefix("--chown=").split(":")))
            case ["COPY", source, destination]:
                image.add(DEPLOY.parent / source, destination)
            case ["ENV", *pairs]:
                image.environment |= dict(pair.split("=", 1) for pair in pairs)
            case ["USER", user]:
                image.user = int(user.split(":")[0])
            case ["WORKDIR", path]:
                image.working_folder = path
            case ["ENTRYPOINT", *_]:
                image.entrypoint = json.loads(rest)
            case ["CMD", *_]:
                image.command = json.loads(rest)
            case ["HEALTHCHECK", *_]:
                image.health_check = json.loads(rest.split(" CMD ")[1])
            case [] | [""] | ["LABEL" | "VOLUME" | "EXPOSE", *_]:
                pass
            case _:
                raise AssertionError(f"the tests do not understand: {line}")
    assert image.user != 0
    return image


def new_volume() -> Path:
    """An empty volume for /data, which takes its owner from the image."""
    return folder((vivarium_image().root / "data").stat().st_uid)


@cache
def bridge() -> str:
    run("mount", "-t", "tmpfs", "tmpfs", "/run")
    run("ip", "link", "set", "lo", "up")
    run("ip", "link", "add", "containers", "up", "type", "bridge")
    return "containers"


class Network:
    """Hosts that reach each other by name."""

    numbers = count(1)

    def __init__(self, is_ipv6: bool = False) -> None:
        self.is_ipv6, self.hosts_file = is_ipv6, folder() / "hosts"
        self.hosts_file.write_text("127.0.0.1 localhost\n")

    def add_host(self, *names: str) -> "Host":
        number, master = next(self.numbers), bridge()
        host = Host(f"host{number}", f"fd00::{number}" if self.is_ipv6 else f"10.0.0.{number}", self)
        run("ip", "netns", "add", host.namespace)
        run("ip", "link", "add", host.namespace, "type", "veth", "peer", "name", "eth0", "netns", host.namespace)
        run("ip", "link", "set", host.namespace, "master", master, "up")
        address = [f"{host.address}/64", "nodad"] if self.is_ipv6 else [f"{host.address}/24"]
        run("ip", "-n", host.namespace, "address", "add", "dev", "eth0", *address)
        for device in ["lo", "eth0"]:
            run("ip", "-n", host.namespace, "link", "set", device, "up")
        for name in names:
            self.add_name(name, host)
        return host

    def add_name(self, name: str, host: "Host") -> None:
        with self.hosts_file.open("a") as file:
            file.write(f"{host.address} {name}\n")


@dataclass
class Host:
    namespace: str
    address: str
    network: Network

    def name(self) -> str:
        """Its address as the host of a URL."""
        return f"[{self.address}]" if self.network.is_ipv6 else self.address

    def url(self, port: int) -> str:
        return f"http://{self.name()}:{port}"

    def command(self, *command: str | Path) -> list[str | Path]:
        return [shutil.which("ip") or "ip", "netns", "exec", self.namespace, *command]

    def start_postgres(self, cleanup: ExitStack, user: str) -> Postgres:
        """On its default port, and open to the network."""
        return Postgres(cleanup, folder(), {}, Setup(user=user, address=(self.address, 5432), wrapper=self.command()))


class Container(Process):
    def __init__(
        self, image: Image, host: Host, environment: dict[str, str], mounts: dict[str, Path], user: int | None = None
    ) -> None:
        super().__init__(folder())
        self.image, self.host, self.environment = image, host, image.environment | environment
        self.user = str(image.user if user is None else user)
        self.root = folder()
        run("cp", "--archive", "--link", f"{image.root}/.", self.root)
        for name in ["etc", "proc"]:
            (self.root / name).mkdir()
        (self.root / "etc/nsswitch.conf").write_text("hosts: files\n")
        mounts = mounts | {"/etc/hosts": host.network.hosts_file, "/dev/null": Path("/dev/null")}
        for destination, source in mounts.items():
            target = self.root / destination[1:]
            (target if source.is_dir() else target.parent).mkdir(parents=True, exist_ok=True)
            target.touch()
        run("mount", "--bind", "--read-only", self.root, self.root)
        for destination, source in mounts.items():
            run("mount", "--bind", source, self.root / destination[1:])

    def line(self, command: list[str]) -> list[str | Path]:
        isolation = ["--pid", "--fork", "--mount-proc", f"--root={self.root}", f"--wd={self.image.working_folder}"]
        user = ["--setuid", self.user, "--setgid", self.user]
        variables = [f"{name}={value}" for name, value in self.environment.items()]
        return self.host.command("env", "-i", *variables, shutil.which("unshare") or "", *isolation, *user, *command)

    def run(self, *arguments: str) -> str:
        """Runs the entrypoint to its end."""
        return run(*self.line([*self.image.entrypoint, *arguments]))

    def start(self, arguments: list[str] | None) -> None:
        self.spawn(self.line(self.image.entrypoint + (arguments or self.image.command)), {})

    def is_healthy(self) -> bool:
        assert self.is_running(), self.transcript()
        return succeeds(self.line(self.image.health_check))

    def stop(self, how: signal.Signals = signal.SIGTERM) -> int:
        """Signals the container's first process, and returns its exit code."""
        assert self.process
        if self.process.poll() is None:
            os.kill(int(run("pgrep", "--parent", str(self.process.pid))), how)
        return self.process.wait(TIMEOUT_S)
