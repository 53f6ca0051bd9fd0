"""A few texts for the flows of vector stores, and embeddings of them that need no model."""

import math
import zlib
from typing import Any

DIMENSIONS = 64
TEXTS: dict[str, tuple[str, dict[str, Any]]] = {
    "cats": ("cats sleep in the warm sun", {"topic": "pets", "page": 1, "tags": ["fur", "home"]}),
    "dogs": ("dogs and cats sleep at home", {"topic": "pets", "page": 2, "tags": ["fur"]}),
    "bread": ("warm bread needs flour and yeast", {"topic": "food", "page": 3, "tags": ["home"]}),
    "taxes": ("taxes are due each spring", {"topic": "money", "page": 4, "tags": [], "draft": True}),
}
QUESTION = "where do cats sleep in the sun"


def embed(text: str) -> list[float]:
    """Counts the words in buckets, so texts that share words are near."""
    counts = [0.0] * DIMENSIONS
    for word in text.split():
        counts[zlib.crc32(word.encode()) % DIMENSIONS] += 1
    return [count / math.hypot(*counts) for count in counts]


def cosine_distance(name: str) -> float:
    return 1 - sum(one * other for one, other in zip(embed(TEXTS[name][0]), embed(QUESTION), strict=True))


def nearest(*names: str) -> list[str]:
    """These texts, or all, by their distance from the question."""
    return sorted(names or TEXTS, key=cosine_distance)
