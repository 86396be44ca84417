from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from unittest import mock

import flotilla
from cluster import ClusterTest, few_attempts
from flotilla import Transaction
from server import Exchange, fail

Read = Callable[[Transaction], object]


class UpdateTest(ClusterTest):
    def count_runs(self, read: Read, interfere: Callable[[], object]) -> int:
        """Return how often an update runs if another client writes between its first read and its commit."""
        runs = 0

        def run(tx: Transaction) -> None:
            nonlocal runs
            runs += 1
            read(tx)
            tx.put(b"result/" + self.prefix, "")
            if runs == 1:
                interfere()

        self.db.update(run)
        return runs

    def test_only_a_change_of_what_was_read_is_a_conflict(self) -> None:
        cases: list[tuple[str, Read, str, str]] = [
            ("a key", lambda tx: tx.get(self.key("b")), "b", "a"),
            ("an absent key", lambda tx: tx.get_many([self.key("a")]), "a", "b"),
            ("a whole scan", lambda tx: list(tx.scan(self.prefix, end=self.key("g"))), "af", "g"),
            ("an empty scan", lambda tx: list(tx.scan(self.key("c"))), "c", "d"),
            ("a limit", lambda tx: list(tx.scan(self.prefix, limit=1)), "ab", "c"),
            ("an open scan", lambda tx: next(tx.scan(self.prefix)), "ab", "c"),
            ("a reverse scan", lambda tx: next(tx.scan(self.prefix, reverse=True)), "de", "c"),
            ("an unused scan", lambda tx: tx.scan(self.prefix), "", "b"),
        ]
        for name, read, conflicting, harmless in cases:
            for changed in conflicting + harmless:
                with self.subTest(name, changed=changed):
                    self.db.update(lambda tx: tx.delete_range(self.prefix))
                    self.fill("b", "d")
                    runs = self.count_runs(read, lambda: self.fill(changed))
                    self.assertEqual(runs, 2 if changed in conflicting else 1)

    def test_a_reader_of_an_overdue_key_runs_again_after_its_deletion(self) -> None:
        key, seen = self.key("a"), []
        self.db.put(key, "old", ttl=60)

        def read(tx: Transaction) -> None:
            seen.append(tx.get(key))
            self.db.delete(key)

        with mock.patch("flotilla._transaction._MAX_OVERDUE", timedelta(hours=-1)):
            self.db.update(read)
        self.assertEqual(seen, [b"old", None])

    def test_reads_come_from_one_snapshot(self) -> None:
        def read(tx: Transaction) -> list[object]:
            tx.get(self.key("a"))
            self.fill("b")
            return [tx.get(self.key("b")), *tx.scan(self.prefix)]

        self.assertEqual(self.db.update(read), [None])

    def test_concurrent_reads_share_the_snapshot(self) -> None:
        positions = []

        def record(exchange: Exchange) -> None:
            positions.append(b'"at"' in exchange.body)
            exchange.forward()

        with ThreadPoolExecutor(4) as threads:
            db = self.connect(self.proxy(*[record] * 5).url)
            db.update(lambda tx: list(threads.map(tx.get, map(self.key, "abcd"))))
        self.assertEqual(positions, [False, True, True, True])  # and there was no commit

    def test_an_exception_writes_nothing(self) -> None:
        def give_up(tx: Transaction) -> None:
            tx.put(self.key("a"), "")
            raise KeyError

        self.assertRaises(KeyError, self.db.update, give_up)
        self.assertIsNone(self.db.get(self.key("a")))

    def test_a_transaction_ends_with_its_function(self) -> None:
        self.fill("a")
        tx, entries = self.db.update(lambda tx: (tx, tx.scan(self.prefix)))
        self.assertRaises(flotilla.InvalidRequest, tx.put, "k", "v")
        self.assertRaises(flotilla.InvalidRequest, tx.get, "k")
        self.assertRaises(flotilla.InvalidRequest, next, entries)

    def test_a_function_that_has_not_run_is_rejected(self) -> None:
        async def asynchronous(tx: Transaction) -> None:
            tx.put(self.key("a"), "")

        self.assertRaises(TypeError, self.db.update, asynchronous)

    def test_endless_conflicts_end(self) -> None:
        def lose(tx: Transaction) -> None:
            tx.get(self.key("a"))
            tx.put(self.key("b"), "")
            self.fill("a")

        with few_attempts():
            self.assertRaises(flotilla.Conflict, self.db.update, lose)
        self.assertIsNone(self.db.get(self.key("b")))

    def test_concurrent_updates_have_no_write_skew(self) -> None:
        def book(tx: Transaction, guest: str) -> None:
            if len(list(tx.scan(self.prefix))) < 3:
                tx.put(self.key(guest), "")

        with ThreadPoolExecutor(8) as threads:
            list(threads.map(lambda guest: self.db.update(lambda tx: book(tx, guest)), "abcdefgh"))
        self.assertEqual(len(list(self.db.scan(self.prefix))), 3)


class UnknownOutcomeTest(ClusterTest):
    def pay_once(self, tx: Transaction) -> None:
        receipt, paid = tx.get_many([self.key("receipt"), self.key("paid")])
        if receipt is None:
            tx.put(self.key("receipt"), "")
            tx.put(self.key("paid"), str(int(paid or 0) + 1))

    def test_an_update_is_not_repeated(self) -> None:
        db = self.connect(self.proxy(Exchange.forward, Exchange.lose_response).url)
        self.assertRaises(flotilla.OutcomeUnknown, db.update, self.pay_once)

    def test_an_idempotent_update_runs_again(self) -> None:
        for fault in (Exchange.lose_response, Exchange.hang_up, Exchange.freeze):
            with self.subTest(fault.__name__):
                self.db.update(lambda tx: tx.delete_range(self.prefix))
                self.connect(self.proxy(Exchange.forward, fault).url, timeout=4).update(self.pay_once, idempotent=True)
                self.assertEqual(self.db.get(self.key("paid")), b"1")

    def test_a_later_error_does_not_promise_that_nothing_was_written(self) -> None:
        proxy = self.proxy(Exchange.forward, Exchange.lose_response, fail("permission_denied", 403))
        self.assertRaises(flotilla.OutcomeUnknown, self.connect(proxy.url).update, self.pay_once, idempotent=True)

    def test_an_exception_of_a_later_run_does_not_promise_that_either(self) -> None:
        def register(tx: Transaction) -> None:
            if tx.get(self.key("name")) is not None:
                raise KeyError
            tx.put(self.key("name"), "")

        with self.assertRaises(flotilla.OutcomeUnknown) as caught:
            self.connect(self.proxy(Exchange.forward, Exchange.lose_response).url).update(register, idempotent=True)
        self.assertIsInstance(caught.exception.__cause__, KeyError)
