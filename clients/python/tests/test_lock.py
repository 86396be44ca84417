import time
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import flotilla
from cluster import DEADLINE, ClusterTest
from flotilla import Transaction
from server import Exchange, fail


class LockTest(ClusterTest):
    def setUp(self) -> None:
        super().setUp()
        self.name = self.key("lock")

    def committed_at(self) -> int:
        entry = self.db.entry(self.name)
        return entry.commit_ts if entry else 0

    def write(self, tx: Transaction) -> None:
        tx.put(self.key("work"), "done")

    def test_a_lock_has_one_holder_and_a_token(self) -> None:
        with self.db.lock(self.name, ttl=60) as lock:
            self.assertEqual(lock.token, self.committed_at())
            self.assertRegex(self.db.get(self.name) or b"", rb"/\d+@[0-9a-f]{32}$")
            for wait in (0, 0.2):
                self.assertRaises(flotilla.LockHeld, self.db.lock, self.name, wait=wait)
            lock.update(self.write)

        self.assertEqual([entry.value for entry in self.db.scan(self.prefix)], [b"done"])
        self.assertFalse(lock.lost.is_set())
        self.assertRaisesRegex(flotilla.LockLost, "released", lock.update, self.write)

    def test_a_watch_wakes_a_waiter(self) -> None:
        self.enterContext(mock.patch("flotilla._lock._WATCH_SECONDS", 2 * DEADLINE))
        waiter = self.connect(self.url)
        with ThreadPoolExecutor() as threads, mock.patch("flotilla._lock.Watch", wraps=flotilla.Watch) as watch:
            with self.db.lock(self.name) as first:
                waiting = threads.submit(waiter.lock, self.name)
                self.wait_until(lambda: watch.called)
            with waiting.result(DEADLINE) as second:
                self.assertGreater(second.token, first.token)

    def test_a_key_without_a_deadline_is_no_lock(self) -> None:
        self.db.put(self.name, "data")
        self.assertRaisesRegex(flotilla.FlotillaError, "not a lock", self.db.lock, self.name, wait=0)

    def test_a_renewal_does_not_make_an_update_run_again(self) -> None:
        def outlast_a_renewal(tx: Transaction) -> None:
            self.assertEqual(runs.pop(), "first")
            list(tx.scan(self.prefix))
            entry = tx.entry(self.name)
            self.wait_until(lambda: entry and self.committed_at() > entry.commit_ts)
            self.write(tx)

        runs = ["second", "first"]
        with self.db.lock(self.name, ttl=4) as lock:
            lock.update(outlast_a_renewal)

    def test_the_commits_of_a_holder_run_one_at_a_time(self) -> None:
        def count_overlap(exchange: Exchange) -> None:
            active.append(exchange)
            overlaps.append(len(active))
            exchange.server.stopped.wait(0.02)  # a slow commit, during which the others would arrive
            active.remove(exchange)
            exchange.succeed()

        active: list[Exchange] = []
        overlaps: list[int] = []
        with self.connect(self.serve(then=count_overlap).url).lock(self.name, ttl=600) as lock:
            with ThreadPoolExecutor(8) as threads:
                list(threads.map(lock.update, [self.write] * 8))
        self.assertEqual(overlaps, [1] * 10)

    def test_a_conflict_does_not_end_the_lock(self) -> None:
        def conflict_once(tx: Transaction) -> int:
            count = len(list(tx.scan(self.prefix)))
            if count == 1:
                self.fill("phantom")
            self.write(tx)
            return count

        with self.db.lock(self.name) as lock:
            self.assertEqual(lock.update(conflict_once), 2)

    def test_a_former_holder_neither_writes_nor_releases(self) -> None:
        former = self.db.lock(self.name, ttl=60)
        self.db.delete(self.name)
        with self.db.lock(self.name, ttl=60) as current:
            self.assertRaises(flotilla.LockLost, former.update, self.write)
            self.assertTrue(former.lost.is_set())
            self.assertRaises(flotilla.LockLost, former.release)
            self.assertEqual(self.committed_at(), current.token)
        self.assertIsNone(self.db.get(self.key("work")))

    def test_each_step_notices_a_deleted_key(self) -> None:
        with self.assertRaises(flotilla.LockLost), self.db.lock(self.name, ttl=60):
            self.db.delete(self.name)

        with self.assertRaises(KeyError), self.db.lock(self.name, ttl=60) as lock:
            self.db.delete(self.name)
            self.assertRaises(flotilla.LockLost, lock.update, lambda tx: None)
            raise KeyError

        with self.assertRaisesRegex(flotilla.LockLost, "deleted"), self.db.lock(self.name, ttl=4) as lock:
            self.db.delete(self.name)
            self.assertTrue(lock.lost.wait(DEADLINE))

    def test_a_holder_that_cannot_renew_gives_up_before_the_expiry(self) -> None:
        proxy = self.serve(Exchange.forward, then=Exchange.freeze, upstream=self.url)
        began = time.monotonic()
        lock = self.connect(proxy.url).lock(self.name, ttl=3)
        self.assertTrue(lock.lost.wait(DEADLINE))
        self.assertTrue(2.25 <= time.monotonic() - began < 3)
        self.assertRaisesRegex(flotilla.LockLost, "not renewed", lock.update, self.write)

    def test_renewals_keep_a_lock_even_after_a_slow_acquisition(self) -> None:
        def respond_too_late(exchange: Exchange) -> None:
            exchange.server.stopped.wait(1.6)
            exchange.succeed()

        with self.connect(self.serve(respond_too_late).url).lock(self.name, ttl=2, wait=0) as lock:
            self.assertFalse(lock.lost.wait(2))

    def test_a_renewal_leaves_a_frozen_gateway_in_time(self) -> None:
        proxy = self.serve(Exchange.forward, then=Exchange.freeze, upstream=self.url)
        with self.connect(proxy.url, self.url, timeout=60).lock(self.name, ttl=4) as lock:
            self.wait_until(lambda: self.committed_at() > lock.token)

    def test_lost_responses_of_the_acquisition_and_the_release(self) -> None:
        for fault in (Exchange.lose_response, Exchange.hang_up):
            with self.subTest(fault.__name__):
                db = self.connect(self.proxy(fault, Exchange.forward, fault).url)
                with db.lock(self.name, ttl=60, wait=0) as lock:
                    self.assertEqual(lock.token, self.committed_at())
                self.assertEqual(self.committed_at(), 0)

    def test_an_acquisition_that_stays_unknown(self) -> None:
        db = self.connect(self.proxy(Exchange.lose_response, fail("permission_denied", 403)).url)
        self.assertRaises(flotilla.OutcomeUnknown, db.lock, self.name)
