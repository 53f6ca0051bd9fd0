"""The values of `File` fields, and the multipart request that carries new ones."""

import mimetypes
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Self

import httpx

from ._scalars import dumps


@dataclass(frozen=True)
class File:
    """A stored file. `download` reads its bytes."""

    url: str
    name: str
    type: str
    size: int
    sha256: str


@dataclass(frozen=True)
class Upload:
    """A new file."""

    name: str
    content: bytes = field(repr=False, metadata={"alias": "base64"})
    type: str = "application/octet-stream"

    @classmethod
    def from_path(cls, path: str | Path) -> Self:
        """Reads a file. Its extension gives the type."""
        path = Path(path)
        media_type, encoding = mimetypes.guess_type(path.name)
        return cls(path.name, path.read_bytes(), media_type if media_type and not encoding else cls.type)


def is_encoded_upload(value: object) -> bool:
    return isinstance(value, dict) and value.keys() == {"name", "type", "base64"}


def download_path(file: File | Mapping[str, Any]) -> str:
    url = str(file["url"] if isinstance(file, Mapping) else file.url)
    # Any other URL would get the credential.
    if not url.startswith("/files/"):
        raise ValueError(f"{url!r} is not the url of a file")
    return url


def encode_operation(operation: dict[str, Any]) -> tuple[str, bytes]:
    """The type and the bytes of a body: JSON, or the GraphQL multipart request if the variables have uploads."""
    uploads: dict[str, Upload] = {}

    def extract(value: Any, path: str) -> Any:
        if isinstance(value, Upload):
            uploads[path] = value
            return None
        if isinstance(value, Mapping):
            return {name: extract(member, f"{path}.{name}") for name, member in value.items()}
        if isinstance(value, list | tuple):
            return [extract(element, f"{path}.{at}") for at, element in enumerate(value)]
        return value

    text = dumps(operation | {"variables": extract(operation["variables"], "variables")})
    if not uploads:
        return "application/json", text.encode()
    data = {"operations": text, "map": dumps({str(at): [path] for at, path in enumerate(uploads)})}
    files = {str(at): (upload.name, upload.content, upload.type) for at, upload in enumerate(uploads.values())}
    form = httpx.Request("POST", "/", data=data, files=files)
    return form.headers["content-type"], form.read()
