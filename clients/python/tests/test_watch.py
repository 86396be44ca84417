import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest import mock

import flotilla
from cluster import DEADLINE, ClientTest, ClusterTest
from flotilla import Delete, Event, Put, Reset, Resolved
from server import Exchange, Step, fail, stream

END = {"event": "error", "code": "too_old", "error": "as scripted"}
RESET = {"event": "reset", "start": "a", "end": "z"}


def put(key: str, commit_ts: int, **more: Any) -> dict[str, Any]:
    return {"event": "put", "key": key, "value": "", "commit_ts": str(commit_ts), **more}


def mark(timestamp: int) -> dict[str, Any]:
    return {"event": "resolved", "position": f"1:{timestamp}:k3"}


def describe(event: Event) -> str:
    if isinstance(event, (Put, Delete)):
        return f"{event.key.decode()}{event.commit_ts}"
    return "reset" if isinstance(event, Reset) else f"mark{event.position.split(':')[1]}"


class ResumeTest(ClientTest):
    def follow(self, *script: Step, **options: Any) -> str:
        """Return the events of a watch of the scripted streams, which a final error ends."""
        self.server = self.serve(*script, then=stream(END))
        events = []
        with self.assertRaises(flotilla.TooOld):
            for event in self.connect(self.server.url).watch(**options):
                events.append(describe(event))
        return " ".join(events)

    def test_each_change_arrives_once_and_before_the_mark_that_covers_it(self) -> None:
        events = self.follow(
            stream(mark(1), put("a", 2), put("b", 4), mark(3), put("a", 5), tail=b'data: {"event":"res'),
            fail("unavailable"),
            stream(put("b", 4), {"event": "error", "code": "unavailable", "error": "stopping"}),
            stream(put("a", 5), {"event": "a_later_kind"}, put("b", 4), mark(5)),
        )
        self.assertEqual(events, "mark1 a2 mark3 a5 b4 mark5")
        since = [query.get("since") for query in self.server.queries]
        self.assertEqual(since, [None, "1:3:k3", "1:3:k3", "1:3:k3", "1:5:k3"])

    def test_contents_are_not_held_back_and_begin_again_until_their_mark(self) -> None:
        contents = [RESET, put("a", 1, contents=True)]
        events = self.follow(stream(*contents), stream(*contents, mark(2)), contents=True)
        self.assertEqual(events, "reset a1 reset a1 mark2")
        self.assertEqual(["contents" in query for query in self.server.queries], [True, True, False])

    def test_a_full_buffer_delivers_early_and_drops_the_repeats(self) -> None:
        self.enterContext(mock.patch("flotilla._events._MAX_HELD_BYTES", 0))
        events = self.follow(
            stream(put("a", 2), put("a", 4), mark(3)),
            stream(put("b", 4), put("a", 4), put("a", 5)),
            since="1:1",
        )
        self.assertEqual(events, "a2 a4 mark3 b4 a5")

    def test_a_reset_keeps_its_place_among_the_changes(self) -> None:
        first = [put("a", 2), RESET, put("a", 2, contents=True)]
        events = self.follow(stream(*first), stream(*first, mark(3)), since="1:1")
        self.assertEqual(events, "a2 reset a2 reset a2 mark3")

    def test_a_change_is_repeated_after_older_contents(self) -> None:
        self.enterContext(mock.patch("flotilla._events._MAX_HELD_BYTES", 0))
        events = self.follow(stream(put("a", 4)), stream(RESET, put("a", 2, contents=True), put("a", 4)), since="1:1")
        self.assertEqual(events, "a4 reset a2 a4")

    def test_a_silent_stream_is_replaced(self) -> None:
        self.enterContext(mock.patch("flotilla._watch._SILENCE_SECONDS", 0.5))
        self.assertEqual(self.follow(stream(mark(1), then=Exchange.freeze), stream(mark(2))), "mark1 mark2")

    def test_only_a_watch_that_has_begun_outlasts_the_timeout(self) -> None:
        server = self.serve(then=fail("unavailable"))
        self.assertRaises(flotilla.Unavailable, self.connect(server.url, timeout=0.2).watch)

        self.enterContext(mock.patch("flotilla._watch._RESUME_SECONDS", 0.1))
        self.assertEqual(self.follow(stream(mark(1)), *[fail("unavailable")] * 8), "mark1")

    def test_another_thread_ends_a_watch(self) -> None:
        for close_client in (False, True):
            with self.subTest(close_client=close_client), ThreadPoolExecutor() as threads:
                server = self.serve(stream(mark(1), then=Exchange.freeze) if close_client else Exchange.freeze)
                db = self.connect(server.url, timeout=10 * DEADLINE)
                watch = db.watch(since="1:1")
                rest = threads.submit(lambda: list(watch))
                self.wait_until(lambda: server.queries)

                close = db.close if close_client else watch.close
                close()
                self.assertLessEqual(len(rest.result(DEADLINE)), 1)
                self.assertEqual(len(server.queries), 1)


class WatchTest(ClusterTest):
    def read_up_to(self, watch: flotilla.Watch, commit_ts: int) -> tuple[list[Event], str]:
        timer = threading.Timer(DEADLINE, watch.close)
        timer.start()
        self.addCleanup(timer.cancel)

        events: list[Event] = []
        for event in watch:
            if not isinstance(event, Resolved):
                events.append(event)
            elif int(event.position.split(":")[1]) >= commit_ts:
                return events, event.position
        self.fail("the mark has not arrived")

    def test_a_watch_begins_before_it_is_read_and_resumes_at_a_position(self) -> None:
        key = self.prefix + b"\xff"
        with self.db.watch(self.prefix) as watch:
            written = self.db.put(key, b"\x00")
            events, position = self.read_up_to(watch, written)
        self.assertEqual(events, [Put(key, b"\x00", written)])

        self.fill("another")
        deleted = self.db.delete(key)
        with self.db.watch(key=key, since=position) as watch:
            self.assertEqual(self.read_up_to(watch, deleted)[0], [Delete(key, deleted)])

    def test_contents(self) -> None:
        written = self.db.put(self.key("b"), "1", ttl=600)
        entry = self.db.entry(self.key("b"))
        assert entry is not None
        with self.db.watch(start=self.key("a"), end=self.key("c"), contents=True) as watch:
            events, _ = self.read_up_to(watch, written)
        existing = Put(entry.key, b"1", written, entry.deadline, contents=True)
        self.assertEqual(events, [Reset(self.key("a"), self.key("c")), existing])
