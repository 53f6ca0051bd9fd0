"""Texts, vectors and places for the search: drawn from the files of a folder, or generated."""

import csv
import json
import random
import struct
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

DIMENSIONS, TEXT_BYTES = 384, 1000
SYLLABLES = [consonant + vowel for consonant in "bdfgklmnprst" for vowel in "aeiou"]


@dataclass(frozen=True)
class Corpus:
    # A running text, so that common words are drawn more often.
    words: list[str]
    # Name, latitude and longitude.
    cities: list[tuple[str, float, float]]

    def text(self, rng: random.Random) -> str:
        return " ".join(rng.choices(self.words, k=TEXT_BYTES // 4))[:TEXT_BYTES].rpartition(" ")[0]

    def city(self, rng: random.Random) -> tuple[str, float, float]:
        """A known name, some kilometres from its place."""
        name, latitude, longitude = rng.choice(self.cities)
        return name, latitude + rng.uniform(-0.1, 0.1), (longitude + rng.uniform(-0.1, 0.1) + 180) % 360 - 180


def read(folder: Path) -> Corpus:
    words = [word for line in lines(folder / "paragraphs.en.jsonl") for word in line["body"].split() if word.isalpha()]
    with (folder / "cities.csv").open(encoding="utf-8") as file:
        cities = [(row["name"], float(row["latitude"]), float(row["longitude"])) for row in csv.DictReader(file)]
    return Corpus(words, cities)


def generate() -> Corpus:
    rng = random.Random(0)

    def word(syllables: int) -> str:
        return "".join(rng.choices(SYLLABLES, k=syllables))

    vocabulary = [word(rng.randint(1, 4)) for _ in range(6000)]
    words = rng.choices(vocabulary, [1 / rank for rank in range(1, len(vocabulary) + 1)], k=30_000)
    regions = [(rng.uniform(-45, 60), rng.uniform(-170, 170)) for _ in range(100)]
    cities = [(word(4).title(), rng.gauss(north, 2), rng.gauss(east, 2)) for north, east in regions * 340]
    return Corpus(words, cities)


def embeddings(folder: Path | None) -> list[tuple[float, ...]]:
    """Those of all files `*.f16`, shuffled: rows of little-endian 16-bit floats. Without a folder, random ones."""
    rng = random.Random(0)
    if not folder:
        return [tuple(rng.gauss(0, 0.05) for _ in range(DIMENSIONS)) for _ in range(1400)]
    halves = b"".join(file.read_bytes() for file in sorted(folder.glob("*.f16")))
    vectors = list(struct.iter_unpack(f"<{DIMENSIONS}e", halves))
    rng.shuffle(vectors)
    return vectors


def lines(file: Path) -> Iterator[Any]:
    with file.open(encoding="utf-8") as text:
        yield from map(json.loads, text)
