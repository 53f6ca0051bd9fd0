"""The names that programs rely on. Shared by verify.py and record.py.

All but GraphQL's are listed as facts, one a line. A later release must have every old line, and may add any line except
"X requires Y" for an X that was there.
"""

from __future__ import annotations

import ast
import functools
import re
from collections.abc import Iterable, Iterator
from pathlib import Path

from product import Binary, Json


def fact_faults(before: Iterable[str], now: Iterable[str]) -> Iterator[str]:
    old, new = set(before), set(now)
    yield from (f"gone: {fact}" for fact in sorted(old - new) if " requires " not in fact)
    yield from (
        f"new: {fact}" for fact in sorted(new - old) if " requires " in fact and fact.split(" requires ")[0] in old
    )


# GraphQL

TYPE = "name kind ofType{name kind ofType{name kind ofType{name kind}}}"
INPUT = f"name defaultValue type{{{TYPE}}}"
SHAPE = (
    f"{{__schema{{directives{{name locations args{{{INPUT}}}}} types{{name kind"
    f" fields(includeDeprecated:true){{name args{{{INPUT}}} type{{{TYPE}}}}} inputFields{{{INPUT}}}"
    " enumValues(includeDeprecated:true){name} possibleTypes{name}}}}"
)


def spelled(kind: Json) -> str:
    if kind["kind"] == "NON_NULL":
        return spelled(kind["ofType"]) + "!"
    return f"[{spelled(kind['ofType'])}]" if kind["kind"] == "LIST" else str(kind["name"])


def fits(value: Json, place: Json) -> bool:
    """Whether every value of the first type is one of the second."""
    if value["kind"] == "NON_NULL":
        return fits(value["ofType"], place["ofType"] if place["kind"] == "NON_NULL" else place)
    if value["kind"] == place["kind"] == "LIST":
        return fits(value["ofType"], place["ofType"])
    return spelled(value) == spelled(place)


def by_name(items: list[Json] | None) -> dict[str, Json]:
    return {item["name"]: item for item in items or []}


def shape_faults(before: Json, now: Json) -> Iterator[str]:
    """Compares two `__schema`s. An input may become optional, and an output non-null."""
    types, directives = by_name(now["types"]), by_name(now["directives"])
    for name, old in by_name(before.get("directives")).items():
        if name not in directives or not set(old["locations"]) <= set(directives[name]["locations"]):
            yield f"@{name} is gone, or allowed in fewer places"
        else:
            yield from input_faults(old["args"], directives[name]["args"], f"@{name}")
    for name, old in by_name(before["types"]).items():
        if name.startswith("__"):
            continue
        if name not in types or types[name]["kind"] != old["kind"]:
            yield f"{old['kind'].lower()} {name} is gone"
            continue
        new = types[name]
        for members in ("fields", "enumValues", "possibleTypes"):
            yield from (
                f"{name}.{member} is gone"
                for member in sorted(by_name(old[members]).keys() - by_name(new[members]).keys())
            )
        fields = by_name(new["fields"])
        for field in old["fields"] or []:
            if there := fields.get(field["name"]):
                if not fits(there["type"], field["type"]):
                    yield f"{name}.{field['name']} was {spelled(field['type'])}, is {spelled(there['type'])}"
                yield from input_faults(field["args"], there["args"], f"{name}.{field['name']}")
        yield from input_faults(old["inputFields"], new["inputFields"], name)


def input_faults(before: list[Json] | None, now: list[Json] | None, place: str) -> Iterator[str]:
    known, there = by_name(before), by_name(now)
    for name, old in known.items():
        if name not in there:
            yield f"{place}({name}) is gone"
        elif not fits(old["type"], there[name]["type"]):
            yield f"{place}({name}) was {spelled(old['type'])}, is {spelled(there[name]['type'])}"
        elif old["defaultValue"] not in (None, there[name]["defaultValue"]):
            yield f"{place}({name}) had the default {old['defaultValue']}, has {there[name]['defaultValue']}"
    for name, new in there.items():
        if name not in known and new["type"]["kind"] == "NON_NULL" and new["defaultValue"] is None:
            yield f"{place}({name}) is new and required"


# REST and metrics


