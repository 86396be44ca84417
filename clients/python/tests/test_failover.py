import select
import socket
import threading
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import flotilla
from cluster import DEADLINE, ClientTest
from server import Exchange, Step, fail

WITHOUT_EFFECT = [fail("unavailable"), fail("timeout"), fail("canceled")]
UNKNOWN: dict[str, Step] = {
    "the gateway's code": fail("outcome_unknown", 500),
    "no response": Exchange.hang_up,
    "a cut response": Exchange.cut_response,
    "a proxy's error": lambda exchange: exchange.respond(503, b"no upstream"),
    "a proxy's page": lambda exchange: exchange.respond(200, b"<html>"),
    "a proxy's JSON": lambda exchange: exchange.respond(200, b"{}"),
}


class FailoverTest(ClientTest):
    def refusing_url(self) -> str:
        reserved = self.enterContext(socket.socket())
        reserved.bind(("127.0.0.1", 0))
        return f"http://127.0.0.1:{reserved.getsockname()[1]}"

    def test_a_write_without_effect_moves_on_and_the_client_stays(self) -> None:
        servers = [self.serve(step) for step in WITHOUT_EFFECT] + [self.serve()]
        db = self.connect(self.refusing_url(), *(server.url for server in servers))
        self.assertEqual([db.put("k", "v"), db.put("k", "v")], [7, 7])
        self.assertEqual([len(server.queries) for server in servers], [1, 1, 1, 2])

    def test_only_a_read_is_repeated_after_an_unknown_outcome(self) -> None:
        for name, step in UNKNOWN.items():
            with self.subTest(name):
                server = self.serve(step, step)
                db = self.connect(server.url)
                self.assertRaises(flotilla.OutcomeUnknown, db.increment, "k")
                self.assertEqual(len(server.queries), 1)
                self.assertEqual(db.get("k"), b"1")

    def test_a_write_is_not_repeated_without_the_time_for_an_outcome(self) -> None:
        def time_out(exchange: Exchange) -> None:
            exchange.server.stopped.wait(2)
            fail("timeout")(exchange)

        self.assertRaises(flotilla.Unavailable, self.connect(self.serve(then=time_out).url, timeout=3.9).put, "k", "v")

    def test_a_final_error_is_not_repeated(self) -> None:
        classes = {
            "permission_denied": flotilla.PermissionDenied,
            "invalid_request": flotilla.InvalidRequest,
            "too_old": flotilla.TooOld,
            "a_later_code": flotilla.FlotillaError,
        }
        for code, error_class in classes.items():
            with self.subTest(code), self.assertRaises(error_class) as caught:
                self.connect(self.serve(fail(code, 400)).url).get("k")
            self.assertEqual((type(caught.exception), caught.exception.code), (error_class, code))

    def test_a_call_gives_up(self) -> None:
        self.assertRaises(flotilla.Unavailable, self.connect(self.refusing_url(), timeout=0.2).put, "k", "v")
        frozen = self.serve(then=Exchange.freeze)
        self.assertRaises(flotilla.Unavailable, self.connect(frozen.url, timeout=0.2).get, "k")

    def test_a_frozen_gateway_leaves_a_read_time_for_another(self) -> None:
        db = self.connect(self.serve(then=Exchange.freeze).url, self.serve().url, timeout=3)
        self.assertEqual(db.get("k"), b"1")

    def test_a_frozen_gateway_costs_only_one_write(self) -> None:
        frozen, healthy = self.serve(then=Exchange.freeze), self.serve()
        db = self.connect(frozen.url, healthy.url, timeout=1)
        self.assertRaises(flotilla.OutcomeUnknown, db.put, "k", "v")
        self.assertEqual(healthy.queries, [])
        self.assertEqual(db.put("k", "v"), 7)

    def test_a_connection_is_reused_until_the_server_closes_it(self) -> None:
        server = self.serve()
        db = self.connect(server.url)
        db.put("k", "v")
        db.put("k", "v")
        self.assertEqual(len(server.connections), 1)

        server.disconnect()
        idle_socket = db._gateways.sites.pools[0]._idle[0][0].sock
        self.assertTrue(select.select([idle_socket], [], [], DEADLINE)[0])
        self.assertEqual(db.put("k", "v"), 7)

    def test_old_and_inherited_connections_are_not_reused(self) -> None:
        server = self.serve()
        db = self.connect(server.url)
        db.put("k", "v")
        with mock.patch("flotilla._pool._IDLE_SECONDS", 0):
            db.put("k", "v")
        with mock.patch("os.getpid", return_value=-1):
            db.put("k", "v")
        self.assertEqual(len(server.connections), 3)

    def test_the_pool_is_bounded(self) -> None:
        all_connected = threading.Barrier(3, timeout=DEADLINE)

        def meet(exchange: Exchange) -> None:
            all_connected.wait()
            exchange.succeed()

        db = self.connect(self.serve(then=meet).url)
        with mock.patch("flotilla._pool._MAX_IDLE", 2), ThreadPoolExecutor(3) as threads:
            list(threads.map(db.get, "abc"))
        self.assertEqual(len(db._gateways.sites.pools[0]._idle), 2)

    def test_close_ends_the_retries(self) -> None:
        server = self.serve(then=fail("unavailable"))
        db = self.connect(server.url, timeout=2 * DEADLINE)
        with ThreadPoolExecutor() as threads:
            call = threads.submit(db.get, "k")
            self.wait_until(lambda: server.queries)
            db.close()
            self.assertRaisesRegex(flotilla.FlotillaError, "closed", call.result, DEADLINE)
