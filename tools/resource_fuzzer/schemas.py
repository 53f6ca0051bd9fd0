"""Generates inputs that bring their own schema: a collection, an empty line, and the data of one record.

A schema has the same fields each time, and some features that make a write build more than it was sent. The search
mutates both the schema and the record.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import permutations

# A backfill adds what stands between these, after the record is stored.
ADDED_LATER = re.compile(r"`([^`]*)`")
RECORD = '{"title": "a", "body": "tea time", "tags": ["b§"], "parts": [{"text": "c§", "notes": [{}]}, {}]}'


@dataclass(frozen=True)
class Feature:
    """A directive or a field, and the place in the schema that gets it."""

    place: str
    text: str


def templates() -> Iterator[str]:
    """Each index by itself, and each other feature with one of the indexes in turn."""
    indexes = list(_indexes())
    for index in indexes:
        yield _template([index])
    for number, feature in enumerate(_filled_fields()):
        yield _template([feature, indexes[3 * number % len(indexes)]])


def _indexes() -> Iterator[Feature]:
    """Those with an entry for each element, word or trigram, beside another field."""
    for several in ["tags", "parts.text"]:
        for first, second in permutations(["title", several]):
            yield Feature("type", f'@index(fields: ["{first}", "{second}"])')
    yield Feature("type", '@index(fields: ["title", "body"], kind: TRIGRAM)')
    yield Feature("body", '@search(per: "title")')
    yield Feature("tags", '@search(per: "title")')


def _filled_fields() -> Iterator[Feature]:
    """Those that get a value which the write has not sent, at each depth of embedded lists."""
    yield Feature("part", ', later: String! @default(value: "d")')
    yield Feature("note", ', later: [String!]! @default(value: ["d"])')
    yield Feature("note", ', later: JSON! @default(value: {key: "d"})')
    yield Feature("part", ", later: UUID! @default(uuid: true)")
    yield Feature("field", """, later: String @computed(expr: "join(tags, '-') + body + body", stored: true)""")


def _template(features: list[Feature]) -> str:
    def at(place: str) -> str:
        return "".join(f" `{feature.text}`" for feature in features if feature.place == place)

    return (
        f"type Aside¤ {{text: String{at('note')}}}\n"
        f"type Part¤ {{text: String, notes: [Aside¤!]{at('part')}}}\n"
        f'type Item¤ @collection{at("type")} @access(to: [CREATE, READ, UPDATE], role: "public") '
        f"{{id: ID!, title: String!, body: String{at('body')}, tags: [String!]{at('tags')}, parts: [Part¤!]{at('field')}}}"
        f"\n\n{RECORD}"
    )
