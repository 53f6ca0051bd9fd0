#!/usr/bin/env python3
"""Tests the manual: runs its examples against a real server, and checks its links, terms and length.

Usage: docs/check.py BINARY

Each page has its own working folder. Its requests go to the server that it started last, or else to its own
`vivarium demo`. Its code blocks run in order, according to the words after the fence:

    graphql       an operation, which an admin sends; a line `# Variables: {...}` holds its variables.
                  Or a schema, which is applied to a new, empty server. One that begins with `extend` adds to the last.
    LANGUAGE from FILE
                  a quotation of that file of the repository, which is not run. Indentation is ignored.
    LANGUAGE file FILE, LANGUAGE append FILE
                  text that the reader saves as that file, or adds to it.
    sh            commands that must succeed. `cargo run -- ...` starts a server, in place of the last one that it started.
    sh stream     a command that keeps printing, as a subscription does.
    sh ignore     commands that are not run, because they need more than the binary.
    graphql ignore  a fragment, or a workload file of the simulator, which a server would refuse.
    json, text    directly after one of these: its response. Whitespace is ignored.
    json stream   the next message of the last subscription.

In a response, `<name>` matches any one value, and later requests can use that value as `<name>`.
In JSON, `<number>` stands without quotes.
A response may omit `locations`, `path`, and `extensions` or any of its members.
"""

import json
import os
import re
import signal
import subprocess
import sys
import tomllib
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from shlex import quote
from threading import Thread
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tools"))

from harness.process import Failure, Process, start_process, temporary_folder

ROOT = Path(__file__).resolve().parents[1]
DOCS = ROOT / "docs"
FILTERS = DOCS / "reference/filters.md"
CONFIGURATION = DOCS / "reference/configuration.md"
PAGES_WITH_EXAMPLES = [
    ROOT / "README.md",
    DOCS / "tutorial.md",
    *sorted(DOCS.glob("guide/*.md")),
    DOCS / "operating/copies.md",
    DOCS / "reference/admin-routes.md",
    DOCS / "reference/directives.md",
    DOCS / "reference/testing.md",
    FILTERS,
]
FENCE = re.compile(r"^ *```([^\n]*)\n(.*?)^ *```$", re.MULTILINE | re.DOTALL)
PLACEHOLDER = re.compile(r"<([a-z][a-z-]*)>")
QUOTED = re.compile(r"\w+ from (\S+)")
SAVED = re.compile(r"\w+ (file|append) (\S+)")
SCHEMA = re.compile(r"^(type|interface|enum|union|extend) ", re.MULTILINE)
# Ends a process that hangs, and with it the wait for its output.
PROCESS_SECONDS_MAX = 120
# The most words that the pages of each pattern may have, code included, as `wc -w` counts them. To add text, remove some.
WORD_BUDGETS = {
    "README.md": 900,
    "CHANGELOG.md": 1_500,
    "docs/*.md": 160_000,
    "docs/guide/*.md": 45_000,
    "docs/reference/*.md": 43_700,
    "docs/operating/*.md": 22_400,
    "docs/internals/*.md": 31_500,
    "docs/decisions/*.md": 15_500,
}
# The pages that take a new user to a deployed app, which the index lists under "The basics".
BASICS_PAGES_MAX = 7
BASICS_WORDS_MAX = 7_000
# How many of the searches in searches.toml may miss their section.
SEARCH_MISSES_MAX = 2
# The unambiguous words that the glossary in CONTRIBUTING.md replaces.
REPLACED_TERMS = re.compile(
    r"\b(refus(e[sd]?|ing|als?)|mend(s|ed)?|lacks|visitors?|unproved|outlasts?|mails|mailed"
    r"|data\s+folders?|in\s+clear|takes?\s+along|stored\s+writes?|planted\s+bugs?)\b",
    re.IGNORECASE,
)
# What a unit in limits.md stands for in a setting.
UNITS = {"": 1, "MiB": 1 << 20, "s": 1_000, "min": 60_000}


class CheckError(Exception):
    """The manual differs from the product."""


@dataclass
class Block:
    """A fenced code block, with the response that is printed directly after it."""

    line: int
    kind: str
    text: str
    response: "Block | None" = None


def blocks(page: Path) -> list[Block]:
    text = page.read_text()
    found: list[Block] = []
    end = 0
    for fence in FENCE.finditer(text):
        block = Block(text.count("\n", 0, fence.start()) + 1, fence[1], fence[2])
        if found and block.kind in ("json", "text") and not text[end : fence.start()].strip():
            found[-1].response = block
        else:
            found.append(block)
        end = fence.end()
    return found


