"""What notices.py makes of the dependencies of a small workspace."""

import json
import shutil
import subprocess
import unittest

from containers import DEPLOY, TIMEOUT_S, folder, run

TERMS = "These are the terms.\n" * 30


class NoticesTest(unittest.TestCase):
    def setUp(self) -> None:
        self.crates, self.out = folder(), folder() / "doc"
        self.root = self.crates / "vivarium-server"
        shutil.copytree(DEPLOY / "licenses", self.root / "deploy/licenses")
        shutil.copy(DEPLOY / "notices.py", self.root / "deploy")
        shutil.copy(DEPLOY.parent / "rust-toolchain.toml", self.root)
        self.page = f"# Licenses\n\n## @page/part - 2.0.0 (MIT)\n\n{TERMS}"

    def add_crate(self, name: str, manifest: str = "", files: dict[str, str] | None = None) -> str:
        """Returns the line that depends on it."""
        manifest = f'[package]\nname = "{name}"\nversion = "1.0.0"\nedition = "2024"\n{manifest}'
        for path, text in {"Cargo.toml": manifest, "src/lib.rs": "", **(files or {})}.items():
            (self.crates / name / path).parent.mkdir(parents=True, exist_ok=True)
            (self.crates / name / path).write_text(text)
        return f'{name} = {{ path = "../{name}" }}\n'

    def generate(self, dependencies: str) -> subprocess.CompletedProcess[str]:
        manifest = f'[workspace]\nmembers = ["simtests"]\n[dependencies]\n{dependencies}'
        simulator = '[package]\nname = "vivarium-simtests"\nedition = "2024"\n'
        files = {"playground/dist/LICENSES.md": self.page, "simtests/Cargo.toml": simulator, "simtests/src/lib.rs": ""}
        self.add_crate("vivarium-server", manifest, files)
        run("cargo", "generate-lockfile", "--offline", "--manifest-path", self.root / "Cargo.toml")
        command = [self.root / "deploy/notices.py", self.out]
        return subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)

    def notices(self, dependencies: str) -> str:
        done = self.generate(dependencies)
        self.assertEqual(done.returncode, 0, done.stderr)
        return (self.out / "third-party-notices.txt").read_text()

    def assert_refused(self, dependencies: str, package: str) -> None:
        done = self.generate(dependencies)
        self.assertEqual((done.returncode, self.out.exists()), (1, False))
        self.assertRegex(done.stderr, f"^notices.py: {package} .* has no licence text")

    def test_it_names_what_is_linked_and_has_each_text_once(self) -> None:
        files = {"LICENSE": TERMS, "NOTICE": "Made by Ada.", "c/COPYING": "Of a C library.", "src/license.rs": "fn x"}
        self.add_crate("engine", 'license-file = "terms"', {"terms": TERMS.replace("\n", " ")})
        # Those without a licence would be refused if they counted.
        dependencies = [
            self.add_crate("linked", 'license = "MIT"', files),
            'engine = { path = "../engine" }\n',
            self.add_crate("derive", "[lib]\nproc-macro = true"),
            "[dev-dependencies]\n" + self.add_crate("tester"),
            "[build-dependencies]\n" + self.add_crate("builder"),
            "[target.'cfg(windows)'.dependencies]\n" + self.add_crate("elsewhere"),
        ]
        notices = self.notices("".join(dependencies))
        titles = "engine 1.0.0 (crate, see its text)\nlinked 1.0.0 (crate, MIT)\n@page/part 2.0.0 (npm, MIT)\n"
        self.assertIn(f"=\n{titles}-", notices)
        self.assertEqual(notices.count("These are the terms."), 30)
        self.assertIn("Made by Ada.", notices)
        self.assertIn("Of a C library.", notices)
        self.assertNotIn("fn x", notices)

    def test_it_lists_the_components_with_their_package_urls_and_licences(self) -> None:
        linked = self.add_crate("linked", 'license = "MIT/Apache-2.0"')
        self.notices(linked + "[dev-dependencies]\n" + self.add_crate("tester"))
        components = json.loads((self.out / "components.cdx.json").read_text())["components"]
        expected = {
            "pkg:cargo/linked@1.0.0": [{"expression": "MIT OR Apache-2.0"}],
            "pkg:npm/%40page/part@2.0.0": [{"expression": "MIT"}],
        }
        self.assertEqual({each["purl"]: each["licenses"] for each in components if "purl" in each}, expected)

    def test_a_crate_without_a_text_gets_the_standard_one_and_its_authors(self) -> None:
        manifest = 'license = "Unheard-1.0 OR MIT"\nauthors = ["Ada"]'
        dependencies = self.add_crate("either", manifest, {"LICENSE-MIT": "../LICENSE-MIT"})
        notices = self.notices(dependencies + self.add_crate("both", 'license = "Apache-2.0 AND BSD-3-Clause"'))
        self.assertRegex(notices, r"either 1.0.0 .*\n +by Ada\n-+\nPermission is hereby granted")
        self.assertRegex(notices, r"both 1.0.0 .*\n.*\n-+\n +Apache License")
        self.assertRegex(notices, r"both 1.0.0 .*\n.*\n-+\nRedistribution and use")
        self.assertNotIn("../LICENSE-MIT", notices)

    def test_a_crate_with_neither_a_text_nor_a_known_expression_is_refused(self) -> None:
        for manifest in ["", 'license = "Unheard-1.0"', 'license = "(MIT OR 0BSD) AND Unheard-1.0"']:
            with self.subTest(manifest):
                self.assert_refused(self.add_crate("bare", manifest, {"c/LICENSE": TERMS}), "bare")

    def test_a_package_of_the_playground_without_a_text_is_refused(self) -> None:
        self.page += "\n## bare - 1.0.0 (MIT)\n"
        self.assert_refused("", "bare")
