"""Writes the alphabetical orders of all languages: `python3 script/locales/collation.py /usr/lib/libicui18n.so.78`.

Give it the release of ICU that Node has (`node -p process.versions.icu`); Node itself does not show weights.
script/src/globals/collation/order.rs describes the lines of orders.txt, and collator.js those of collators.txt.
"""

import bisect
import itertools
import json
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

from icu import Collator, Icu, Weights

FOLDER = Path(__file__).parent.parent / "src/globals/collation"
COMMON = 0x500
UNLISTED = 0xFE000000
ASSIGNED = r"[[[:NFD_QC=Y:]-[:Cn:]-[:Co:]-[:Cs:]]\uFFFE\uFFFF]"
WORDS_PER_LINE = 16
IDEOGRAPHS_PER_WORD = 32
BEFORE_MAX = 2

# What comes before a text, and the text.
Key = tuple[str, str]
# For each character, the texts that begin with it, and their weights as they are written.
Entries = dict[str, dict[Key, str]]


def hexadecimal(text: str) -> str:
    return "+".join(f"{ord(each):x}" for each in text)


def rows(words: list[str]) -> Iterator[list[str]]:
    return (words[at : at + WORDS_PER_LINE] for at in range(0, len(words), WORDS_PER_LINE))


class Table:
    def __init__(self, icu: Icu) -> None:
        self.icu = icu
        self.ideographs = set(icu.members("[:Unified_Ideograph:]"))
        root = icu.collator("und")
        self.common = self.weights(root, icu.members(ASSIGNED))
        bounds = [root.variable_top() + 1, root.numeric_primary(), UNLISTED]
        self.primaries = sorted({0, *bounds, *(each[0] for weights in self.common.values() for each in weights)})
        self.ranks = {primary: rank for rank, primary in enumerate(self.primaries)}
        # Scripts move in blocks of primaries that share their first two bytes.
        self.samples = {each[0][0] >> 16: text for (_, text), each in reversed(self.common.items()) if each}
        entries = self.entries(self.common)
        han = {first: entries[first] for first in entries if first in self.ideographs}
        zeros = [hexadecimal(each) for each in icu.members("[[:Nd:]&[:nv=0:]]")]
        self.lines = ["order root han", "bounds " + " ".join(f"{self.ranks[each]:x}" for each in bounds)]
        self.lines += [" ".join(["zeros", *row]) for row in rows(zeros)]
        self.lines += self.body({first: entries[first] for first in entries if first not in han})
        self.lines += ["order han", *self.body(han)]
        self.root = entries
        self.search: Entries = {}
        self.names: dict[tuple[str, ...], str] = {("root",): "root"}

    def weights(self, collator: Collator, characters: Iterable[str]) -> dict[Key, list[Weights]]:
        """Of these characters, and of all texts that the collator does not read character by character."""
        contractions = {each for each in collator.contractions() if self.icu.is_decomposed(each)}
        keys = {("", text) for text in itertools.chain(characters, contractions, (each[0] for each in contractions))}
        for text in filter(self.icu.is_decomposed, collator.contexts()):
            start = max(at for at, each in enumerate(text) if self.icu.is_starter(each))
            assert 0 < start <= BEFORE_MAX
            keys |= {(text[:start], text[start:]), (text[:start], text[start]), ("", text[start])}
        own = {key: collator.weights("".join(key))[len(collator.weights(key[0])) :] for key in sorted(keys)}
        return {key: [each for each in weights if any(each)] for key, weights in own.items()}

    def entries(self, found: dict[Key, list[Weights]]) -> Entries:
        own = sorted({each[0] for weights in found.values() for each in weights} - self.ranks.keys())
        places: dict[int, str] = {}
        for rank, group in itertools.groupby(own, self.rank):
            places |= {primary: f"{rank:x}+{offset:x}" for offset, primary in enumerate(group, 1)}

        def written(weights: Weights) -> str:
            primary, secondary, tertiary = weights
            levels = (f".{level:x}" if level != COMMON else "." for level in (secondary, tertiary))
            return (places.get(primary) or f"{self.ranks[primary]:x}") + "".join(levels).rstrip(".")

        entries: Entries = {}
        for key, weights in found.items():
            entries.setdefault(key[1][0], {})[key] = " ".join(map(written, weights))
        return entries

    def rank(self, primary: int) -> int:
        return bisect.bisect_right(self.primaries, primary) - 1

    def body(self, entries: Entries) -> Iterator[str]:
        letters = []
        for first, texts in sorted(entries.items()):
            weights = texts["", first]
            if len(texts) == 1 and weights and not set(weights) & set(". "):
                letters.append((tuple(int(part, 16) for part in weights.split("+")), first))
                continue
            for (before, text), weights in texts.items():
                yield f"{hexadecimal(before) + '|' if before else ''}{hexadecimal(text)} {weights}".strip()
        letters.sort()
        for _, group in itertools.groupby(enumerate(letters), lambda it: (it[1][0][:-1], it[1][0][-1] - it[0])):
            run = [each for _, each in group]
            head = "run " + "+".join(f"{part:x}" for part in run[0][0])
            for row in rows(self.words([first for _, first in run])):
                yield " ".join([head, *row])
                head = "and"

    def words(self, characters: list[str]) -> list[str]:
        words: list[str] = []
        for _, group in itertools.groupby(enumerate(characters), lambda it: ord(it[1]) - it[0]):
            span = [each for _, each in group]
            if len(span) > 3 or not self.ideographs.issuperset(span):
                words.append("-".join(hexadecimal(each) for each in sorted({span[0], span[-1]})))
            elif words and not words[-1].isascii() and len(words[-1]) < IDEOGRAPHS_PER_WORD:
                words[-1] += "".join(span)
            else:
                words.append("".join(span))
        return words

    def scripts(self, collator: Collator) -> Iterator[str]:
        if not collator.moves_scripts():
            return
        firsts = {text: collator.weights(text)[:1] for text in [*self.samples.values(), "\u0378"]}
        primaries = {each[0][0]: text for text, each in firsts.items() if each and each[0][0]}
        blocks = sorted({primary >> 16: collator.first_byte(text) for primary, text in primaries.items()}.items())
        moved = sorted(range(len(blocks)), key=lambda at: (blocks[at][1], blocks[at][0] & 0xFF))
        starts = [blocks[at][0] << 16 for before, at in itertools.pairwise([-2, *moved]) if at != before + 1]
        first_ranks = [self.rank(min(primary, UNLISTED) - 1) + 1 for primary in starts]
        yield " ".join(["scripts", *(f"{rank:x}" for rank in first_ranks)])

    def add(self, name: str, collator: Collator) -> str:
        """Returns the name of the first order that is equal to this one."""
        inherited = self.search if name.endswith("search") else {}
        tailored = {each[0] for each in collator.tailored() if self.icu.is_decomposed(each[0])}
        grouped = {first for first, texts in self.root.items() if len(texts) > 1}
        entries = self.entries(self.weights(collator, tailored | grouped | inherited.keys()))
        own = {first: texts for first, texts in entries.items() if texts != inherited.get(first, self.root.get(first))}
        self.search = self.search or (own if name == "search" else {})
        lines = [*self.scripts(collator), *(["backwards"] if collator.is_backwards() else []), *self.body(own)]
        base = "search" if inherited else "root"
        if (base, *lines) not in self.names:
            self.names[base, *lines] = name
            self.lines += [f"order {name} {base}", *lines]
        return self.names[base, *lines]