def without_omitted(actual: Any, printed: Any, parent: str = "") -> Any:
    """Drops the optional members of a response that the manual does not print."""
    if isinstance(actual, list) and isinstance(printed, list) and len(actual) == len(printed):
        return [without_omitted(*pair) for pair in zip(actual, printed, strict=True)]
    if isinstance(actual, dict) and isinstance(printed, dict):
        optional = actual.keys() if parent == "extensions" else {"extensions", "locations", "path"}
        kept = [key for key in actual if key in printed or key not in optional]
        return {key: without_omitted(actual[key], printed.get(key), key) for key in kept}
    return actual


class MailHook(BaseHTTPRequestHandler):
    """Accepts every email."""

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["content-length"]))
        self.send_response_only(204)
        self.end_headers()


class Reader:
    """Follows one page as its reader would. Closing `cleanup` stops all that it has started."""

    def __init__(self, binary: Path, cleanup: ExitStack) -> None:
        self.cleanup = cleanup
        self.folder = temporary_folder(cleanup)
        programs = self.folder / "target/debug"
        programs.mkdir(parents=True)
        (programs / "vivarium").symlink_to(binary)
        (self.folder / "examples").symlink_to(ROOT / "examples")
        self.environment = {"PATH": f"{programs}:{os.environ['PATH']}", "TMPDIR": str(self.folder)}
        self.url = ""
        self.server: Process | None = None
        self.sdl = ""
        self.key_file: Path | None = None
        self.values: dict[str, str] = {}
        self.stream: Iterator[str] = iter(())

    def follow(self, block: Block) -> None:
        text = PLACEHOLDER.sub(lambda name: self.values.get(name[1], name[0]), block.text)
        match block.kind:
            case kind if quoted := QUOTED.fullmatch(kind):
                if unindented(text) not in unindented((ROOT / quoted[1]).read_text()):
                    raise CheckError("the file has no such text")
            case kind if saved := SAVED.fullmatch(kind):
                with (self.folder / saved[2]).open("w" if saved[1] == "file" else "a") as file:
                    file.write(text)
            case "sh" if text.startswith("cargo run -- "):
                if self.server:
                    self.server.stop(signal.SIGTERM)
                self.compare(block.response, self.serve(text.replace("cargo run --", "vivarium")))
            case "graphql" if SCHEMA.search(text):
                self.declare(text, f"data-{block.line}")
            case _ if not self.url:
                self.serve("vivarium demo")
                self.follow(block)
            case "graphql" if text.startswith("subscription"):
                self.subscribe(self.request(text), block.response)
            case "graphql":
                if not block.response:
                    raise CheckError("the operation has no response")
                self.compare(block.response, self.run(self.request(text)))
            case "sh":
                self.compare(block.response, self.run(text))
            case "sh stream":
                self.subscribe(text, block.response)
            case "json stream":
                self.compare(block, next(self.stream, ""))
            case _:
                raise CheckError(f"unknown kind of block: {block.kind!r}")

    def serve(self, command: str) -> str:
        self.key_file = None
        self.server = server = start_process(self.cleanup, *self.shell(f"VIVARIUM_LISTEN=127.0.0.1:0 {command}"))
        # `timeout` cannot pass a SIGKILL on.
        self.cleanup.callback(server.stop, signal.SIGTERM)
        server.wait_until(lambda: "\n" in server.printed.read_text().lstrip())
        line = server.printed.read_text().lstrip().splitlines()[0]
        if "listening on" not in line:
            raise CheckError(f"the server did not start: {command}")
        self.url = line.split()[-1]
        return line.replace(self.url, "http://127.0.0.1:4000")

    def declare(self, sdl: str, folder: str) -> None:
        if not sdl.startswith("extend "):
            hook = self.start_mail_hook() if "verified:" in sdl else ""
            self.serve(f"{hook}vivarium serve --data {folder}")
            self.key_file = self.folder / folder / "admin-key"
            self.sdl = ""
        self.sdl += sdl
        self.run(f"echo {quote(self.sdl)} | vivarium schema apply -")

    def start_mail_hook(self) -> str:
        """Returns its settings as variables for a command. Without them, a request that needs an email gets 503."""
        hook = self.cleanup.enter_context(HTTPServer(("127.0.0.1", 0), MailHook))
        Thread(target=hook.serve_forever, args=(0.01,), daemon=True).start()
        self.cleanup.callback(hook.shutdown)
        (self.folder / "hook-secret").write_text("0" * 32)
        url = f"http://127.0.0.1:{hook.server_port}"
        return f"VIVARIUM_AUTH_MAIL_HOOK={url} VIVARIUM_AUTH_MAIL_HOOK_SECRET_FILE=hook-secret "

    def request(self, operation: str) -> str:
        variables = re.search(r"^# Variables: (.*)", operation, re.MULTILINE)
        body = json.dumps({"query": operation, "variables": json.loads(variables[1]) if variables else None})
        command = f"curl -sSN localhost:4000/graphql -H 'content-type: application/json' -d {quote(body)}"

        # The server creates this key with the schema's first access rule.
        if self.key_file and self.key_file.exists():
            command += f" -H 'authorization: Bearer {self.key_file.read_text().strip()}'"
        return command

    def subscribe(self, command: str, first_message: Block | None) -> None:
        self.stream = lines(self.start(command))
        self.compare(first_message, next(self.stream, ""))

    def run(self, command: str) -> str:
        process = self.start(command)
        output, _ = process.communicate()
        if process.returncode:
            raise CheckError(f"exit code {process.returncode}:\n{output}")
        return output

    def shell(self, command: str) -> list[str]:
        """Runs in the page's folder, with no variables but those of the page."""
        command = re.sub(r"(http://)?(localhost|127\.0\.0\.1):4000", self.url, command)
        environment = self.environment | ({"VIVARIUM_URL": self.url} if self.url else {})
        variables = [f"{name}={value}" for name, value in environment.items()]
        bash = ["timeout", str(PROCESS_SECONDS_MAX), "bash", "-euo", "pipefail", "-c", command]
        return ["env", "-i", f"--chdir={self.folder}", *variables, *bash]

    def start(self, command: str) -> "subprocess.Popen[str]":
        process = subprocess.Popen(
            self.shell(command), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        )
        self.cleanup.enter_context(process)
        self.cleanup.callback(process.terminate)
        return process

    def compare(self, response: Block | None, actual: str) -> None:
        if not response:
            return
        printed = response.text
        if response.kind != "text":
            try:
                shown = json.loads(printed.replace(": <number>", ': "<number>"'))
                printed = json.dumps(shown).replace('"<number>"', "<number>")
                actual = json.dumps(without_omitted(json.loads(actual), shown))
            except ValueError as error:
                raise CheckError(f"not JSON ({error}):\n{actual}") from error
        parts = PLACEHOLDER.split(" ".join(printed.split()))
        match = re.fullmatch(r'([^"\s]+)'.join(map(re.escape, parts[::2])), " ".join(actual.split()))
        if not match:
            raise CheckError(f"the manual has\n{printed}\nbut the response is\n{actual}")
        self.values.update(zip(parts[1::2], match.groups(), strict=True))