def openapi(document: Json) -> Iterator[str]:
    def resolved(item: Json) -> Json:
        if "$ref" not in item:
            return item
        section, name = item["$ref"].split("/")[-2:]
        return document["components"][section][name]

    for path, item in document["paths"].items():
        for method in item.keys() & {"get", "post", "put", "patch", "delete"}:
            operation, place = item[method], f"{method.upper()} {path}"
            yield from (place, f"{place} is called {operation['operationId']}")
            yield from (f"{place} answers {status}" for status in operation["responses"])
            for parameter in map(resolved, item.get("parameters", []) + operation.get("parameters", [])):
                yield f"{place} takes {parameter['in']} {parameter['name']}"
                if parameter.get("required"):
                    yield f"{place} requires {parameter['name']}"
            for kind, content in operation.get("requestBody", {}).get("content", {}).items():
                yield f"{place} takes {kind}"
                for body in content["schema"].get("oneOf") or content["schema"].get("anyOf") or [content["schema"]]:
                    yield from (f"{place} requires member {name}" for name in resolved(body).get("required", []))
    for name, schema in document["components"]["schemas"].items():
        yield f"schema {name}"
        yield from (
            f"schema {name} has {member}" for member in [*schema.get("properties", {}), *schema.get("enum", [])]
        )


def metrics(page: str) -> Iterator[str]:
    yield from (f"{name} is a {kind}" for name, kind in re.findall(r"^# TYPE (\S+) (\S+)", page, re.MULTILINE))
    for name, labels in re.findall(r"^(\w+)(\{.*\})? ", page, re.MULTILINE):
        yield name
        yield from (f"{name} has the label {label}" for label in re.findall(r'(\w+)="', labels))


# The binary


@functools.cache
def options(binary: Binary) -> list[str]:
    """Every command and option in `--help`, with its variable and its values."""
    return list(command_facts(binary))


def command_facts(binary: Binary, *command: str) -> Iterator[str]:
    shown, place = binary.must(*command, "--help"), " ".join(command) or "vivarium"
    yield place
    usage = re.search(r"^Usage: (.*)", shown, re.MULTILINE)
    required = re.sub(r"\[.*?\]|<COMMAND>", "", usage[1] if usage else "")
    yield from (f"{place} requires {option}" for option in re.findall(r"--[\w-]+", required))
    yield from (f"{place} requires argument {n + 1}" for n in range(re.sub(r"--[\w-]+ <.*?>", "", required).count("<")))
    yield from (
        f"{place} takes argument {n + 1}" for n, _ in enumerate(re.findall(r"^  [<\[][A-Z]", shown, re.MULTILINE))
    )
    for entry in re.split(r"\n(?= {2}-\w, --| {6}--\w)", shown)[1:]:
        head = re.match(r" +(?:(-\w), )?(--[\w-]+)( <)?", entry)
        assert head
        option, text = f"{place} {head[2]}", " ".join(entry.split())
        yield from (option, f"{option} takes {'a' if head[3] else 'no'} value")
        yield from (
            f"{option} is also {name}" for name in re.findall(r"\[env: (\w+)", text) + ([head[1]] if head[1] else [])
        )
        values = re.findall(r"^ +- ([\w-]+)(?::|$)", entry, re.MULTILINE)
        values += [value for listed in re.findall(r"\[possible values: (.*?)\]", text) for value in listed.split(", ")]
        yield from (f"{option} takes {value}" for value in values)
    commands = re.search(r"^Commands:\n((?: .*\n)+)", shown, re.MULTILINE)
    for name in re.findall(r"^  ([\w-]+)", commands[1], re.MULTILINE) if commands else []:
        if name != "help":
            yield from command_facts(binary, *command, name)


def settings(binary: Binary, work: Path, tables: set[str] | None = None, table: str = "") -> Iterator[str]:
    """Every key of the configuration file, from the refusal of an unknown one. `tables` spares asking which keys are tables."""
    file = work / "unknown-setting.toml"
    file.write_text(f"[{table}]\nno_such_setting = 1\n" if table else "no_such_setting = 1\n")
    refusal = binary.run("serve", "--config", file, "--data", file / "cannot-be-made").stderr
    known = re.search(r"unknown field `no_such_setting`, expected (.*)", refusal)
    named_by_user = "invalid type: integer `1`, expected struct" in refusal
    for name in re.findall(r"`(\w+)`", known[1]) if known else ["NAME"] * named_by_user:
        key = f"{table}.{name}".lstrip(".")
        yield key
        if tables is None or key in tables:
            yield from settings(binary, work, tables, key)


def error_codes(binary: Binary, candidates: Iterable[str]) -> list[str]:
    """Those that the program's file spells. No API lists them; the recorded answers provoke most."""
    program = binary.path.read_bytes()
    return [code for code in candidates if code.encode() in program]


