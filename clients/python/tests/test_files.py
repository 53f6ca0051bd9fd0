from dataclasses import dataclass, replace
from pathlib import Path

import pydantic
import pytest

from vivarium_db import File, Upload, Vivarium, errors

NOTE = Upload('a "é".json', b"{ no JSON", "application/json")


@dataclass
class Doc:
    title: str
    file: File | Upload | None = None
    id: str | None = None


class PydanticDoc(pydantic.BaseModel):
    title: str
    file: File | Upload | None = None
    id: str | None = None


def stored(doc: Doc | PydanticDoc) -> File:
    assert isinstance(doc.file, File)
    return doc.file


@pytest.fixture(autouse=True)
def _docs(db: Vivarium) -> None:
    db.create_collection("Doc", {"title": "String!", "file": "File"})


@pytest.mark.parametrize("model", [Doc, PydanticDoc])
def test_a_model_keeps_replaces_and_removes_its_file(db: Vivarium, model: type[Doc]) -> None:
    docs = db.collection("docs", model)
    doc = docs.save(model(title="a", file=NOTE))
    first = stored(doc)
    assert (first.name, first.size, db.download(first)) == (NOTE.name, len(NOTE.content), NOTE.content)
    doc.title = "b"
    assert docs.save(doc).file == first

    docs.patch(doc, file=Upload("meanwhile.txt", b"", "text/plain"))
    doc.file = replace(NOTE, content=bytes(range(256)))
    assert (stored(docs.save(doc)).name, db.download(stored(doc))) == (NOTE.name, bytes(range(256)))
    with pytest.raises(errors.NotFoundError):
        db.download(first)
    doc.file = replace(stored(doc), name="renamed")
    with pytest.raises(errors.BadUserInputError):
        docs.save(doc)
    doc.file = None
    assert docs.get(docs.save(doc)).file is None


def test_dicts_and_graphql_take_uploads(db: Vivarium, tmp_path: Path) -> None:
    path = tmp_path / "me.png"
    path.write_bytes(b"\x89PNG\r\n\x1a\n")
    docs = db.collection("docs")
    doc = docs.create({"title": "a", "file": Upload.from_path(path)})
    assert (doc["file"]["type"], db.download(doc["file"])) == ("image/png", path.read_bytes())
    assert docs.save(dict(doc, title="b"))["file"] == doc["file"]
    assert db.download(docs.save(dict(doc, file=NOTE))["file"]) == NOTE.content

    create = "mutation ($data: [DocCreate!]!) { createDocs(data: $data) { docs { file { url name } } } }"
    uploads = [NOTE, Upload("empty", b"")]
    created = db.graphql(create, {"data": [{"title": "c", "file": upload} for upload in uploads]})["createDocs"]["docs"]
    assert [(doc["file"]["name"], db.download(doc["file"])) for doc in created] == [
        (it.name, it.content) for it in uploads
    ]
    with pytest.raises(ValueError, match="not the url of a file"):
        db.download({"url": "@other.example/files/"})
