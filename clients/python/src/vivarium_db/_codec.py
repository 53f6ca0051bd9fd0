"""Converts records between dicts or models and the JSON of the REST API."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Generic, TypeVar, cast

from . import _scalars
from ._json import plain
from ._model import Attribute, attributes, build, camel_case, is_frozen, is_meta, is_model, stub
from ._relations import Ref, Related, Unread, held, id_of
from ._results import Meta

T = TypeVar("T")

RELATIONS_DEEP_MAX = 2
"""How many levels of to-one relations are loaded without `include`."""
QUANTIFIERS = ("some", "every", "none")


class Codec(Generic[T]):
    """Without a model, records are dicts and all names are the schema's."""

    def __init__(self, model: type[T] | None, selected: Sequence[str], *, camel_case: bool) -> None:
        """`selected` is the `fields` of dicts, or the `include` of a model."""
        if model is not None and not (is_model(model) and "id" in attributes(model)):
            raise TypeError(f"{model!r} is not a dataclass or a pydantic model with the attribute `id`")
        self.model = model
        self._camel_case = camel_case
        self.fields = list(selected)
        """The paths that a read selects. Empty: the default fields."""
        if model is not None:
            self.fields = list(self._paths(model, [path.split(".") for path in selected], (model,)))
        self.params = {"fields": ",".join(self.fields)} if self.fields else {}

    def path(self, steps: Sequence[str]) -> list[str]:
        """The schema's names for a path of attributes. The members of a JSON value keep theirs."""
        names: list[str] = []
        model: Any = self.model
        for step in steps:
            if not is_model(model):
                names.append(step)
            elif attribute := attributes(model).get(step):
                names.append(self._name(attribute))
                model = attribute.kind
            else:
                names.append(camel_case(step) if self._camel_case else step)
                model = model if step in QUANTIFIERS else None
        return names

    def fields_below(self, name: str) -> list[str]:
        """The paths that a read selects within one field."""
        split = (path.partition(".") for path in self.fields)
        return [rest or "*" for first, _, rest in split if first == name]

    def may_be_page(self, name: str, value: object) -> bool:
        """Whether a member of a response can be a to-many relation. A JSON value may have the same form."""
        if not is_page(value):
            return False
        return bool(self.fields_below(name)) if self.model is None else name in self.relations()

    def relations(self) -> list[str]:
        """The fields that the model declares as relations."""
        declared = attributes(self.model).values() if self.model else ()
        return [self._name(attribute) for attribute in declared if attribute.is_relation]

    def decode(self, record: dict[str, Any]) -> T:
        return cast(T, record if self.model is None else self._decode_model(self.model, record))

    def encode(self, record: T | Mapping[str, Any], *, is_new: bool) -> dict[str, Any]:
        """A whole record. None in a new model is omitted, so that the server's defaults apply."""
        if isinstance(record, Mapping):
            return self.encode_changes({name: value for name, value in record.items() if name != "_meta"})
        if not is_model(type(record)):
            raise TypeError(f"a {type(record).__name__} is not a dict, a dataclass or a pydantic model")
        return self._encode_model(record, is_new=is_new)

    def encode_changes(self, changes: Mapping[str, Any]) -> dict[str, Any]:
        return self._encode_mapping(self.model, changes)

    def encode_value(self, value: Any, kind: Any = None, *, is_new: bool = False) -> Any:
        """A model with an `id` is a reference, and one without is an embedded value."""
        if is_model(type(value)):
            if "id" in attributes(type(value)):
                return {"id": id_of(value)}
            return self._encode_model(value, is_new=is_new)
        if isinstance(value, Mapping):
            return self._encode_mapping(kind, value)
        if isinstance(value, list | tuple | set | frozenset):
            return [self.encode_value(element, kind, is_new=is_new) for element in value]
        return value

    def encode_saved(self, record: T) -> dict[str, Any]:
        """An existing record as plain JSON, with related records reduced to their ids."""
        values: dict[str, Any] = plain(self.encode(record, is_new=False))
        return values if self.model else _with_references(self._steps(), values)

    def view(self, record: T, values: dict[str, Any], stored: dict[str, Any]) -> dict[str, Any]:
        """What `encode_saved` would return if `record`, whose encoding is `values`, had just been read as `stored`."""
        model = type(record) if is_model(type(record)) else self.model
        seen = self._view_model(model, stored, values) if model else _project(self._steps(), stored)
        return stored | {name: value for name, value in seen.items() if name in stored}

    def version(self, record: object) -> str | None:
        """The version at which a record was read, if it has its `Meta`."""
        if isinstance(record, Mapping):
            return cast(str | None, record.get("_meta", {}).get("version"))
        values = (getattr(record, name) for name in attributes(type(record)))
        return next((value.version for value in values if isinstance(value, Meta)), None)

    def refresh(self, record: T, stored: T) -> T:
        """Copies the server's values into a record, so that a second `save` does not create it again."""
        if isinstance(record, dict) and isinstance(stored, dict):
            record.clear()
            record.update(stored)
        elif type(record) is self.model and not is_frozen(self.model):
            for name in attributes(type(record)):
                object.__setattr__(record, name, getattr(stored, name))
        else:
            return stored
        return record

    def _name(self, attribute: Attribute) -> str:
        if is_meta(attribute):
            return "_meta"
        return attribute.alias or (camel_case(attribute.name) if self._camel_case else attribute.name)

    def _paths(self, model: type, included: list[list[str]], above: tuple[type, ...]) -> Iterator[str]:
        declared = attributes(model)
        if "id" in declared and declared["id"].kind not in (str, Any):
            advice = "The key of a table is a field of its own, such as `item_id`"
            raise TypeError(
                f"{model.__name__}.id must be `str | None`: ids are strings that the server generates. {advice}"
            )
        for first, *_ in included:
            if first not in declared or not is_model(declared[first].kind):
                raise ValueError(f"{model.__name__} has no relation {first!r} to include")
        for attribute in declared.values():
            name, kind = self._name(attribute), attribute.kind
            below = [steps[1:] for steps in included if steps[0] == attribute.name]
            if kind is Ref or not _leads_to_records(kind):
                yield name
            elif below or not attribute.is_relation or _is_loaded_by_default(attribute, above):
                inner = (*above, kind) if attribute.is_relation else above
                yield from (f"{name}.{path}" for path in self._paths(kind, [steps for steps in below if steps], inner))
            elif attribute.container is None:
                yield f"{name}.id"

    def _decode_model(self, model: type, record: dict[str, Any]) -> Any:
        values = {}
        for attribute in attributes(model).values():
            name = camel_case(attribute.name) if model is Meta else self._name(attribute)
            if name in record:
                values[attribute.name] = self._decode_attribute(attribute, record[name])
            elif attribute.is_relation and attribute.container:
                values[attribute.name] = Unread(attribute.name)
        return build(model, values)

    def _decode_attribute(self, attribute: Attribute, value: Any) -> Any:
        if value is None or attribute.container is None:
            return self._decode_element(attribute, value)
        if attribute.is_relation and isinstance(value, dict):
            if value["pageInfo"]["hasNextPage"]:
                return Unread(attribute.name)
            return Related(self._decode_element(attribute, node) for node in value["nodes"])
        return attribute.container(self._decode_element(attribute, element) for element in value)

    def _decode_element(self, attribute: Attribute, value: Any) -> Any:
        if value is None:
            return None
        if attribute.is_relation and value.keys() == {"id"}:
            return stub(attribute.kind, value["id"])
        if is_model(attribute.kind):
            return self._decode_model(attribute.kind, value)
        if attribute.kind is str and isinstance(value, dict) and value.keys() == {"id"}:
            return value["id"]
        return _scalars.decode(attribute.kind, value)

    def _encode_model(self, record: object, *, is_new: bool) -> dict[str, Any]:
        encoded = {}
        is_record = "id" in attributes(type(record))
        for attribute in attributes(type(record)).values():
            value = getattr(record, attribute.name)
            is_links = is_record and attribute.is_relation and attribute.container is not None
            if is_meta(attribute) or (value is None and (is_new or is_links)):
                continue
            if not is_links:
                encoded[self._name(attribute)] = self.encode_value(value, attribute.kind, is_new=is_new)
            elif (links := _links(value, is_new=is_new)) is not None:
                encoded[self._name(attribute)] = links
        return encoded

    def _view_model(self, model: type, stored: dict[str, Any], given: Any) -> dict[str, Any]:
        """Does not validate, because `save` may be the write that makes a stored record valid."""
        view = {}
        for attribute in attributes(model).values():
            name = self._name(attribute)
            if is_meta(attribute) or (isinstance(given, dict) and name not in given):
                continue
            value = stored.get(name)
            if attribute.container and isinstance(value, list):
                view[name] = [self._view_element(attribute, element, None) for element in value]
            else:
                view[name] = self._view_element(attribute, value, given.get(name) if isinstance(given, dict) else None)
        return view

    def _view_element(self, attribute: Attribute, value: Any, given: Any) -> Any:
        if is_model(attribute.kind):
            is_embedded = not attribute.is_relation and isinstance(value, dict)
            return self._view_model(attribute.kind, value, given) if is_embedded else value
        try:
            return plain(self._decode_element(attribute, value))
        except (ArithmeticError, ValueError):
            return value

    def _steps(self) -> list[list[str]]:
        return [path.split(".") for path in self.fields]

    def _encode_mapping(self, model: Any, values: Mapping[str, Any]) -> dict[str, Any]:
        declared = attributes(model) if is_model(model) else {}
        encoded = {}
        for name, value in values.items():
            if attribute := declared.get(name):
                encoded[self._name(attribute)] = self.encode_value(value, attribute.kind)
            else:
                encoded[camel_case(name) if declared and self._camel_case else name] = self.encode_value(value)
        return encoded