def workload_directives(checkout: Path) -> Iterator[str]:
    """The directives of `vivarium sim`, from the file that declares them for editors."""
    texts = (file.read_text("utf-8") for file in sorted(checkout.glob("*/src/**/*.graphql")))
    text = next((text for text in texts if "directive @invariant" in text), "")
    text = re.sub(
        r'""".*?"""|(?<!= )(?<=[\s(])"[^"\n]*"', "", " " + text, flags=re.DOTALL
    )  # descriptions, but not defaults
    for name, arguments, places in re.findall(
        r"directive (@\w+)(?:\((.*?)\))?(?: repeatable)? on ([A-Z_ |]+)", text, re.DOTALL
    ):
        yield name
        yield from (f"{name} stands on {place}" for place in parts(places, "|"))
        for argument, kind, default in re.findall(r"(\w+): ([\w\[\]!]+)(?: = (\S+))?", arguments):
            yield f"{name} takes {argument}: {kind.rstrip('!')}"
            if default or kind.endswith("!"):
                yield f"{name} has {argument} = {default}" if default else f"{name} requires {argument}"
    for name, values in re.findall(r"enum (\w+) \{(.*?)\}", text, re.DOTALL):
        yield from (f"{name} has {value}" for value in values.split())


# The clients


def python_client(checkout: Path) -> Iterator[str]:
    package = checkout / "clients/python/src/vivarium_db"
    modules = {file: ast.parse(file.read_text("utf-8")).body for file in package.rglob("*.py")}

    def declaration(file: Path, name: str) -> tuple[Path, ast.stmt] | None:
        for node in modules.get(file, []):
            if getattr(node, "name", None) == name:
                return file, node
            if isinstance(node, ast.ImportFrom) and node.level and node.module:
                source = file.parents[node.level - 1].joinpath(*node.module.split("."))
                for alias in node.names:
                    if (alias.asname or alias.name) == name:
                        return declaration(
                            source / "__init__.py" if source.is_dir() else source.with_suffix(".py"), alias.name
                        )
        return None

    def facts(place: str, file: Path, node: ast.stmt, public: set[str]) -> Iterator[str]:
        yield place
        if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef)):
            yield from python_signature(place, node)
        if not isinstance(node, ast.ClassDef):
            return
        for base in (ast.unparse(base).split("[")[0] for base in node.bases):
            inherited = declaration(file, base)
            if base in public or not inherited:
                yield f"{place} is a {base}"
            if inherited:
                yield from (fact for fact in facts(place, *inherited, public) if base not in public or " is a " in fact)
        for member in node.body:
            if isinstance(member, ast.AnnAssign) and not ast.unparse(member.target).startswith("_"):
                yield f"{place}.{ast.unparse(member.target)}: {ast.unparse(member.annotation)}"
            if isinstance(member, (ast.FunctionDef, ast.AsyncFunctionDef)):
                if member.name == "__init__":
                    yield from {
                        f"{place}.{target.attr}"
                        for target in ast.walk(member)
                        if isinstance(target, ast.Attribute)
                        and isinstance(target.ctx, ast.Store)
                        and not target.attr.startswith("_")
                    }
                # Of the other classes, programs get their objects from the package.
                made_by_programs = member.name != "__init__" or place.endswith(("Vivarium", "Error"))
                if made_by_programs and not re.match(r"_[^_]", member.name):
                    yield from facts(f"{place}.{member.name}", file, member, public)

    root, errors = package / "__init__.py", package / "errors.py"
    exported = next(
        ast.literal_eval(node.value)
        for node in modules[root]
        if isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == "__all__"
    )
    failures = [
        node.name for node in modules[errors] if isinstance(node, ast.ClassDef) and not node.name.startswith("_")
    ]
    for file, prefix, names in ((root, "", exported), (errors, "errors.", failures)):
        for name in names:
            found = declaration(file, name)
            yield from facts(prefix + name, *found, {*exported, *failures}) if found else [prefix + name]


