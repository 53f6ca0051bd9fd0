"""The .deb and the archive that package.sh makes, and the systemd unit in them."""

import os
import re
import shlex
import shutil
import signal
import subprocess
import unittest
from contextlib import ExitStack
from pathlib import Path

from containers import (
    BINARY,
    DEPLOY,
    SIMULATOR,
    TIMEOUT_S,
    Network,
    check_notices,
    folder,
    run,
    start_server,
)


class PackageTest(unittest.TestCase):
    archive: Path
    package: Path

    @classmethod
    def setUpClass(cls) -> None:
        given = os.environ.get("VIVARIUM_PACKAGES")
        made = Path(given) if given else folder()
        if not given:
            # A debug binary would take minutes at the usual level of compression.
            run(DEPLOY / "package.sh", BINARY, made, SIMULATOR, XZ_OPT="-0 -T0", DPKG_DEB_COMPRESSOR_LEVEL="0")
        # The folder may also hold earlier releases.
        version = run(BINARY, "--version").split()[1]
        cls.archive = made / f"vivarium-{version}-{os.uname().machine}-linux.tar.xz"
        architecture = run("dpkg", "--print-architecture").strip()
        cls.package = made / f"vivarium_{version.replace('-', '~', 1)}_{architecture}.deb"

    def assert_installed(self, prefix: Path) -> None:
        self.assertEqual(run(prefix / "bin/vivarium", "--version"), run(BINARY, "--version"))
        self.assertNotRegex(run("readelf", "--sections", "--wide", prefix / "bin/vivarium"), r"\.symtab|\.debug_info")
        self.assertIn("Usage: vivarium sim run", run(prefix / "bin/vivarium", "sim", "run", "--help"))
        self.assertIn("Start the server", run("zcat", prefix / "share/man/man1/vivarium-serve.1.gz"))
        self.assertIn("Apache License", (prefix / "share/doc/vivarium/copyright").read_text())
        check_notices(prefix)
        for unit in ["vivarium-backup.service", "vivarium-backup.timer"]:
            installed = prefix / "lib/systemd/system" / unit
            self.assertEqual(installed.read_text(), (DEPLOY / "systemd" / unit).read_text())
        completion = prefix / "share/bash-completion/completions/vivarium"
        self.assertIn("vivarium", run("bash", "-c", 'source "$0" && complete -p vivarium', completion))
        self.assertEqual(len([*prefix.glob("share/zsh/*/_vivarium"), *prefix.glob("share/fish/*/vivarium.fish")]), 2)
        self.assert_demo_answers(prefix)
        self.assert_simulator_finds_the_bug(prefix)

    def assert_demo_answers(self, prefix: Path) -> None:
        vivarium = Network().add_host().command("env", "-i", f"PATH={prefix}/bin", f"TMPDIR={folder()}", "vivarium")
        demo = start_server(self.enterContext(ExitStack()), [*vivarium, "demo"], [*vivarium, "status", "--ready"])
        # It is ready before it has its sample data, and prints this afterwards.
        demo.wait_until(lambda: "listening on" in demo.printed.read_text(), TIMEOUT_S)
        self.assertRegex(run(*vivarium, "query", "{ products { totalCount } }"), r'"totalCount": ?[1-9]')
        self.assertEqual(demo.stop(signal.SIGTERM), 0)

    def assert_simulator_finds_the_bug(self, prefix: Path) -> None:
        stock = shutil.copytree(DEPLOY.parent / "examples/sim/stock", folder() / "stock")
        command = ["env", "-i", f"PATH={prefix}/bin", "vivarium", "sim", "run", "schema.graphql", "workload.graphql"]
        done = subprocess.run(command, cwd=stock, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
        self.assertEqual(done.returncode, 1, done.stdout + done.stderr)
        self.assertRegex(done.stdout, r"(?s)FAIL StockAddsUp .*lost update")

    def test_the_archive_unpacks_into_a_prefix_where_systemd_accepts_its_unit(self) -> None:
        prefix = folder()
        run("tar", "--extract", "--file", self.archive, "--directory", prefix, "--strip-components=1")
        self.assert_installed(prefix)
        unit = prefix / "lib/systemd/system/vivarium.service"
        script = 'mount --bind "$0/bin" /usr/local/bin && systemd-analyze verify --man=no "$1" 2>&1'
        # It exits with 0 after ignoring a mistyped setting.
        self.assertNotIn("vivarium", run("unshare", "--mount", "sh", "-c", script, prefix, unit))
        run("systemd-analyze", "security", "--offline=true", "--threshold=20", unit)

    def test_the_package_installs_serves_and_leaves_the_data_when_purged(self) -> None:
        root = folder()
        (root / "var/lib/dpkg").mkdir(parents=True)
        # This root has no C library and no shell.
        dpkg = ["dpkg", f"--root={root}", f"--log={root}/log", "--force-depends", "--force-script-chrootless"]
        run(*dpkg, "--install", self.package)
        self.assertIn("libc6 (>=", run("dpkg-deb", "--field", self.package, "Depends"))
        self.assertIn("postgresql-client", run("dpkg-deb", "--field", self.package, "Recommends"))
        self.assertEqual(run(*dpkg, "--verify", "vivarium"), "")
        self.assert_installed(root / "usr")
        data = self.serve(root)

        settings = root / "etc/default/vivarium"
        for name in re.findall(r"^#(\w+)=", settings.read_text(), re.MULTILINE):
            self.assertIn(f"[env: {name}", " ".join(run(BINARY, "serve", "--help").split()))
        settings.write_text("VIVARIUM_LOG=json\n")
        run(*dpkg, "--install", self.package)
        self.assertEqual(settings.read_text(), "VIVARIUM_LOG=json\n")
        run(*dpkg, "--purge", "vivarium")
        self.assertEqual(
            [(root / "usr").exists(), settings.exists(), (data / "identity").exists()], [False, False, True]
        )

    def serve(self, root: Path) -> Path:
        """Runs the unit's command line until it is ready, and stops it as systemd would. Returns its data folder."""
        lines = (root / "usr/lib/systemd/system/vivarium.service").read_text().splitlines()
        unit = dict(line.split("=", 1) for line in lines if re.match(r"\w+=", line))
        self.assertEqual(unit["Environment"], f"VIVARIUM_DATA=/var/lib/{unit['StateDirectory']}")
        data, host = root / "var/lib" / unit["StateDirectory"], Network().add_host()
        environment = ["env", "-i", f"PATH={root}/usr/bin", f"VIVARIUM_DATA={data}", f"TMPDIR={folder()}"]
        command = host.command(*environment, *shlex.split(unit["ExecStart"]))
        ready = host.command(*environment, "vivarium", "status", "--ready")
        server = start_server(self.enterContext(ExitStack()), command, ready)
        self.assertEqual(server.stop(signal.SIGTERM), 0)
        return data