def unindented(text: str) -> str:
    return re.sub(r"^ +", "", text, flags=re.MULTILINE)


def lines(process: "subprocess.Popen[str]") -> Iterator[str]:
    return (line for line in process.stdout or () if line.strip())


def is_example(block: Block) -> bool:
    """A block without a language counts, and fails, so that no example is skipped by accident."""
    language = block.kind.partition(" ")[0]
    names_file = bool(SAVED.fullmatch(block.kind) or QUOTED.fullmatch(block.kind))
    is_run = language in ("", "graphql", "sh") or block.kind == "json stream" or names_file
    return is_run and not block.kind.endswith(" ignore")


def check_operators(reader: Reader) -> None:
    """filters.md names every operator and sort direction that is generated for any kind of field."""
    scalars = re.findall(r"^\| `(\w+)`", (DOCS / "reference/scalars.md").read_text(), re.MULTILINE)
    kinds = [*scalars, "File", "Choice", "Inner"]
    lists = [f"f{kind}List: [{kind}!]" for kind in kinds if kind not in ("GeoPoint", "Vector", "File")]
    fields = " ".join([*(f"f{kind}: {kind}" for kind in kinds), *lists, "fWords: String @search"])
    sdl = f"""type Thing @collection {{ id: ID! {fields}
            fOne: Thing @relation(inverse: null) fMany: [Thing!]! }}
        type Inner {{ fText: String }} enum Choice {{ A }}"""
    reader.follow(Block(0, "graphql", sdl))
    query = "{ __schema { types { name inputFields { name } enumValues { name } } } }"
    names = {
        member["name"]
        for each in json.loads(reader.run(reader.request(query)))["data"]["__schema"]["types"]
        if each["name"].endswith(("Filter", "Where", "Order", "SortDirection"))
        for member in each["inputFields"] or each["enumValues"]
        if not re.match("f[A-Z]", member["name"])
    }
    if not names >= {"eq", "some", "ASC"}:
        raise CheckError(f"introspection found only {sorted(names)}")
    refuse("not named", [name for name in sorted(names) if f"`{name}`" not in FILTERS.read_text()])


