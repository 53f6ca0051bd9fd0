"""The changes of a template. They know brackets, separators and GraphQL's selections, and nothing of any fault."""

import math
import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from itertools import product
from random import Random

from .template import Item, Part, TooLong, expand, items, parse

# The type of each field, by the names of its parent type and of the field.
FieldTypes = Mapping[str, Mapping[str, str]]

COUNT = re.compile(r"(?<=[«‹])\d+|(?<![\w«‹])\d{1,7}\b")
# A count that cannot be raised by this factor is left alone.
GROWTH_MIN = 1.4
# What a request may add around its input.
ENVELOPE_LENGTH = 500
# The digits that a § expands to.
COUNT_LENGTH_MAX = 5
ROOT_TYPES = {"mutation": "Mutation", "subscription": "Subscription"}


@dataclass
class Selection:
    """A field of a GraphQL document."""

    item: Item
    name: Part
    # Its own selections and their type, unless it is a leaf.
    below: Part | None
    type_name: str


class Mutator:
    """Makes one random change of a template."""

    def __init__(self, random: Random, template: str, length_max: int, field_types: FieldTypes | None) -> None:
        """`field_types` is given for a template that begins with a GraphQL document."""
        self.random = random
        self.template = template
        self.length_max = length_max
        self.field_types = field_types or {}
        self.whole = parse(template)
        self.groups = [part for part in self.whole.descendants() if part.text[0] in "([{"]
        self.selections = list(self._all_selections()) if field_types else []

    def mutate(self) -> str:
        choices: list[Callable[[], str]] = [self.repeat, self.repeat, self.lengthen, self.nest, self.scale, self.drop]
        if self.selections:
            choices += [self.alias, self.alias, self.alias, self.spread]
        return self.random.choice(choices)()

    def extremes(self) -> Iterator[str]:
        """Each field with an alias that takes half of the door, and each item outside a document repeated to fill it."""
        for selection in self.selections:
            yield self._replace(selection.item.start, selection.name.start, f"ax‹{self.length_max // 2}›: ")

        # The limit on tokens would refuse a document that fills its door.
        document_length = len(self.template.partition("\n\n")[0]) if self.selections else 0
        for item in self._items():
            if item.start >= document_length:
                text = self.template[item.start : item.end] + item.separator
                count = (self.length_max - 2 * len(self.template) - ENVELOPE_LENGTH) // len(text)
                yield self._replace(item.start, item.start, f"«{count}×{text}»")

    def products(self) -> Iterator[str]:
        """Each text lengthened to a quarter of the door, with each element after the empty line repeated to a half."""
        record_start = len(self.template.partition("\n\n")[0])
        lists = [group for group in self.groups if group.text[0] == "[" and group.start > record_start]
        texts = [part for part in self.whole.descendants() if part.text[0] == '"' and self._is_value(part)]
        for item, text in product([item for group in lists for item in items(group)], texts):
            if item.start <= text.start < item.end:
                continue
            element = self.template[item.start : item.end] + item.separator
            count = self.length_max // 2 // (len(element) + element.count("§") * COUNT_LENGTH_MAX)
            insertions = [(item.start, f"«{count}×{element}»"), (text.end - 1, f"x‹{self.length_max // 4}›")]
            changed = self.template
            for at, inserted in sorted(insertions, reverse=True):
                changed = changed[:at] + inserted + changed[at:]
            yield changed

    def _is_value(self, text: Part) -> bool:
        """Whether a text is data, and neither a key nor a name in a directive."""
        before = self.template[: text.start]
        return not self.template.startswith(":", text.end) and ("\n\n" in before or before.endswith("value: "))

    def repeat(self) -> str:
        """Repeats an item, often with a number in one of its first names."""
        item = self._item()
        text = self.template[item.start : item.end]
        names = [part for part in item.parts[:2] if part.is_word or part.text[0] == '"']
        if names and self.random.random() < 0.7:
            at = _end_of_text(self.random.choice(names)) - item.start
            text = f"{text[:at]}§{text[at:]}"
        count = self._count(2, self.length_max // (32 * len(text)) * self.random.choice([1, 32]))
        return self._replace(item.start, item.start, f"«{count}×{text}{item.separator}»")

    def lengthen(self) -> str:
        """Lengthens a name, a number or a text, in one place or in all."""
        part = self.random.choice([part for part in self.whole.descendants() if part.is_word or part.text[0] in "\"'"])
        at = _end_of_text(part) - part.start
        filler = "1" if part.text[0].isdigit() else self.random.choice("xxx9")
        longer = f"{part.text[:at]}{filler}‹{self._count(100, self.length_max)}›{part.text[at:]}"
        if self.random.random() < 0.5:
            return self._replace(part.start, part.end, longer)
        name = part.text.strip('$"')
        return re.sub(rf"(?<![\w‹«]){re.escape(name)}(?![\w›×])", lambda _: longer.strip('$"'), self.template)

    def nest(self) -> str:
        """Puts a group in the place of one that it contains, once or many times."""
        pairs = [(outer, inner) for outer in self.groups for inner in outer.descendants()]
        pairs = [(outer, inner) for outer, inner in pairs if inner.text[0] == outer.text[0] or outer.text[0] != "{"]
        pairs = [(outer, inner) for outer, inner in pairs if inner.is_word or inner.text[0] in "([{"]
        if not pairs:
            return self.template
        outer, inner = self.random.choice(pairs)
        before = self.template[outer.start : inner.start]
        after = self.template[inner.end : outer.end]
        if self.random.random() < 0.5 or before.count("«") != before.count("»") or "⟨" in before:
            return self._replace(inner.start, inner.end, outer.text)
        return self._replace(outer.start, outer.end, f"«{self._count(2, 200)}×{before}⟨{inner.text}⟩{after}»")

    def scale(self) -> str:
        """Changes a count or a number."""
        numbers = list(COUNT.finditer(self.template))
        if not numbers:
            return self.template
        number = self.random.choice(numbers)
        scaled = math.ceil(int(number[0]) * self.random.choice([0.1, 0.5, 1.3, 2, 4, 10, 50]))
        return self._replace(number.start(), number.end(), str(scaled))

    def grow(self) -> str:
        """Raises the count of a repetition or the length of a name, at most until the input fills its door."""
        counts = list(re.finditer(r"(?<=[«‹])\d+", self.template))
        if not counts:
            return self.mutate()
        count = self.random.choice(counts)
        factor = float(self.random.choice([2, 3, 5, 10, 30]))
        while factor > GROWTH_MIN:
            grown = self._replace(count.start(), count.end(), str(math.ceil(int(count[0]) * factor)))
            with suppress(TooLong):
                expand(grown, 0, self.length_max)
                return grown
            factor /= GROWTH_MIN
        return self.mutate()

    def drop(self) -> str:
        """Removes an item, which leaves room under the limits on a request's text."""
        item = self._item()
        end = item.end + self.template.startswith(item.separator, item.end)
        shorter = self._replace(item.start, end, "")
        return shorter if re.search(r"[a-z]", shorter) else self.template

    def alias(self) -> str:
        """Selects a field under one long alias, or under several. Its selections often move to a fragment."""
        selection = self.random.choice(self.selections)
        text = self.template[selection.name.start : selection.item.end]
        fragment = ""
        if selection.below and self.random.random() < 0.8:
            text, fragment = self._with_fragment(selection, selection.below)
        key = f"a{self.random.randrange(1000)}"
        if self.random.random() < 0.3:
            text = f"{key}x‹{self._count(100, self.length_max)}›: {text}"
        else:
            text = f"«{self._count(2, 29)}×{key}_§: {text},»{text}"
        return _with_definition(self._replace(selection.item.start, selection.item.end, text), fragment)

    def spread(self) -> str:
        """Moves the selections of a field to a fragment."""
        selection = self.random.choice(self.selections)
        if not selection.below:
            return self.template
        text, fragment = self._with_fragment(selection, selection.below)
        return _with_definition(self._replace(selection.name.start, selection.item.end, text), fragment)

    def _with_fragment(self, selection: Selection, below: Part) -> tuple[str, str]:
        """The field with a spread in place of its selections, and the definition of that fragment."""
        name = f"F{self.random.randrange(10_000)}"
        head = self.template[selection.name.start : below.start]
        return f"{head}{{...{name}}}", f"fragment {name} on {selection.type_name} {below.text}"

    def _all_selections(self) -> Iterator[Selection]:
        document = parse(self.template.partition("\n\n")[0])
        for definition in items(document):
            words = [part.text for part in definition.parts]
            type_name = words[-2] if "on" in words[:-1] else ROOT_TYPES.get(words[0], "Query")
            yield from self._selections(definition.parts[-1], type_name)

    def _selections(self, group: Part, type_name: str) -> Iterator[Selection]:
        for item in items(group):
            words = [part.text for part in item.parts]
            below = item.parts[-1] if words[-1][0] == "{" else None
            name = item.parts[2] if words[1:2] == [":"] and len(words) > 2 else item.parts[0]
            if name.is_word:
                inner_type = self.field_types.get(type_name, {}).get(name.text, type_name)
                yield Selection(item, name, below, inner_type)
            else:
                inner_type = words[-2] if "on" in words[:-1] else type_name
            if below:
                yield from self._selections(below, inner_type)

    def _item(self) -> Item:
        return self.random.choice(self._items())

    def _items(self) -> list[Item]:
        return [item for group in [self.whole, *self.groups] for item in items(group)]

    def _count(self, least: int, most: int) -> int:
        """Each order of magnitude is as likely as any other."""
        return round(math.exp(self.random.uniform(math.log(least), math.log(max(least, most)))))

    def _replace(self, start: int, end: int, text: str) -> str:
        return self.template[:start] + text + self.template[end:]


def _end_of_text(part: Part) -> int:
    """The end of a word, or the place of a text's closing quote."""
    return part.end if part.is_word else part.end - 1


def _with_definition(template: str, definition: str) -> str:
    """An empty line separates a document from its variables."""
    document, blank, variables = template.partition("\n\n")
    return f"{document}\n{definition}{blank}{variables}" if definition else template