def python_signature(place: str, function: ast.FunctionDef | ast.AsyncFunctionDef) -> Iterator[str]:
    marks = [
        mark
        for mark in map(ast.unparse, function.decorator_list)
        if mark in ("property", "staticmethod", "classmethod")
    ]
    yield f"{place} is {' '.join(['async' if isinstance(function, ast.AsyncFunctionDef) else 'sync', *marks])}"
    if function.returns:
        yield f"{place} returns {ast.unparse(function.returns)}"
    args = function.args
    ordered = [arg for arg in args.posonlyargs + args.args if arg.arg not in ("self", "cls")]
    defaults = [None] * (len(ordered) - len(args.defaults)) + args.defaults + args.kw_defaults
    for n, (arg, default) in enumerate(zip(ordered + args.kwonlyargs, defaults)):
        name = f"argument {n + 1}" if arg in args.posonlyargs else arg.arg
        yield f"{place} takes {name}" + (f" in place {n + 1}" if arg in args.args else "")
        yield f"{place} takes {name}"
        yield f"{place} has {name} = {ast.unparse(default)}" if default else f"{place} requires {name}"
        yield from (
            f"{place} takes {name}: {kind}"
            for kind in parts(ast.unparse(arg.annotation) if arg.annotation else "", "|")
        )
    yield from (f"{place} takes {stars}" for stars, arg in (("*args", args.vararg), ("**kwargs", args.kwarg)) if arg)


def parts(text: str, separators: str) -> list[str]:
    """Splits at the separators that are outside all brackets."""
    found, depth = [""], 0
    for before, character in zip(" " + text, text):
        depth += (character in "([{<") - (character in ")]}>" and before + character != "=>")
        if depth == 0 and character in separators:
            found.append("")
        else:
            found[-1] += character
    return [part.strip() for part in found if part.strip()]


def typescript_client(checkout: Path) -> Iterator[str]:
    """Reads declarations as the package's formatter lays them out: a body closes at the indentation of its opening."""
    folder = checkout / "clients/typescript/src"

    def source(name: str) -> str:
        return re.sub(r"/\*.*?\*/|^ *//[^\n]*", "", (folder / name).read_text("utf-8"), flags=re.DOTALL | re.MULTILINE)

    for names, module in re.findall(r"export (?:type )?\{(.*?)\} from '\./(.*?)\.js'", source("index.ts"), re.DOTALL):
        for name in (listed.split()[-1] for listed in parts(names, ",")):
            yield name
            found = re.search(
                rf"^export (?:async )?(\w+) {name}\b(.*?)(?=^[a-z]|\Z)",
                source(f"{module}.ts"),
                re.DOTALL | re.MULTILINE,
            )
            kind, text = found.groups() if found else ("", "")
            if kind == "function":
                yield from typescript_member(name, text.split(" {\n")[0])
            elif kind == "type":
                yield from typescript_member(name, ":" + parts(re.split(r" =\s", text)[-1], ";")[0])
            elif kind in ("interface", "class"):
                head, body = text.split("{", 1)
                yield from (f"{name} is a {base}" for base in re.findall(r"extends (\w+)", re.sub(r"<.*>", "", head)))
                body = body.rsplit("}", 1)[0]
                if kind == "class":
                    body = re.sub(r" \{\n.*?\n  \}", ";", body, flags=re.DOTALL)
                    yield from (f"{name}.{field}" for field in re.findall(r"readonly (\w+)", body))
                for member in parts(body, ";"):
                    if declared := re.match(
                        r"(?:(?:override|readonly|async|get) )*(\w+)(\??)([:(<].*)", member, re.DOTALL
                    ):
                        yield from typescript_member(f"{name}.{declared[1]}", declared[3])
                        if name.endswith("Options") and not declared[2]:
                            yield f"{name} requires {declared[1]}"


def typescript_member(place: str, text: str) -> Iterator[str]:
    """`text` follows the name: a type after a colon, or a signature."""
    text = re.sub(r"(?<=[(<]) |,? (?=[)>])", "", " ".join(text.split()))
    yield place
    if text.startswith(":"):
        for choice in parts(text[1:], "|"):
            if inline := re.fullmatch(r"\{(.*)\}(?:\[\])?", choice):
                for member in filter(None, (re.match(r"(\w+)\??(:.*)", part) for part in parts(inline[1], ";"))):
                    yield from typescript_member(f"{place}.{member[1]}", member[2])
            elif "{" not in choice:
                yield f"{place} can be {choice}"
        return
    signature, *result = parts(text, ":")
    yield from (f"{place} returns {kind}" for kind in result)
    for n, parameter in enumerate(parts(signature[signature.index("(") + 1 : -1], ","), 1):
        name, *kind = parts(parameter, ":")
        yield from (f"{place} takes argument {n}: {choice}" for choice in parts(": ".join(kind).split(" = ")[0], "|"))
        if not (name.endswith("?") or name.startswith("...") or " = " in parameter):
            yield f"{place} requires argument {n}"
