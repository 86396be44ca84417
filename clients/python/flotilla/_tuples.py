"""Ordered keys, in the encoding of FoundationDB's tuple layer."""

import re

from ._errors import InvalidRequest
from ._wire import to_bytes

Element = str | bytes | int

_BYTES = 0x01
_STRING = 0x02
_ZERO = 0x14  # An integer's type code is this plus its number of bytes, or minus that number if it is negative.
_INTEGERS = range(-2**63, 2**64)

# A zero byte ends bytes and strings, unless 0xff follows and makes it a part of the data.
_TERMINATOR = re.compile(rb"\x00(?!\xff)")


def pack(*elements: Element) -> bytes:
    """Return a key that sorts like the tuple of its elements. Bytes sort before strings, and strings before integers.

    Integers range from -2**63 to 2**64 - 1. Flotilla's clients for Go and TypeScript produce the same keys.
    """
    return b"".join(_pack_element(element) for element in elements)


def unpack(key: bytes) -> tuple[Element, ...]:
    """Return the elements of a key. Raise InvalidRequest if `pack` cannot have produced the key."""
    key = to_bytes(key, "the key")
    elements: list[Element] = []
    offset = 0
    while offset < len(key):
        element, offset = _unpack_element(key, offset)
        elements.append(element)
    return tuple(elements)


def bounds(*elements: Element) -> tuple[bytes, bytes]:
    """Return the start and the end of the range of all longer tuples that begin with the elements."""
    key = pack(*elements)
    return key + b"\x00", key + b"\xff"


def _pack_element(element: Element) -> bytes:
    if isinstance(element, (str, bytes, bytearray, memoryview)):
        code = _STRING if isinstance(element, str) else _BYTES
        return bytes([code]) + to_bytes(element, "an element").replace(b"\x00", b"\x00\xff") + b"\x00"

    if isinstance(element, bool) or not isinstance(element, int):
        raise TypeError(f"an element must be str, bytes or int, not {type(element).__name__}")
    if not _INTEGERS.start <= element < _INTEGERS.stop:
        raise InvalidRequest("an integer must be between -2**63 and 2**64 - 1")

    size = (element.bit_length() + 7) // 8
    if element >= 0:
        return bytes([_ZERO + size]) + element.to_bytes(size, "big")
    return bytes([_ZERO - size]) + (element + (1 << 8 * size) - 1).to_bytes(size, "big")


def _unpack_element(key: bytes, offset: int) -> tuple[Element, int]:
    """Return the element at an offset, and the offset of the next element."""
    def invalid(reason: str) -> InvalidRequest:
        return InvalidRequest(f"the key is not a tuple: the element at byte {offset} {reason}")

    code = key[offset]
    if code in (_BYTES, _STRING):
        terminator = _TERMINATOR.search(key, offset + 1)
        if terminator is None:
            raise invalid("is truncated")
        data = key[offset + 1:terminator.start()].replace(b"\x00\xff", b"\x00")
        try:
            return (data.decode() if code == _STRING else data), terminator.end()
        except UnicodeDecodeError:
            raise invalid("is not UTF-8") from None

    size = abs(code - _ZERO)
    end = offset + 1 + size
    if size > 8:
        raise invalid("has an unknown type code")
    if end > len(key):
        raise invalid("is truncated")

    number = int.from_bytes(key[offset + 1:end], "big")
    if code < _ZERO:
        number -= (1 << 8 * size) - 1
    if number not in _INTEGERS or _pack_element(number) != key[offset:end]:
        raise invalid("is an integer that is out of range, or not in its shortest form")
    return number, end
