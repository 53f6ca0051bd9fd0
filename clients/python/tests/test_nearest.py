from array import array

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