def tags(icu: Icu) -> list[str]:
    """Those that ICU lists, also without their scripts."""
    listed = icu.locales()
    short = (f"{parts[0]}-{parts[2]}" for parts in (tag.split("-") for tag in listed) if len(parts) == 3)
    return sorted({*listed, *short})


def main() -> None:
    icu = Icu(sys.argv[1])
    table = Table(icu)
    names: dict[str, str] = {}
    collators: dict[str, dict[str, object]] = {}
    # English comes first, since other orders for searches are written as changes of its own.
    for tag in ["en", *tags(icu)]:
        entry: dict[str, object] = {}
        for kind in ["default", "search", *icu.collations(tag)]:
            collator = icu.collator(tag if kind == "default" else f"{tag}-u-co-{kind}")
            name = collator.name()
            names[name] = names.get(name) or table.add(name, collator)
            entry[kind] = {"order": names[name], **collator.defaults()}
        parents = (tag.rsplit("-", cut)[0] for cut in (1, 2) if "-" in tag)
        if entry != next((collators[parent] for parent in parents if parent in collators), None):
            collators[tag] = entry
    header = f"# Generated by script/locales/collation.py from ICU {icu.version}."
    header += " Copyright Unicode, Inc., under the licence Unicode-3.0."
    entries = [f"root/collator/{tag} {json.dumps(each, separators=(',', ':'))}" for tag, each in collators.items()]
    for file, lines in [("orders.txt", table.lines), ("collators.txt", entries)]:
        (FOLDER / file).write_text("\n".join([header, *lines, ""]), encoding="utf-8")


if __name__ == "__main__":
    main()
