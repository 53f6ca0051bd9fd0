"""The systemd units of scheduled backups."""

import re
import unittest
from contextlib import ExitStack
from pathlib import Path

from containers import BINARY, DEPLOY, Network, folder, run, start_server, succeeds

SERVICE, TIMER = (DEPLOY / f"systemd/vivarium-backup.{kind}" for kind in ["service", "timer"])


def settings(name: str) -> list[str]:
    return re.findall(rf"^{name}=(.*)$", SERVICE.read_text(), re.MULTILINE)


def expand(line: str, environment: dict[str, str]) -> list[str]:
    """As systemd does: ${NAME} is one argument, and $NAME is split into any number."""
    words = []
    for word in line.split():
        if word.startswith("${"):
            words.append(environment[word[2:-1]])
        else:
            words += environment.get(word[1:], "").split() if word.startswith("$") else [word]
    return words


class BackupTimerTest(unittest.TestCase):
    def test_systemd_accepts_the_units(self) -> None:
        programs = folder()
        (programs / "vivarium").symlink_to(BINARY)
        script = 'mount --bind "$0" /usr/local/bin && systemd-analyze verify --man=no "$@" 2>&1'
        # It exits with 0 after ignoring a mistyped setting.
        self.assertNotIn("vivarium", run("unshare", "--mount", "sh", "-c", script, programs, SERVICE, TIMER))
        run("systemd-analyze", "security", "--offline=true", "--threshold=20", SERVICE)

    def test_the_command_backs_up_with_a_backup_key_and_deletes_nothing_when_it_fails(self) -> None:
        root, host = folder(), Network().add_host()
        environment = dict(pair.split("=", 1) for line in settings("Environment") for pair in line.split())
        self.assertEqual(environment["VIVARIUM_BACKUP_DIR"], f"/var/lib/{settings('StateDirectory')[0]}")
        credential = settings("LoadCredential")[0].split(":")[0]
        self.assertEqual(environment["VIVARIUM_KEY_FILE"], f"/run/credentials/{SERVICE.name}/{credential}")
        for name in re.findall(r"^#(\w+)=", SERVICE.with_suffix(".default").read_text(), re.MULTILINE):
            self.assertIn(name, settings("ExecStart")[0] + run(BINARY, "backup", "--help"))
        backups, key = root / "backups", root / "key"
        environment |= {"VIVARIUM_BACKUP_DIR": str(backups), "VIVARIUM_KEY_FILE": str(key)}

        def vivarium(*arguments: str | Path, **variables: str) -> list[str | Path]:
            pairs = [f"{name}={value}" for name, value in variables.items()]
            return host.command("env", "-i", f"TMPDIR={root}", *pairs, BINARY, *arguments)

        cleanup = self.enterContext(ExitStack())
        start_server(cleanup, vivarium("serve", "--data", root / "data"), vivarium("status", "--ready"))
        admin = run(*vivarium("key", "create", "admin", "--role", "admin")).strip()
        create = "key create nightly --role @backup"
        key.write_text(run(*vivarium(*create.split(), VIVARIUM_KEY=admin)))
        backups.mkdir()
        old = [backups / f"vivarium-202001{day:02}T030000Z.backup" for day in range(1, 15)]
        for path in old:
            path.touch()

        program, *arguments = expand(settings("ExecStart")[0], environment)
        self.assertEqual(program, "vivarium")
        run(*vivarium(*arguments, **environment))
        *kept, new = sorted(backups.iterdir())
        self.assertEqual(kept, old[1:])
        self.assertIn("nightly", run(BINARY, "backup", "verify", "--json", new))
        run(*vivarium("key", "revoke", "nightly", "--cluster", VIVARIUM_KEY=admin))
        self.assertFalse(succeeds(vivarium(*arguments, **environment)))
        self.assertEqual(sorted(backups.iterdir()), [*kept, new])
