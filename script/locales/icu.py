"""The functions of ICU's C library that collation.py needs."""

import ctypes
from ctypes import byref, c_char_p, c_int32, c_uint32, c_void_p
from typing import Any

# The primary, the secondary, and the tertiary with the case.
Weights = tuple[int, int, int]

# From unicode/ucol.h.
FRENCH_COLLATION, ALTERNATE_HANDLING, CASE_FIRST, NORMALIZATION_MODE, NUMERIC_COLLATION = 0, 1, 2, 4, 7
OFF, ON, SHIFTED, NON_IGNORABLE, UPPER_FIRST = 16, 17, 20, 21, 25
CONTINUATION = 0xC0
BUFFER_BYTES = 1024


def utf16(text: str) -> tuple[bytes, int]:
    encoded = text.encode("utf-16-le")
    return encoded, len(encoded) // 2


class Icu:
    def __init__(self, path: str) -> None:
        self.library = ctypes.CDLL(path)
        self.version = path.split(".so.")[1].split(".")[0]
        self.status = c_int32()
        self.decomposer = self.open("unorm2_getNFDInstance")

    def call(self, name: str, *arguments: object, result: Any = c_int32) -> Any:
        """The last argument is the status, which a function without one does not read."""
        function = getattr(self.library, f"{name}_{self.version}")
        function.restype = result
        self.status.value = 0
        returned = function(*arguments, byref(self.status))
        if self.status.value > 0:
            raise RuntimeError(f"{name} has failed with the status {self.status.value}")
        return returned

    def open(self, name: str, *arguments: object) -> c_void_p:
        return c_void_p(self.call(name, *arguments, result=c_void_p))

    def members(self, pattern: str) -> list[str]:
        return self.items(self.open("uset_openPattern", *utf16(pattern)))

    def items(self, members: c_void_p) -> list[str]:
        found: list[str] = []
        first, last, buffer = c_int32(), c_int32(), ctypes.create_string_buffer(BUFFER_BYTES)
        for at in range(self.call("uset_getItemCount", members)):
            length = self.call("uset_getItem", members, at, byref(first), byref(last), buffer, BUFFER_BYTES // 2)
            text = buffer.raw[: 2 * length].decode("utf-16-le")
            found += [text] if text else map(chr, range(first.value, last.value + 1))
        return found

    def is_decomposed(self, text: str) -> bool:
        return bool(self.call("unorm2_isNormalized", self.decomposer, *utf16(text), result=ctypes.c_int8))

    def is_starter(self, character: str) -> bool:
        return not self.call("u_getCombiningClass", ord(character), result=ctypes.c_uint8)

    def locales(self) -> list[str]:
        names = (self.call("ucol_getAvailable", at, result=c_char_p) for at in range(self.call("ucol_countAvailable")))
        return [name.decode().replace("_", "-") for name in names if b"POSIX" not in name]

    def locale(self, tag: str) -> bytes:
        buffer = ctypes.create_string_buffer(BUFFER_BYTES)
        self.call("uloc_forLanguageTag", tag.encode(), buffer, BUFFER_BYTES, None)
        return buffer.value

    def collations(self, tag: str) -> list[str]:
        """The values that the keyword `co` may have."""
        values = self.open("ucol_getKeywordValuesForLocale", b"collation", self.locale(tag), 0)
        names = iter(lambda: self.call("uenum_next", values, None, result=c_char_p), None)
        kinds = {self.call("uloc_toUnicodeLocaleType", b"co", name, result=c_char_p).decode() for name in names}
        return sorted(kinds - {"standard", "search"})

    def collator(self, tag: str) -> "Collator":
        return Collator(self, self.open("ucol_open", self.locale(tag)))


class Collator:
    def __init__(self, icu: Icu, handle: c_void_p) -> None:
        self.icu = icu
        self.handle = handle
        self.is_shifted = self.call("getAttribute", ALTERNATE_HANDLING) == SHIFTED
        self.call("setAttribute", ALTERNATE_HANDLING, NON_IGNORABLE)
        self.call("setAttribute", NORMALIZATION_MODE, ON)
        self.elements = icu.open("ucol_openElements", handle, *utf16(""))

    def call(self, name: str, *arguments: object, result: Any = c_int32) -> Any:
        return self.icu.call(f"ucol_{name}", self.handle, *arguments, result=result)

    def name(self) -> str:
        """That of its data, such as `root`, `search` or `de-phonebook`."""
        name: str = self.call("getLocaleByType", 0, result=c_char_p).decode()
        return name.replace("@collation=", "-").replace("_", "-").removeprefix("root").removeprefix("-") or "root"

    def defaults(self) -> dict[str, object]:
        case = {"caseFirst": "upper"} if self.call("getAttribute", CASE_FIRST) == UPPER_FIRST else {}
        return {**case, **({"ignorePunctuation": True} if self.is_shifted else {})}

    def is_backwards(self) -> bool:
        return bool(self.call("getAttribute", FRENCH_COLLATION) == ON)

    def moves_scripts(self) -> bool:
        return bool(self.call("getReorderCodes", ctypes.create_string_buffer(BUFFER_BYTES), BUFFER_BYTES // 4))

    def variable_top(self) -> int:
        return int(self.call("getVariableTop", result=c_uint32))

    def numeric_primary(self) -> int:
        self.call("setAttribute", NUMERIC_COLLATION, ON)
        elements = self.icu.open("ucol_openElements", self.handle, *utf16("0"))
        first = self.icu.call("ucol_next", elements, result=c_uint32)
        self.call("setAttribute", NUMERIC_COLLATION, OFF)
        return int(first & 0xFFFF0000)

    def tailored(self) -> list[str]:
        return self.icu.items(c_void_p(self.call("getTailoredSet", result=c_void_p)))

    def contractions(self) -> set[str]:
        return self.sequences(prefixes=0)

    def contexts(self) -> set[str]:
        """The texts whose last letter depends on what comes before it."""
        return self.sequences(prefixes=1) - self.contractions()

    def sequences(self, *, prefixes: int) -> set[str]:
        found = self.icu.open("uset_openEmpty")
        self.call("getContractionsAndExpansions", found, None, prefixes)
        return set(self.icu.items(found))

    def first_byte(self, text: str) -> int:
        """Of the sort key, in which scripts are moved."""
        buffer = ctypes.create_string_buffer(BUFFER_BYTES)
        self.call("getSortKey", *utf16(text), buffer, BUFFER_BYTES)
        return buffer.raw[0]

    def weights(self, text: str) -> list[Weights]:
        found: list[Weights] = []
        self.icu.call("ucol_setText", self.elements, *utf16(text))
        # Each has one or two halves.
        while (half := self.icu.call("ucol_next", self.elements, result=c_uint32)) != 0xFFFFFFFF:
            if half & CONTINUATION == CONTINUATION:
                primary, secondary, tertiary = found.pop()
                found.append((primary | half >> 16, secondary | half >> 8 & 0xFF, tertiary | half & 0x3F))
            else:
                found.append((half & 0xFFFF0000, half & 0xFF00, (half & 0xFF) << 8))
        return found
