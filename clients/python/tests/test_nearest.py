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
