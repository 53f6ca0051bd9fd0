from array import array
from typing import Any

from vivarium_db import Vivarium

BONN = {"latitude": 50.73, "longitude": 7.1}
ROME = {"latitude": 41.9, "longitude": 12.5}


def test_places_are_filtered_saved_and_sorted_by_distance(db: Vivarium) -> None:
    db.create_collection("Shop", {"name": "String!", "at": "GeoPoint @index(kind: GEO)"})
    shops = db.collection("shops")
    shops.insert({"name": "Bonn", "at": BONN}, {"name": "Rome", "at": ROME}, {"name": "Web"})
    [bonn] = shops.find(at__near={"point": BONN, "meters": 1000})
    bonn["at"]["latitude"] = 50.74
    assert shops.save(bonn)["at"] == {"latitude": 50.74, "longitude": 7.1}
    found = shops.nearest("at", ROME, name__ne="Bonn")
    assert [(each.record["name"], each.distance) for each in found] == [("Rome", 0), ("Web", None)]


def test_vectors_are_lists_or_arrays(db: Vivarium) -> None:
    db.create_collection("Doc", {"embedding": "Vector! @vector(dimensions: 2, metric: EUCLIDEAN)"})
    docs = db.collection("docs")
    docs.insert({"embedding": [9, 9]}, {"embedding": array("f", [3, 4.5])})
    [found] = docs.nearest("embedding", array("f", [0, 0.5]), limit=1)
    assert (found.record["embedding"], found.distance) == ([3, 4.5], 5)


def test_texts_are_ranked_and_filtered(db: Vivarium) -> None:
    text, vector = 'String! @search(language: "en")', "Vector! @vector(dimensions: 1, metric: EUCLIDEAN)"
    db.create_collection("Article", {"title": text, "body": text, "embedding": vector})
    articles = db.collection("articles")
    articles.insert(
        {"title": "Shock waves", "body": "A study", "embedding": [1]},
        {"title": "Café", "body": "Studies of one shock", "embedding": [2]},
    )

    def titles(text: str, **options: Any) -> list[str]:
        return [hit.record["title"] for hit in articles.search(text, **options)]

    first, second = articles.search("shok wave")
    assert first.record["title"] == "Shock waves"
    assert first.score > second.score > 0
    assert titles("shok", typos=False) == titles('" -') == []
    assert (
        titles("caf", prefix=True) == titles("shock", fields=["body"]) == titles("cafe study", words="ALL") == ["Café"]
    )
    assert titles("study", body__matches="shocked") == titles("shock", offset=1) == ["Café"]
    assert titles("shock w", prefix=True, words="ALL", fields="title") == ["Shock waves"]
    assert titles("", near={"embedding": array("f", [2])}) == ["Café", "Shock waves"]
