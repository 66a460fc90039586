"""The proxy that the environment names for a node."""

import ipaddress
import socket
from typing import Any
from urllib.request import getproxies

import httpx

_LOOPBACK = ("localhost", "127.0.0.0/8", "::1", "0.0.0.0", "::")


def proxy_of(url: httpx.URL) -> str | None:
    """`None`: the client connects directly. httpx's own choice knows no address ranges."""
    proxies = getproxies()
    proxy = proxies.get(url.scheme) or proxies.get("all")
    entries = proxies.get("no", "").lower().replace(",", " ").split()
    # A proxy would see the token, and reach its own loopback.
    if not proxy or any(_covers(entry, url) for entry in [*_LOOPBACK, *entries]):
        return None
    return proxy if "://" in proxy else f"http://{proxy}"


def client_of[Http: (httpx.Client, httpx.AsyncClient)](
    kind: type[Http], settings: dict[str, Any]
) -> Http:
    """Each client needs transports of its own for the `proxies` of the settings."""
    arguments = dict(settings)
    transport: Any = httpx.HTTPTransport if kind is httpx.Client else httpx.AsyncHTTPTransport
    mounts = {
        f"{url.scheme}://{url.netloc.decode()}": proxy
        and transport(settings["verify"], proxy=proxy)
        for url, proxy in arguments.pop("proxies").items()
    }
    return kind(**arguments, mounts=mounts, trust_env=False)


def _covers(entry: str, url: httpx.URL) -> bool:
    """Matches an entry of `NO_PROXY` as curl does. As in httpx, it can have a scheme or a port."""
    port = url.port or (443 if url.scheme == "https" else 80)
    entry = entry.removeprefix(f"{url.scheme}://").removeprefix("all://").removesuffix("/")
    if entry.count(":") == 1 or "]:" in entry:
        entry = entry.removesuffix(f":{port}")
    if entry == "*":
        return True
    address = _address_of(url.host)
    if address is None:
        return f".{url.host.rstrip('.')}".endswith(f".{entry.strip('.')}")
    try:
        return address in ipaddress.ip_network(entry.strip("[]"), strict=False)
    except ValueError:
        return False


def _address_of(host: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
    """`None`: the host is a name. The system also reads forms such as `127.1`."""
    try:
        numeric = socket.getaddrinfo(host, None, flags=socket.AI_NUMERICHOST)[0][4][0]
    except OSError, UnicodeError:
        return None
    address = ipaddress.ip_address(numeric)
    return getattr(address, "ipv4_mapped", None) or address
