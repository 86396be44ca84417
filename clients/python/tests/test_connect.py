import os
import ssl
import subprocess
import tempfile
from pathlib import Path
from typing import Any
from unittest import mock

import flotilla
from cluster import ClientTest, few_attempts, first_gateway_first
from server import Exchange, Server


class ConnectTest(ClientTest):
    def test_a_request_has_the_token_and_the_keyspace(self) -> None:
        headers = []

        def record(exchange: Exchange) -> None:
            headers.append(exchange.headers["Authorization"])
            exchange.succeed()

        server = self.serve(record)
        self.connect(server.url + "/", token=" secret\r\n", keyspace="shop").get("k")
        self.assertEqual((headers, server.queries), (["Bearer secret"], [{"txn": "true", "keyspace": "shop"}]))

    def test_bad_settings_are_rejected_without_their_secrets(self) -> None:
        url = self.serve().url
        cases: list[tuple[list[Any], dict[str, Any], str]] = [
            ([], {}, "URL of each gateway"),
            ([[url]], {}, "URL of each gateway"),
            ([url.removeprefix("http://")], {}, "must be http"),
            ([url + "x"], {}, "must be http"),
            ([url.replace("//", "//ada:secret@")], {}, "must be http"),
            ([url + "/v1"], {}, "must be http"),
            # The client does not know this spelling of the loopback address, so it stands for a remote host.
            ([url.replace("127.0.0.1", "127.1")], {"token": "secret"}, "unencrypted"),
            ([url], {"token": "secret\nmore"}, "copy it again"),
            ([url], {"token": ""}, "empty"),
            ([url], {"keyspace": ""}, "keyspace"),
            ([url], {"ca_file": "ca.pem"}, "https://"),
            ([url.replace("http", "https")], {"ca_file": __file__}, "CA file"),
        ]
        for urls, options, message in cases:
            with self.subTest(urls=urls, options=options):
                with self.assertRaisesRegex(flotilla.FlotillaError, message) as caught:
                    flotilla.connect(*urls, **options)
                self.assertEqual(caught.exception.code, "invalid_config")
                self.assertNotIn("secret", str(caught.exception))


class FolderTest(ClientTest):
    def setUp(self) -> None:
        self.folder = self.new_folder()

    def new_folder(self) -> Path:
        """Return a folder with a self-signed certificate, which serves the CA, the gateway and the client."""
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        command = ("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out cert.pem "
                   f"-subj /CN={folder.name} -addext subjectAltName=IP:127.0.0.1")
        subprocess.run(command.split(), cwd=folder, check=True, capture_output=True)
        (folder / "ca.pem").write_bytes((folder / "cert.pem").read_bytes())
        return folder

    def gateway(self, identity: Path, trusted: Path) -> Server:
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(identity / "cert.pem", identity / "key.pem")
        tls.load_verify_locations(trusted / "ca.pem")
        tls.verify_mode = ssl.CERT_REQUIRED
        return self.serve(tls=tls)

    def write_settings(self, *servers: Server, encoding: str = "utf-8") -> None:
        addresses = [f"127.0.0.1:{server.server_port}" for server in servers]
        text = f"# Läden\r\nschedulers = []\r\ngateways = {addresses}\r\nkeyspace = 'shop'\r\n"
        (self.folder / "client.toml").write_bytes(text.encode(encoding))

    def test_a_folder_in_each_encoding(self) -> None:
        server = self.gateway(self.folder, self.folder)
        for encoding in ("utf-8", "utf-8-sig"):
            self.write_settings(server, encoding=encoding)
            with mock.patch.dict(os.environ, FLOTILLA_CLIENT_DIR=str(self.folder)), flotilla.connect_dir() as db:
                self.assertEqual([db.put("k", "v"), db.put("k", "v")], [7, 7])
        with flotilla.connect_dir(self.folder, keyspace="other") as db:
            db.get("k")

        self.assertEqual([query["keyspace"] for query in server.queries], ["shop"] * 4 + ["other"])
        self.assertEqual(len(server.connections), 3)

    def test_a_folder_in_utf_16_names_the_cause(self) -> None:
        for encoding in ("utf-16", "utf-16-le"):
            (self.folder / "client.toml").write_text("gateways = []", encoding=encoding)
            self.assertRaisesRegex(flotilla.FlotillaError, "save the file as UTF-8", flotilla.connect_dir, self.folder)

    def test_a_folder_names_the_other_site(self) -> None:
        own, other = self.gateway(self.folder, self.new_folder()), self.gateway(self.folder, self.folder)
        self.write_settings(own)
        file = self.folder / "other-site.toml"
        file.write_text(f"schedulers = []\ngateways = ['127.0.0.1:{other.server_port}']")
        with flotilla.connect_dir(self.folder) as db:
            self.assertEqual(db.put("k", "v"), 7)

        file.write_text("keyspace = 'shop'")
        self.assertRaisesRegex(flotilla.FlotillaError, "other-site.toml has", flotilla.connect_dir, self.folder)

    def test_a_bad_folder_names_the_cause(self) -> None:
        with mock.patch.dict(os.environ, FLOTILLA_CLIENT_DIR=""):
            self.assertRaisesRegex(flotilla.FlotillaError, "FLOTILLA_CLIENT_DIR", flotilla.connect_dir)
        self.assertRaisesRegex(flotilla.FlotillaError, "cannot read", flotilla.connect_dir, self.folder)

        (self.folder / "key.pem").unlink()
        address = f"'127.0.0.1:{self.serve().server_port}'"
        cases = {
            "gateways = [": "not TOML",
            "# Läden": "UTF-8",
            f"gateways = {address}": "list of gateways",
            f"gateways = [{address}]\nkeyspce = 'shop'": "keyspce",
            f"gateways = [{address}]": "key.pem",
        }
        for text, message in cases.items():
            (self.folder / "client.toml").write_text(text, encoding="latin-1")
            self.assertRaisesRegex(flotilla.FlotillaError, message, flotilla.connect_dir, self.folder)

    def test_a_failure_of_tls_is_final_unless_another_gateway_works(self) -> None:
        other = self.new_folder()
        cases = [
            ("handshake_failed", self.gateway(other, self.folder)),
            ("certificate_rejected", self.gateway(self.folder, other)),
        ]
        for code, server in cases:
            with self.subTest(code):
                self.write_settings(server)
                with flotilla.connect_dir(self.folder) as db, self.assertRaises(flotilla.FlotillaError) as caught:
                    db.put("k", "v")
                self.assertEqual(caught.exception.code, code)

                self.write_settings(server, self.gateway(self.folder, self.folder))
                with first_gateway_first(), flotilla.connect_dir(self.folder) as db:
                    self.assertEqual(db.put("k", "v"), 7)

    def test_a_client_with_a_token_waits_for_a_gateway_that_is_starting(self) -> None:
        server = self.gateway(self.folder, self.folder)
        with few_attempts(), flotilla.connect(server.url, token="secret", ca_file=self.folder / "ca.pem") as db:
            self.assertRaisesRegex(flotilla.Unavailable, "token enable", db.put, "k", "v")

    def test_a_failure_of_tls_is_not_final_while_another_gateway_is_down(self) -> None:
        down = self.gateway(self.folder, self.folder)
        self.write_settings(self.gateway(self.new_folder(), self.folder), down)
        down.close()
        with few_attempts(), flotilla.connect_dir(self.folder) as db:
            self.assertRaisesRegex(flotilla.Unavailable, "TLS handshake", db.put, "k", "v")
