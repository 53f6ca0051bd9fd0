"""What a dataclass or a pydantic model declares. This is the only module that knows either library."""

import dataclasses
import re
import types
import typing
from collections import abc
from functools import lru_cache
from typing import Any

from ._files import Upload
from ._relations import Ref, Related
from ._results import Meta

LISTS = (list, tuple, set, frozenset, abc.Sequence, Related)


@dataclasses.dataclass(frozen=True)
class Attribute:
    name: str
    alias: str | None
    """The field's name in the schema, if the model gives one."""
    kind: Any
    """The type without `| None`; for a list, that of its elements."""
    container: type | None

    @property
    def is_relation(self) -> bool:
        return is_model(self.kind) and "id" in attributes(self.kind)


def is_model(kind: object) -> bool:
    return isinstance(kind, type) and (dataclasses.is_dataclass(kind) or _is_pydantic(kind))


def attributes(model: Any) -> dict[str, Attribute]:
    """By name. This wraps the cache because mypy does not accept a class as `Hashable`."""
    return _attributes(model)


@lru_cache(maxsize=1024)
def _attributes(model: Any) -> dict[str, Attribute]:
    if _is_pydantic(model):
        model.model_rebuild()
        return {name: _attribute(name, info.alias, info.annotation) for name, info in model.model_fields.items()}
    hints = typing.get_type_hints(model, localns={model.__name__: model})
    fields = dataclasses.fields(model)
    return {field.name: _attribute(field.name, field.metadata.get("alias"), hints[field.name]) for field in fields}


def build(model: Any, values: dict[str, Any]) -> Any:
    """An instance with these attributes, validated by the model."""
    if not _is_pydantic(model):
        late = {field.name for field in dataclasses.fields(model) if not field.init}
        instance = model(**{name: value for name, value in values.items() if name not in late})
    else:
        # Validation copies a list, which would lose the `read_ids` of a `Related`.
        late = {name for name, value in values.items() if isinstance(value, Related)}
        given = {name: value.copy() if name in late else value for name, value in values.items()}
        instance = model.model_validate({attributes(model)[name].alias or name: given[name] for name in given})
    for name in late & values.keys():
        object.__setattr__(instance, name, values[name])
    return instance


def stub(model: Any, record_id: str) -> Any:
    """A related record that has only its id."""
    if not _is_pydantic(model):
        return Ref(record_id)
    instance = model.model_construct()
    instance.__dict__.clear()
    instance.__dict__["id"] = record_id
    return instance


def is_frozen(model: Any) -> bool:
    return bool(model.model_config.get("frozen") if _is_pydantic(model) else model.__dataclass_params__.frozen)


def camel_case(name: str) -> str:
    """`placed_at` is `placedAt`, and `from_` is `from`."""
    return re.sub(r"(?<=[^_])_([^_])", lambda match: match[1].upper(), name.removesuffix("_"))


def _is_pydantic(kind: type) -> bool:
    return hasattr(kind, "model_validate")


def _attribute(name: str, alias: str | None, hint: Any) -> Attribute:
    kind, container = _bare(hint), None
    if (origin := typing.get_origin(kind)) in LISTS:
        elements = {element for element in typing.get_args(kind) if element is not ...}
        kind = _bare(elements.pop()) if len(elements) == 1 else Any
        container = origin if origin in (tuple, set, frozenset) else list
    return Attribute(name, alias, kind, container)


def _bare(hint: Any) -> Any:
    """A type without `Annotated`, `NewType`, `| None`, `| Ref` and `| Upload`."""
    origin, arguments = typing.get_origin(hint), typing.get_args(hint)
    if origin is typing.Annotated:
        return _bare(arguments[0])
    if isinstance(hint, typing.NewType):
        return _bare(hint.__supertype__)
    if origin in (typing.Union, types.UnionType):
        members = [member for member in arguments if member not in (types.NoneType, Ref)]
        members = [member for member in members if member is not Upload] or members
        if len(members) == 1:
            return _bare(members[0])
        return Ref if not members else Any
    return hint


def is_meta(attribute: Attribute) -> bool:
    return attribute.kind is Meta
