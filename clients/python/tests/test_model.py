"""Compares random transactions with a dictionary."""

import itertools
import random
from unittest import mock

from cluster import ClusterTest
from flotilla import Transaction

# These bytes are at the edges of prefixes and ranges.
SUFFIXES = [bytes(parts) for length in range(3) for parts in itertools.product(b"\x00a\xff", repeat=length)]


class ModelTest(ClusterTest):
    def test_transactions_behave_like_a_dictionary(self) -> None:
        self.enterContext(mock.patch("flotilla._snapshot._FIRST_PAGE", 2))
        self.model: dict[bytes, bytes] = {}
        for seed in range(40):
            with self.subTest(seed=seed):
                self.random = random.Random(seed)
                self.db.update(self.run_steps)
                self.assertEqual({entry.key: entry.value for entry in self.db.scan(self.prefix)}, self.model)

    def run_steps(self, tx: Transaction) -> None:
        steps = [self.put, self.delete, self.delete_range, self.get, self.scan]
        for step in self.random.choices(steps, weights=[6, 1, 1, 2, 4], k=15):
            step(tx)

    def put(self, tx: Transaction) -> None:
        key, value = self.any_key(), self.random.randbytes(self.random.randrange(3))
        tx.put(key, value)
        self.model[key] = value

    def delete(self, tx: Transaction) -> None:
        key = self.any_key()
        tx.delete(key)
        self.model.pop(key, None)

    def delete_range(self, tx: Transaction) -> None:
        prefix, start, end, keys = self.any_range()
        tx.delete_range(prefix, start=start, end=end)
        for key in keys:
            del self.model[key]

    def get(self, tx: Transaction) -> None:
        keys = [self.any_key() for _ in range(3)]
        self.assertEqual(tx.get_many(keys), [self.model.get(key) for key in keys])

    def scan(self, tx: Transaction) -> None:
        prefix, start, end, keys = self.any_range()
        limit, reverse = self.random.choice([None, None, 0, 1, 3]), self.random.random() < 0.5
        expected = [(key, self.model[key]) for key in sorted(keys, reverse=reverse)][:limit]

        entries = tx.scan(prefix, start=start, end=end, limit=limit, reverse=reverse)
        self.put(tx)  # The scan must not see this write.
        self.assertEqual([(entry.key, entry.value) for entry in entries], expected)

    def any_key(self) -> bytes:
        return self.prefix + self.random.choice(SUFFIXES)

    def any_range(self) -> tuple[bytes, bytes, bytes, list[bytes]]:
        """Return a prefix, a start and an end, and the model's keys that they select."""
        prefix = self.random.choice([self.prefix, self.any_key()])
        start, end = sorted([self.any_key(), self.any_key()])
        start, end = self.random.choice([b"", start]), self.random.choice([b"", end])
        keys = [key for key in self.model if key.startswith(prefix) and start <= key and (not end or key < end)]
        return prefix, start, end, keys
