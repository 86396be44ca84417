"""Creates a client from URLs or from a client folder."""

import ipaddress
import os
import re
import ssl
import tomllib
from pathlib import Path
from urllib.parse import urlsplit

from ._budget import jitter
from ._client import Client
from ._errors import FlotillaError
from ._gateways import Gateways
from ._pool import Pool
from ._wire import Duration, Json, to_seconds

FilePath = str | os.PathLike[str]


def connect(*urls: str, token: str | None = None, ca_file: FilePath | None = None, keyspace: str | None = None,
            timeout: Duration = 30) -> Client:
    """Return a client of the gateways at the URLs, such as "https://10.0.0.1:8379". The first call connects.

    `ca_file` replaces the system's certificate authorities. The default keyspace is that of the token. A call gives up
    after `timeout`, which should exceed the 20 seconds for which a gateway may work on a request.
    """
    if not urls or not all(isinstance(url, str) for url in urls):
        raise _invalid('give the URL of each gateway as an argument, such as connect("http://127.0.0.1:8379")')

    uses_tls = any(url.strip().lower().startswith("https:") for url in urls)
    if ca_file is not None and not uses_tls:
        raise _invalid("ca_file needs URLs that begin with https://")
    tls = _trust(ca_file) if uses_tls else None
    pools = [_pool(url, tls) for url in urls]

    if token is not None:
        token = token.strip()
        if not re.fullmatch(r"[!-~]+", token):
            raise _invalid("the token is empty, or has a space or a character that is not ASCII: copy it again")
        for pool in pools:
            if pool.tls is None and not _is_loopback(pool.host):
                raise _invalid(f"the token would reach {pool.address} unencrypted: use https://")
    return _client(pools, [], token, keyspace, timeout)


def connect_dir(path: FilePath | None = None, *, keyspace: str | None = None, timeout: Duration = 30) -> Client:
    """Return a client for a folder of `flotilla app add`, by default the folder in FLOTILLA_CLIENT_DIR.

    `keyspace` overrides the folder's keyspace. `timeout` works as in `connect`. If the folder names both sites of a
    pair, the client uses the site that serves.
    """
    path = path or os.environ.get("FLOTILLA_CLIENT_DIR")
    if not path:
        raise _invalid("no client folder is given: name one, or set FLOTILLA_CLIENT_DIR")
    folder = Path(path)
    own_file, other_file = folder / "client.toml", folder / "other-site.toml"
    settings = _read_settings(own_file, "schedulers", "gateways", "keyspace")
    if not settings["gateways"]:
        raise _no_gateways(own_file)
    other_site = _read_settings(other_file, "schedulers", "gateways")["gateways"] if other_file.exists() else []

    tls = _trust(folder / "ca.pem")
    try:
        # Without a password, OpenSSL would wait for one on the terminal if the key is encrypted.
        tls.load_cert_chain(folder / "cert.pem", folder / "key.pem", password="")
    except OSError as error:
        raise _invalid(f"cannot use cert.pem and key.pem in {folder}: {error}; copy the folder again") from None

    pools, other_pools = _tls_pools(settings["gateways"], tls, own_file), _tls_pools(other_site, tls, other_file)
    keyspace = (settings.get("keyspace") or None) if keyspace is None else keyspace
    return _client(pools, other_pools, None, keyspace, timeout)


def _tls_pools(addresses: list[str], tls: ssl.SSLContext, file: Path) -> list[Pool]:
    pools = [_pool(address if "://" in address else f"https://{address}", tls) for address in addresses]
    if any(pool.tls is None for pool in pools):
        raise _invalid(f"a gateway in {file} begins with http://: give only its host and port")
    return pools


def _client(pools: list[Pool], other_site: list[Pool], token: str | None, keyspace: str | None,
            timeout: Duration) -> Client:
    if keyspace is not None and not (isinstance(keyspace, str) and keyspace):
        raise _invalid("the keyspace must be a name: give one, or leave the keyspace out")
    first = jitter.randrange(len(pools))
    return Client(Gateways(pools + other_site, first, token, keyspace, to_seconds(timeout, "timeout")))


def _read_settings(file: Path, *names: str) -> Json:
    try:
        settings = tomllib.loads(file.read_bytes().decode("utf-8-sig"))
    except OSError as error:
        raise _invalid(f"cannot read {file}: {error.strerror}; name a folder of flotilla app add") from None
    except ValueError as error:
        raise _invalid(f"{file} is not TOML: {error}; correct it, or save the file as UTF-8") from None

    # A misspelled "keyspace" would otherwise send the keys elsewhere.
    for name in settings:
        if name not in names:
            raise _invalid(f"{file} has the unknown setting {name!r}: use only {', '.join(names)}")

    gateways = settings.setdefault("gateways", [])
    if not isinstance(gateways, list) or not all(isinstance(address, str) for address in gateways):
        raise _no_gateways(file)
    return settings


def _no_gateways(file: Path) -> FlotillaError:
    return _invalid(f'{file} has no list of gateways: add a line such as gateways = ["10.0.0.1:8379"]')


def _trust(ca_file: FilePath | None) -> ssl.SSLContext:
    try:
        return ssl.create_default_context(cafile=None if ca_file is None else Path(ca_file))
    except OSError as error:
        raise _invalid(f"cannot use the CA file {ca_file}: {error}; give the cluster's ca.pem") from None


def _pool(url: str, tls: ssl.SSLContext | None) -> Pool:
    # The message does not repeat the URL, which may contain a password.
    invalid = _invalid("a gateway's URL must be http:// or https://, a host and a port, such as https://10.0.0.1:8379")
    try:
        parts = urlsplit(url.strip())
        host, port = (parts.hostname or "").encode("idna").decode(), parts.port
    except ValueError:
        raise invalid from None

    has_extras = "@" in parts.netloc or parts.path not in ("", "/") or parts.query or parts.fragment
    if parts.scheme not in ("http", "https") or not re.fullmatch(r"[\w.:%-]+", host) or port == 0 or has_extras:
        raise invalid
    return Pool(host, port or 443, tls) if parts.scheme == "https" else Pool(host, port or 80, None)


def _is_loopback(host: str) -> bool:
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"


def _invalid(message: str) -> FlotillaError:
    return FlotillaError(message, "invalid_config")