def check_options(binary: Path) -> None:
    """configuration.md has a row for each option of `serve`, with its variable, and for no other option."""
    usage = subprocess.check_output([binary, "serve", "--help"], env={}, text=True)
    actual = set()
    for entry in re.split(r"^ +(?:-\w, )?(?=--[a-z-]+(?: <| {2}|$))", usage, flags=re.MULTILINE)[1:]:
        variable = re.search(r"\[env: (\w+)", entry)
        actual.add((entry.split()[0], variable[1] if variable else ""))
    actual -= {("--help", ""), ("--version", "")}

    documented = set(re.findall(r"^\| `(--[a-z-]+)[^|]*\| `?(\w*)", CONFIGURATION.read_text(), re.MULTILINE))
    refuse("only in the help or only in the table", [" ".join(option) for option in sorted(actual ^ documented)])


def check_directives() -> None:
    """The manual describes each directive of the schema compiler, with each of its arguments."""
    source = (ROOT / "schema/catalog/src/sdl/directive.rs").read_text()
    table = source.partition("const RULES")[2].partition("\n];")[0]
    rules = re.split(r"\b(?:now|repeatable)\(\s*(?=\")", table)[1:]
    if not rules:
        raise CheckError("directive.rs has no table RULES")

    reference = (DOCS / "reference/directives.md").read_text()
    sections = re.split(r"^#+ ", reference, flags=re.MULTILINE)
    # The reference links to the guide for the arguments of access rules.
    guide = (DOCS / "guide/access.md").read_text()
    unsupported = {("default", "expr"), ("account", "pendingSignUps")}

    findings = []
    for rule in rules:
        name = rule.split('"')[1]
        if not any(f"`@{name}`" in section.partition("\n")[0] for section in sections):
            findings.append(f"@{name}")
        text = guide if name in ("access", "account") else ""
        text += "".join(section for section in sections if f"`@{name}`" in section)
        for argument in re.findall(r'\("(\w+)", ArgumentType', rule):
            if (name, argument) not in unsupported and not re.search(rf"`{argument}`|\b{argument}:", text):
                findings.append(f"@{name}({argument}:)")
    refuse("not described", findings)


def check_limit_defaults() -> None:
    """limits.md has the defaults of the file in configuration.md, which a test of the server compares with the code."""
    file = tomllib.loads(next(block.text for block in blocks(CONFIGURATION) if block.kind == "toml"))
    defaults = file["limits"] | file["rate_limits"] | {f"http.{key}": value for key, value in file["http"].items()}

    compared = []
    for row in re.findall(r"^\| (.*) \|$", (DOCS / "reference/limits.md").read_text(), re.MULTILINE):
        cells = row.split(" | ")
        names = [re.sub(r"^`((rate_)?limits\.)?|`$", "", cell) for cell in cells]
        setting = next((name for name in names if name in defaults), None)
        if setting and (printed := re.match(r"([\d,]*\d)(?: (MiB|s|min)\b)?", cells[1])):
            compared.append((setting, int(printed[1].replace(",", "")) * UNITS[printed[2] or ""]))
    if not compared:
        raise CheckError("no row has a setting and its default")
    refuse("not the default", [f"{setting} = {value}" for setting, value in compared if value != defaults[setting]])


def check_searches(binary: Path) -> None:
    groups = tomllib.loads((DOCS / "searches.toml").read_text()).values()
    misses = []
    for query, addresses in (search for group in groups for search in group.items()):
        printed = subprocess.check_output([binary, "docs", "search", query], text=True)
        hits = re.findall(r"^(\S+)  \(", printed, re.MULTILINE)[:3]
        if not any(hit in addresses or hit.partition("#")[0] in addresses for hit in hits):
            misses.append(f"{query}: {', '.join(hits)}")
    if len(misses) > SEARCH_MISSES_MAX:
        refuse("not among the first three hits", misses)


def repository_files(pattern: str) -> list[Path]:
    command = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard", pattern]
    names = subprocess.check_output(command, cwd=ROOT, text=True).split("\0")
    return [ROOT / name for name in names if (ROOT / name).is_file()]


def links(page: Path) -> list[tuple[Path, str]]:
    """The relative links of a page, each as a file and an anchor."""
    prose = re.sub(r"`[^`\n]*`", "", FENCE.sub("", page.read_text()))
    targets = re.findall(r"\]\((?![a-z]+:)([^)#\s]*)#?([^)\s]*)\)", prose)
    return [((page.parent / path).resolve() if path else page, anchor) for path, anchor in targets]