def is_page(value: object) -> bool:
    return isinstance(value, Mapping) and value.keys() == {"nodes", "pageInfo"}


def _with_references(paths: list[list[str]], values: dict[str, Any]) -> dict[str, Any]:
    """Reduces the related records that `fields` has expanded to their ids, which is what a write accepts."""

    def reduce(below: list[list[str]], value: Any) -> Any:
        if below and isinstance(value, list):
            return [reduce(below, element) for element in value]
        if below and isinstance(value, dict):
            return {"id": value["id"]} if "id" in value else _with_references(below, value)
        return value

    return {name: reduce([rest for rest in _below(paths, name) if rest], value) for name, value in values.items()}


def _project(paths: list[list[str]], value: Any) -> Any:
    """The part of a stored value that these paths select. A reference stays whole."""
    if not paths or [] in paths or ["*"] in paths:
        return value
    if isinstance(value, list):
        return [_project(paths, element) for element in value]
    if not isinstance(value, dict) or value.keys() == {"id"}:
        return value
    return {name: _project(below, member) for name, member in value.items() if (below := _below(paths, name))}


def _below(paths: list[list[str]], name: str) -> list[list[str]]:
    return [rest for first, *rest in paths if first == name]


def _leads_to_records(kind: Any, above: tuple[type, ...] = ()) -> bool:
    """Other models are selected whole, because their field may be `JSON`, which has no subfields."""
    if not is_model(kind) or kind in above:
        return False
    declared = attributes(kind)
    return "id" in declared or any(_leads_to_records(inner.kind, (*above, kind)) for inner in declared.values())


def _is_loaded_by_default(relation: Attribute, above: tuple[type, ...]) -> bool:
    return relation.container is None and relation.kind not in above and len(above) <= RELATIONS_DEEP_MAX


def _links(records: Any, *, is_new: bool) -> Any:
    """The write of a to-many relation, or None. For a loaded list only the difference is written."""
    ids = dict.fromkeys(id_of(record) for record in held(records))
    if is_new:
        return list(ids) or None
    if not isinstance(records, Related):
        return list(ids)
    read = dict.fromkeys(records.read_ids)
    added, removed = [one for one in ids if one not in read], [one for one in read if one not in ids]
    return {"connect": added, "disconnect": removed} if added or removed else None
