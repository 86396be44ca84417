import json
import unittest
from pathlib import Path
from typing import Any

import flotilla

VECTORS = Path(__file__).resolve().parents[3] / "kv/client/tuple/testdata/vectors.json"


def element(fields: dict[str, str]) -> str | bytes | int:
    if "int" in fields:
        return int(fields["int"])
    return bytes.fromhex(fields["bytes"]) if "bytes" in fields else fields["string"]


class TupleTest(unittest.TestCase):
    def test_vectors_of_all_languages(self) -> None:
        vectors = json.loads(VECTORS.read_bytes())
        for vector in vectors["valid"]:
            with self.subTest(key=vector["key"]):
                elements = tuple(element(fields) for fields in vector["elements"])
                self.assertEqual(flotilla.pack(*elements).hex(), vector["key"])
                self.assertEqual(flotilla.unpack(bytes.fromhex(vector["key"])), elements)

        for key in vectors["invalid"]:
            with self.subTest(key=key), self.assertRaises(flotilla.InvalidRequest):
                flotilla.unpack(bytes.fromhex(key))

    def test_other_elements_are_rejected(self) -> None:
        wrong_types: list[Any] = [True, 1.0, None, ("a",)]
        for wrong in wrong_types:
            self.assertRaises(TypeError, flotilla.pack, wrong)
        for wrong in (2**64, -2**63 - 1, "\ud800"):
            self.assertRaises(flotilla.InvalidRequest, flotilla.pack, wrong)

    def test_bounds_cover_only_longer_tuples(self) -> None:
        start, end = flotilla.bounds("a")
        for inside in (flotilla.pack("a", b""), flotilla.pack("a", 2**64 - 1, "z")):
            self.assertTrue(start <= inside < end)
        for outside in (flotilla.pack("a"), flotilla.pack("a\x00"), flotilla.pack("ab", 1)):
            self.assertFalse(start <= outside < end)
