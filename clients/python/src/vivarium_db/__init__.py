"""The Python client of Vivarium."""

from . import errors
from ._async.bucket import AsyncBucket
from ._async.client import AsyncVivarium
from ._async.collection import AsyncCollection
from ._async.query import AsyncQuery
from ._files import File, Upload
from ._relations import Ref, Related
from ._results import Change, ChangeBatch, CollectionInfo, Entry, Hit, Message, Meta, Neighbor, Page
from ._server import start
from ._sync.bucket import Bucket
from ._sync.client import Vivarium
from ._sync.collection import Collection
from ._sync.query import Query

__all__ = [
    "AsyncBucket",
    "AsyncCollection",
    "AsyncQuery",
    "AsyncVivarium",
    "Bucket",
    "Change",
    "ChangeBatch",
    "Collection",
    "CollectionInfo",
    "Entry",
    "File",
    "Hit",
    "Message",
    "Meta",
    "Neighbor",
    "Page",
    "Query",
    "Ref",
    "Related",
    "Upload",
    "Vivarium",
    "errors",
    "start",
]
