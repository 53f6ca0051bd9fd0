"""An input in a short notation, so that one of a megabyte can be read, mutated and saved.

    a‹5›         aaaaa
    «3×f§,»      f0,f1,f2,
    «2×[⟨x⟩]»    [[x]]
    ¤            a number that differs each time that the input is sent

The parts of a template are found by its brackets and separators alone, so one parser serves all languages. That is why
templates of GraphQL have commas between their selections.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass, field

TOKEN = re.compile(r"""«\d+×|"(?:[^"\\\n]|\\.)*"|'[^'\n]*'|\$?[\w§¤](?:[\w§¤]|‹\d+›)*|\.\.\.|[^ ]""")
INNERMOST_REPEAT = re.compile(r"«(\d+)×([^«»]*)»")
LENGTHENED = re.compile(r"(.)‹(\d+)›")
CLOSERS = {"(": ")", "[": "]", "{": "}", "«": "»", "⟨": "⟩"}
SEPARATORS = (",", "&", ";", "\n")


class TooLong(Exception):
    """A template expands to more than its door accepts."""


@dataclass
class Part:
    """A token, or brackets with what they enclose."""

    text: str
    start: int
    children: list["Part"] = field(default_factory=list)

    @property
    def end(self) -> int:
        return self.start + len(self.text)

    @property
    def is_group(self) -> bool:
        return self.text[0] in CLOSERS

    @property
    def is_word(self) -> bool:
        return self.text[0].isalnum() or self.text[0] in "$_"

    def descendants(self) -> Iterator["Part"]:
        for child in self.children:
            yield child
            yield from child.descendants()


@dataclass
class Item:
    """The parts between two separators, such as an element of a list, a selection or a line."""

    parts: list[Part]
    separator: str

    @property
    def start(self) -> int:
        return self.parts[0].start

    @property
    def end(self) -> int:
        return self.parts[-1].end


def expand(template: str, number: int, length_max: int) -> str:
    def repeat(found: re.Match[str]) -> str:
        count = int(found[1])
        if count * len(found[2]) > 2 * length_max:
            raise TooLong
        before, _, rest = found[2].partition("⟨")
        core, _, after = rest.partition("⟩")
        return "".join(before.replace("§", str(at)) for at in range(count)) + core + after * count

    text = template.replace("¤", str(number))
    count = 1
    while count:
        text, count = INNERMOST_REPEAT.subn(repeat, text)
    if len(text) + sum(int(length) for _, length in LENGTHENED.findall(text)) > length_max:
        raise TooLong
    return LENGTHENED.sub(lambda found: found[1] * int(found[2]), text).replace("§", "")


def parse(template: str) -> Part:
    """The whole template as one part. A bracket that is not closed ends with it."""
    whole = Part(template, 0)
    open_parts = [whole]
    for token in TOKEN.finditer(template):
        inner = open_parts[-1]
        if inner is not whole and token[0] == CLOSERS[inner.text[0]]:
            inner.text = template[inner.start : token.end()]
            open_parts.pop()
            continue
        part = Part(token[0], token.start())
        inner.children.append(part)
        if part.is_group:
            open_parts.append(part)
    return whole


def items(group: Part) -> Iterator[Item]:
    """The items of a group, also those that it repeats."""
    separator = next((child.text for child in group.children if child.text in SEPARATORS), ",")
    parts: list[Part] = []
    for child in group.children:
        if child.text in SEPARATORS:
            if parts:
                yield Item(parts, child.text)
            parts = []
        elif child.text[0] == "«" and child.text[-2] in SEPARATORS:
            yield from items(child)
        else:
            parts.append(child)
    if parts:
        yield Item(parts, separator)
