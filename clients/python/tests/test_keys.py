import pickle
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from typing import Any

import flotilla
from cluster import ClusterTest


class KeyTest(ClusterTest):
    def test_put_get_and_delete_any_bytes(self) -> None:
        key = self.prefix + bytes(range(256))
        for value in (b"", "größe".encode(), bytes(range(256))):
            commit_ts = self.db.put(key, value)
            self.assertEqual(self.db.get(key), value)
            self.assertEqual(self.db.entry(key), flotilla.Entry(key, value, commit_ts))
            self.assertEqual(list(self.db.scan(key)), [self.db.entry(key)])

        self.assertGreater(self.db.delete(key), commit_ts)
        self.assertIsNone(self.db.get(key))
        self.assertIsNone(self.db.entry(key))

    def test_a_condition_notices_a_value_that_has_changed_back(self) -> None:
        key = self.key("k")
        first = self.db.put(key, "a", if_commit_ts=0)
        self.assertRaises(flotilla.ConditionFailed, self.db.put, key, "b", if_commit_ts=0)
        second = self.db.put(key, "a", if_commit_ts=first)
        self.assertRaises(flotilla.ConditionFailed, self.db.delete, key, if_commit_ts=first)
        self.assertEqual(self.db.get(key), b"a")
        self.db.delete(key, if_commit_ts=second)

    def test_a_ttl_is_rounded_up(self) -> None:
        before = datetime.now(UTC)
        self.db.put(self.key("put"), "", ttl=timedelta(seconds=59.1))
        self.db.increment(self.key("counter"), ttl=60)
        deadlines = [entry.deadline for entry in self.db.scan(self.prefix) if entry.deadline]
        self.assertEqual(len(deadlines), 2)
        self.assertGreater(min(deadlines), before + timedelta(seconds=59.9))

    def test_threads_share_a_client(self) -> None:
        with ThreadPoolExecutor(4) as threads:
            counts = threads.map(lambda _: self.db.increment(self.key("n")), range(20))
        self.assertEqual(sorted(counts), list(range(1, 21)))
        self.assertEqual(self.db.increment(self.key("n"), -2**63), 20 - 2**63)

    def test_a_scan_fetches_pages_of_one_snapshot_as_needed(self) -> None:
        names = [f"{number:03}" for number in range(250)]
        self.fill(*names)
        proxy = self.proxy()
        entries = self.connect(proxy.url).scan(self.prefix)
        first = next(entries)
        self.assertEqual(len(proxy.queries), 1)

        self.db.delete(self.key("249"))
        self.assertEqual([entry.value.decode() for entry in (first, *entries)], names)
        backwards = self.db.scan(self.prefix, end=self.key("200"), limit=150, reverse=True)
        self.assertEqual([entry.value.decode() for entry in backwards], names[199:49:-1])

    def test_bad_arguments_send_nothing(self) -> None:
        server = self.serve()
        db: Any = self.connect(server.url)
        invalid: list[Callable[[], object]] = [
            lambda: db.get(""),
            lambda: db.get("\ud800"),
            lambda: db.put("k", "v", ttl=0),
            lambda: db.put("k", "v", ttl=float("nan")),
            lambda: db.put("k", "v", if_commit_ts=-1),
            lambda: db.scan(start="b", end="a"),
            lambda: db.scan(limit=-1),
            lambda: db.watch("p", key="k"),
            lambda: db.watch(since=""),
            lambda: db.lock("k", ttl=0.5),
            lambda: db.lock("k", wait=-1),
            lambda: db.update(lambda tx: tx.delete_range("")),
            lambda: db.update(lambda tx: [tx.delete(str(number)) for number in range(10_001)]),
        ]
        mistyped: list[Callable[[], object]] = [
            lambda: db.put("k", 5),
            lambda: db.put("k", None),
            lambda: db.put("k", "v", ttl="60"),
            lambda: db.increment("k", 1.5),
            lambda: db.update(lambda tx: tx.get_many("key")),
        ]
        for error, calls in ((flotilla.InvalidRequest, invalid), (TypeError, mistyped)):
            for index, call in enumerate(calls):
                with self.subTest(error=error, index=index):
                    self.assertRaises(error, call)
        self.assertEqual(server.queries, [])

    def test_the_gateway_rejects_with_a_code(self) -> None:
        self.assertRaises(flotilla.InvalidRequest, self.db.put, self.key("large"), bytes(13 << 20))
        with self.assertRaises(flotilla.FlotillaError) as caught:
            self.connect(self.url, keyspace="missing").get("k")
        self.assertIs(type(caught.exception), flotilla.FlotillaError)
        self.assertEqual(pickle.loads(pickle.dumps(caught.exception)).code, "failed_precondition")

    def test_a_missing_commit_timestamp_is_an_error(self) -> None:
        db = self.connect(self.serve().url)
        self.assertEqual(db.get("k"), b"1")
        self.assertRaisesRegex(flotilla.FlotillaError, "upgrade", db.entry, "k")
        self.assertRaisesRegex(flotilla.FlotillaError, "upgrade", db.update, lambda tx: tx.get("k"))


class DeletePrefixTest(ClusterTest):
    def test_only_the_keys_of_the_prefix_are_deleted(self) -> None:
        self.fill("a", "a/1", "a/2", "a0")
        self.assertEqual(self.db.delete_prefix(self.key("a/")), 2)
        self.assertEqual([entry.value for entry in self.db.scan(self.prefix)], [b"a", b"a0"])
        self.assertRaises(flotilla.InvalidRequest, self.db.delete_prefix, "")