def resolves(path: Path, anchor: str) -> bool:
    if not anchor or not path.is_file():
        return path.exists()
    headings = re.findall(r"^#+ (.*)", FENCE.sub("", path.read_text()), re.MULTILINE)
    return anchor in (re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings)


def check_links() -> None:
    found = ((page, *link) for page in repository_files("*.md") for link in links(page))
    refuse("broken", [describe(page, path, anchor) for page, path, anchor in found if not resolves(path, anchor)])


def check_citations() -> None:
    citation = re.compile(r"\b(docs/[\w/-]+\.md)(?:#([\w-]+))?")
    found = (
        (source, ROOT / path, anchor)
        for source in repository_files(":!*.md")
        for path, anchor in citation.findall(source.read_text(errors="replace"))
    )
    refuse("missing", [describe(source, path, anchor) for source, path, anchor in found if not resolves(path, anchor)])


def check_index() -> None:
    """Decision records have an index of their own."""
    indexes = [DOCS / "README.md", DOCS / "decisions/README.md"]
    listed = {indexes[0]} | {path for index in indexes for path, _ in links(index)}
    refuse("not listed", [str(page.relative_to(ROOT)) for page in repository_files("docs/*.md") if page not in listed])


def check_terms() -> None:
    """Code, link targets and generated benchmark tables keep their words. So do the glossary and others' licences."""
    exempt = {ROOT / "CONTRIBUTING.md", ROOT / "playground/dist/LICENSES.md"}
    findings = []
    for page in sorted(set(repository_files("*.md")) - exempt):
        text = FENCE.sub("", page.read_text())
        prose = re.sub(r"<!-- bench:.*?<!-- /bench:|`[^`]*`|\]\([^)]*\)", "", text, flags=re.DOTALL)
        findings += [f"{page.relative_to(ROOT)}: {term[0]}" for term in REPLACED_TERMS.finditer(prose)]
    refuse("see the glossary in CONTRIBUTING.md", findings)


def count_words(pages: list[Path]) -> int:
    return sum(len(page.read_text().split()) for page in pages)


def check_budgets() -> None:
    findings = []
    for pattern, budget in WORD_BUDGETS.items():
        words = count_words(repository_files(pattern))
        if words > budget:
            findings.append(f"{pattern} has {words} words, and its budget is {budget}")
    refuse("too long", findings)


def check_basics() -> None:
    section = (DOCS / "README.md").read_text().partition("\n### The basics\n")[2].partition("\n#")[0]
    pages = [DOCS / path for path in re.findall(r"\]\(([^)#]+)", section)]
    words = count_words(pages)
    if not 0 < len(pages) <= BASICS_PAGES_MAX or words > BASICS_WORDS_MAX:
        raise CheckError(
            f"{len(pages)} pages have {words} words: at most {BASICS_PAGES_MAX} may have {BASICS_WORDS_MAX}"
        )


def describe(source: Path, path: Path, anchor: str) -> str:
    return f"{source.relative_to(ROOT)} -> {os.path.relpath(path, ROOT)}#{anchor}".removesuffix("#")


def refuse(reason: str, findings: list[str]) -> None:
    if findings:
        raise CheckError("\n  ".join([f"{reason}:", *findings]))


def checks(binary: Path) -> Iterator[tuple[str, Callable[[], None]]]:
    """Every check with its name. A page's servers run until the check after its last example is requested."""
    for page in PAGES_WITH_EXAMPLES:
        with ExitStack() as cleanup:
            reader = Reader(binary, cleanup)
            for block in filter(is_example, blocks(page)):
                yield f"{page.relative_to(ROOT)}:{block.line}", partial(reader.follow, block)
            if page == FILTERS:
                yield "operators in filters.md", partial(check_operators, reader)
    yield "options in configuration.md", partial(check_options, binary)
    yield "directives.md", check_directives
    yield "defaults in limits.md", check_limit_defaults
    yield "searches.toml", partial(check_searches, binary)
    yield "links", check_links
    yield "pages cited in source files", check_citations
    yield "the index", check_index
    yield "the terms", check_terms
    yield "the word budgets", check_budgets
    yield "the length of the basics", check_basics


def main() -> int:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    passed = failed = 0
    for name, check in checks(Path(sys.argv[1]).resolve(strict=True)):
        try:
            check()
            passed += 1
        except (CheckError, Failure) as error:
            print(f"FAILED {name}: {error}\n", flush=True)
            failed += 1
    print(f"{passed} passed, {failed} failed")
    return int(failed > 0)


if __name__ == "__main__":
    sys.exit(main())
