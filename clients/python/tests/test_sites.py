import json
import os
import threading
from concurrent.futures import ThreadPoolExecutor
from itertools import islice
from typing import Any
from unittest import mock

import flotilla
from cluster import DEADLINE, ClientTest, few_attempts
from flotilla._lock import _put_if_absent
from server import Exchange, Server, Step, fail, stream
from test_watch import RESET, describe, mark, put

LONG = 20 * DEADLINE  # With this timeout, a call that waits for a hung gateway fails its test.


def reply(**fields: Any) -> Step:
    return lambda exchange: exchange.respond(200, json.dumps({"position": "1:7"} | fields).encode())


def found(value: Any) -> list[dict[str, Any]]:
    return [{"found": True, "value": value, "commit_ts": "5", "deadline": "2100-01-01T00:00:00Z"}]


class Site(Server):
    """A gateway that runs its steps only for requests that fit its promotion. A standby has no promotion."""

    def __init__(self, promotion: int | None, *steps: Step) -> None:
        super().__init__(then=self.admit)
        self.promotion = promotion
        self.steps = list(steps)
        self.hangs = False
        self.probed = threading.Event()
        self.choices: list[str] = []
        self.served: list[bytes] = []

    def admit(self, exchange: Exchange) -> None:
        choice = exchange.headers["Flotilla-Promotion"]
        self.choices.append(choice)
        if self.hangs:
            exchange.freeze()
        elif self.promotion is None or choice not in ("any", str(self.promotion)):
            fail("not_serving")(exchange)
        else:
            self.served.append(exchange.body)
            (self.steps.pop(0) if self.steps else reply(succeeded=True, results=found("1"), commit_ts="7"))(exchange)

    def probe(self, exchange: Exchange) -> None:
        self.probed.set()
        if self.hangs:
            exchange.freeze()
        else:
            exchange.respond(503 if self.promotion is None else 200, b"")


class SitesTest(ClientTest):
    def setUp(self) -> None:
        self.threads = self.enterContext(ThreadPoolExecutor())
        self.east, self.west = self.site(0), self.site(None)
        self.db = self.connect(self.east.url, self.west.url, timeout=LONG)

    def site(self, promotion: int | None, *steps: Step) -> Site:
        site = Site(promotion, *steps)
        self.addCleanup(site.close)
        return site

    def switch(self) -> None:
        self.east.promotion, self.west.promotion = None, 1

    def switch_and_hang_up(self, exchange: Exchange) -> None:
        self.switch()
        exchange.hang_up()

    def test_a_write_waits_for_the_promotion(self) -> None:
        self.db.get("k")
        self.east.promotion = None
        write = self.threads.submit(self.db.put, "k", "v")
        self.wait_until(lambda: len(self.west.choices) > 1)
        self.switch()
        self.assertEqual(write.result(DEADLINE), 7)
        self.assertEqual((self.east.choices[:2], self.west.choices[-2:]), (["any", "0"], ["0", "1"]))
        self.assertEqual((len(self.east.served), len(self.west.served)), (1, 1))

    def test_an_old_site_is_never_used_again(self) -> None:
        self.west.promotion = 1
        db = self.connect(self.west.url, self.east.url)
        db.get("k")
        self.west.close()
        with few_attempts(), self.assertRaises(flotilla.NotServing) as caught:
            db.put("k", "v")
        self.assertEqual((caught.exception.code, self.east.served), ("not_serving", []))

    def test_an_outage_of_the_site_that_serves_is_not_reported_as_a_switch(self) -> None:
        self.east.steps = [fail("unavailable")] * 100
        with few_attempts(), self.assertRaises(flotilla.Unavailable) as caught:
            self.db.get("k")
        self.assertEqual(caught.exception.code, "unavailable")

    def test_hung_gateways_do_not_hide_the_new_site(self) -> None:
        lost = [self.east, self.site(0), self.site(0)]
        db = self.connect(*(site.url for site in lost), self.west.url, timeout=LONG)
        db.get("k")
        for site in lost:
            site.hangs = True
        read, write = self.threads.submit(db.get, "k"), self.threads.submit(db.put, "k", "v")
        self.wait_until(lambda: len(self.east.choices) == 3)

        self.west.promotion = 1
        self.assertEqual(read.result(DEADLINE), b"1")
        self.assertRaises(flotilla.OutcomeUnknown, write.result, DEADLINE)
        self.assertEqual((len(self.west.served), lost[1].choices, lost[2].choices), (1, [], []))

    def test_a_silent_gateway_is_skipped_until_it_responds_again(self) -> None:
        second = self.site(0)
        second.hangs = True

        def stop_after_the_probe(exchange: Exchange) -> None:
            second.probed.wait(DEADLINE)
            self.east.promotion = None
            exchange.hang_up()

        self.east.steps = [stop_after_the_probe]
        db = self.connect(self.east.url, second.url, self.west.url, timeout=LONG)
        read = self.threads.submit(db.get, "k")
        self.wait_until(lambda: len(self.west.choices) > 1)
        self.assertEqual(second.choices, [])
        second.hangs = False
        self.assertEqual(read.result(DEADLINE), b"1")

    def test_only_the_site_that_serves_can_reject_a_call(self) -> None:
        for code in ("permission_denied", "failed_precondition"):
            with self.subTest(code):
                standby = self.serve(then=fail(code, 403))
                self.east.steps = [fail("unavailable"), Exchange.succeed, fail(code, 403)]
                db = self.connect(standby.url, self.east.url)
                self.assertEqual(db.put("k", "v"), 7)
                self.assertRaisesRegex(flotilla.FlotillaError, "^as scripted", db.put, "k", "v")
                self.assertEqual(len(standby.queries), 2)

    def test_a_cluster_without_promotions_rejects_a_call_while_a_gateway_is_down(self) -> None:
        self.east.close()
        db = self.connect(self.serve(then=fail("permission_denied", 403)).url, self.east.url)
        self.assertRaises(flotilla.PermissionDenied, db.get, "k")

    def test_an_unknown_write_is_not_sent_to_the_new_site(self) -> None:
        self.east.steps = [self.switch_and_hang_up]
        self.assertRaises(flotilla.OutcomeUnknown, self.db.update, lambda tx: tx.put("k", "v"))
        self.assertEqual(self.west.choices, [])

    def test_an_idempotent_update_that_fails_at_the_new_site_stays_unknown(self) -> None:
        self.east.steps, self.west.steps = [self.switch_and_hang_up], [fail("invalid_request", 400)]
        self.assertRaises(flotilla.OutcomeUnknown, self.db.update, lambda tx: tx.put("k", "v"), idempotent=True)
        self.assertEqual(len(self.west.served), 1)

    def test_a_transaction_runs_again_whole(self) -> None:
        for reads_again in (False, True):
            def copy(tx: flotilla.Transaction) -> bytes | None:
                value = tx.get("a")
                self.switch()
                if reads_again:
                    tx.get("b")
                tx.put("c", value or b"")
                return value

            with self.subTest(reads_again=reads_again):
                self.setUp()
                self.west.steps = [reply(succeeded=True, results=found("west"))]
                self.assertEqual(self.db.update(copy), b"west")
                self.assertEqual(len(self.west.served), 2 + reads_again)

    def test_a_scan_does_not_continue_at_the_new_site(self) -> None:
        self.east.steps = [reply(pairs=[{"key": "a", "value": "", "commit_ts": "5"}], next_page_token="b")]
        self.west.steps = [reply(pairs=[])]
        entries = self.db.scan()
        next(entries)
        self.switch()
        self.assertRaises(flotilla.SiteChanged, next, entries)
        self.assertEqual(self.west.served, [])

    def test_a_watch_continues_with_a_reset(self) -> None:
        def hang(exchange: Exchange) -> None:
            self.east.hangs, self.west.promotion = True, 1
            exchange.freeze()

        def go_on(exchange: Exchange) -> None:
            self.west.promotion, self.east.steps = 1, [fail("unavailable")]
            self.db.get("k")
            exchange.wfile.write(f"data: {json.dumps(mark(9))}\n\n".encode())
            exchange.freeze()

        self.enterContext(mock.patch("flotilla._watch._PROBE_SECONDS", 0.1))
        for ending in (self.switch_and_hang_up, hang, go_on):
            with self.subTest(ending.__name__):
                self.setUp()
                self.east.steps = [stream(mark(1), put("a", 8), then=ending)]
                self.west.steps = [Exchange.succeed] if ending is go_on else []
                self.west.steps.append(stream(RESET, put("b", 2, contents=True), put("a", 3), mark(9)))
                watch = self.db.watch(since="1:1")
                events = self.threads.submit(lambda: " ".join(map(describe, islice(watch, 5))))
                self.assertEqual(events.result(DEADLINE), "mark1 reset b2 a3 mark9")
                self.assertEqual((self.west.queries[-1]["contents"], "since" in self.west.queries[-1]), ("true", False))

    def test_only_a_promoted_site_replaces_a_foreign_position_by_a_reset(self) -> None:
        self.east.steps = [fail("failed_precondition", 409)]
        self.assertRaisesRegex(flotilla.FlotillaError, "as scripted", next, self.db.watch(since="2:1"))

        self.switch()
        self.west.steps = [fail("failed_precondition", 409), stream(RESET)]
        self.assertIsInstance(next(self.db.watch(since="2:1")), flotilla.Reset)
        self.assertNotIn("since", self.west.queries[-1])

    def test_a_lock_is_lost_when_any_call_learns_of_the_switch(self) -> None:
        lock = self.db.lock("l", ttl=LONG)
        self.switch()
        self.db.get("k")
        self.assertTrue(lock.lost.wait(DEADLINE))
        self.assertRaisesRegex(flotilla.LockLost, "promoted", lock.release)
        self.assertEqual(len(self.west.served), 1)

    def test_no_step_of_a_lock_reaches_the_new_site(self) -> None:
        for step in ("renewal", "update", "release"):
            with self.subTest(step):
                self.setUp()
                with self.assertRaisesRegex(flotilla.LockLost, "promoted"), self.db.lock("l", ttl=4) as lock:
                    self.switch()
                    if step == "renewal":
                        lock.lost.wait(DEADLINE)
                    elif step == "update":
                        lock.update(lambda tx: tx.put("k", "v"))
                self.assertEqual(self.west.served, [])

    def test_the_new_site_settles_neither_an_acquisition_nor_a_release(self) -> None:
        def show_the_copy(exchange: Exchange) -> None:
            reply(succeeded=False, results=found(json.loads(self.east.served[0])["success"][0]["value"]))(exchange)

        self.east.steps, self.west.steps = [self.switch_and_hang_up], [show_the_copy]
        self.assertRaises(flotilla.LockHeld, self.db.lock, "l", wait=0)

        self.setUp()
        lock = self.db.lock("l", ttl=LONG)
        self.east.steps = [self.switch_and_hang_up]
        self.assertRaises(flotilla.OutcomeUnknown, lock.release)
        self.assertEqual(self.west.served, [])

    def test_a_waiter_outlasts_the_timeout_and_acquires_at_the_new_site(self) -> None:
        def demote(exchange: Exchange) -> None:
            self.east.promotion = None
            fail("not_serving")(exchange)

        self.enterContext(mock.patch("flotilla._lock._WATCH_SECONDS", 0.1))
        rounds = self.enterContext(mock.patch("flotilla._lock._put_if_absent", wraps=_put_if_absent))
        self.east.steps = [reply(succeeded=False, results=found("another holder")), demote]
        waiter = self.threads.submit(self.connect(self.east.url, self.west.url, timeout=1).lock, "l")
        self.wait_until(lambda: waiter.done() or rounds.call_count > 2)
        self.switch()
        waiter.result(DEADLINE).release()
        self.assertEqual(len(self.west.served), 2)

    def test_a_rehearsal_avoids_the_site_that_serves(self) -> None:
        with mock.patch.dict(os.environ, FLOTILLA_REHEARSAL="1"):
            db = self.connect(self.east.url, self.serve().url)
        self.assertEqual(db.put("k", "v"), 7)
        self.assertEqual((self.east.choices, self.east.served), (["rehearsal"], []))

        with mock.patch.dict(os.environ, FLOTILLA_REHEARSAL="yes"):
            self.assertRaisesRegex(flotilla.FlotillaError, "must be 1", self.connect, self.east.url)
