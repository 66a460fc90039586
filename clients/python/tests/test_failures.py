"""Tokens, proxies, and answers that are lost or not those of a node."""

import asyncio
import contextlib
import io
import os
import socket
import ssl
import subprocess
import tempfile
import threading
from unittest import mock

import httpx
from cases import Case
from serving import Node

import dhlrs
from dhlrs._proxies import proxy_of

TOKEN = "a-token-for-the-tests"


class Failures(Case):
    def store(self, url, **options):
        return self.closing(dhlrs.connect(url, retry_s=0, **options)).store("main")

    def test_a_lost_answer_to_a_write_is_an_unknown_outcome_and_is_not_repeated(self):
        url, requests = self.mock((200, "application/json", "1"), None)
        with self.fails("outcome_unknown", None):
            self.store(url).update("n", lambda n: n + 1)
        sent = [(request.command, request.headers["If-Match"]) for request in requests]
        self.assertEqual(sent, [("GET", None), ("PUT", '"a1/7"')])

    def test_a_lost_answer_to_an_async_write_is_an_unknown_outcome(self):
        url, requests = self.mock(None)

        async def add():
            async with dhlrs.connect_async(url, retry_s=0) as client:
                await client.store("main").add("n", 1)

        with self.fails("outcome_unknown", None):
            asyncio.run(add())
        self.assertEqual(len(requests), 1)

    def test_a_write_that_is_refused_as_unsupported_is_not_sent_again(self):
        refusal = '{"error":{"kind":"unsupported","message":"no","hint":null}}'
        url, requests = self.mock((409, "application/json", refusal))
        with self.fails("unsupported", 409):
            self.closing(dhlrs.connect(url)).store("main").add("n", 1)
        self.assertEqual(["Idempotency-Key" in request.headers for request in requests], [True])

    def test_a_lost_answer_to_a_read_has_changed_nothing(self):
        with self.fails("unreachable", None):
            self.store(self.mock(None)[0]).get("n")

    def test_a_write_without_a_connection_has_changed_nothing(self):
        node = self.closing(Node())
        node.kill()
        with self.fails("unreachable", None):
            self.store(node.url).set("n", 1)

    def test_the_page_of_a_gateway_leaves_a_write_unknown_and_is_no_missing_value(self):
        pages = [(status, "text/html", "<p>no</p>") for status in (502, 404, 200)]
        store = self.store(self.mock(*pages)[0])
        with self.fails("outcome_unknown", 502):
            store.set("n", 1)
        with self.fails("bad_answer", 404):
            store.get("n")
        with self.fails("bad_answer", 200):
            next(store.watch())

    def test_loopback_bypasses_the_proxy_of_the_environment(self):
        node = self.closing(Node())
        proxy, requests = self.mock((502, "text/html", ""))
        with mock.patch.dict(os.environ, {"http_proxy": proxy, "no_proxy": ""}):
            for url in (node.url, node.url.replace("127.0.0.1", "localhost")):
                self.assertEqual(self.store(url).get(), {})
        self.assertEqual(requests, [])

    def test_no_proxy_is_read_as_by_curl(self):
        for host, exempt, is_direct in [
            ("172.20.1.9", "db.example, 172.16.0.0/12", True),
            ("172.32.1.9", "172.16.0.0/12,1.9", False),
            ("172.20.1.9", "fc00::/7 [::1],172.20.1.9", True),
            ("[fd12::7]", "fc00::/7", True),
            ("[fd12::7]", "[fd12::7]", True),
            ("[2001:db8::7]", "fc00::/7,0.0.0.0/0", False),
            ("db.depot.example", "DEPOT.example.", True),
            ("depot.example.", ".depot.example", True),
            ("mydepot.example", "depot.example,10.0.0.0/8", False),
            ("depot.example:7480", "depot.example:7480", True),
            ("depot.example:7480", "depot.example:80", False),
            ("depot.example", "*", True),
            *((host, "", True) for host in ["127.1", "[::1]", "[::ffff:127.0.0.1]", "a.localhost"]),
        ]:
            with mock.patch.dict(os.environ, all_proxy="gate:3128", NO_PROXY=exempt, clear=True):
                proxy = proxy_of(httpx.URL(f"http://{host}"))
            self.assertEqual(proxy, None if is_direct else "http://gate:3128", (host, exempt))

    def test_each_node_has_its_own_way_for_requests_and_streams(self):
        node = self.closing(Node())
        proxy, requests = self.mock(*2 * [(502, "text/html", "")])
        urls = ["http://depot.invalid:7480", node.url]
        with mock.patch.dict(os.environ, http_proxy=proxy, no_proxy="fc00::/7"):
            store, watched = (self.closing(dhlrs.connect(urls)).store("main") for _ in range(2))
        self.assertEqual(store.get(), {})
        with self.assertLogs("dhlrs"):
            self.assertEqual(next(self.closing(watched.watch())).value, {})
        self.assertEqual(
            [request.headers["Host"] for request in requests], 2 * ["depot.invalid:7480"]
        )

    def certificate(self):
        """The path of a file with a certificate for localhost, and its key."""
        file = self.closing(tempfile.NamedTemporaryFile())  # noqa: SIM115
        make = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes"
        make += " -subj /CN=depot -addext subjectAltName=DNS:localhost -keyout - -out -"
        subprocess.run(make.split(), stdout=file, stderr=subprocess.DEVNULL, check=True)
        return file.name

    def tls_server(self, certificate, verify_mode):
        """Answers each request with the number 7. Returns its URL."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate)
        context.verify_mode = verify_mode
        listener = self.closing(socket.create_server(("127.0.0.1", 0)))

        def serve():
            while True:
                # The duplicate keeps the socket open, so that no reset overtakes an alert.
                plain = self.closing(listener.accept()[0]).dup()
                with contextlib.suppress(OSError), context.wrap_socket(plain, True) as link:
                    link.recv(4096)
                    link.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\n7")

        threading.Thread(target=serve, daemon=True).start()
        return f"https://localhost:{listener.getsockname()[1]}"

    def test_the_variable_for_certificates_counts_on_loopback(self):
        certificate = self.certificate()
        with mock.patch.dict(os.environ, SSL_CERT_FILE=certificate):
            self.assertEqual(self.store(self.tls_server(certificate, ssl.CERT_NONE)).get("n"), 7)

    def test_a_write_whose_tls_handshake_fails_has_changed_nothing(self):
        async def write(url, tls, content):
            async with dhlrs.connect_async(url, retry_s=0, tls=tls) as client:
                await client.store("main").attach("label", content)

        certificate = self.certificate()
        url = self.tls_server(certificate, ssl.CERT_REQUIRED)
        # First the client refuses the server, and then the server the client.
        for tls in (None, ssl.create_default_context(cafile=certificate)):
            # A file goes through httpx.
            for content in (bytes, io.BytesIO):
                with self.subTest(tls=tls, content=content), self.fails("unreachable", None):
                    self.store(url, tls=tls).attach("label", content(b"fragile"))
                with self.subTest(tls=tls, content=content), self.fails("unreachable", None):
                    asyncio.run(write(url, tls, content(b"fragile")))

    def test_a_token_is_sent_with_requests_and_streams(self):
        files = {"tokens": f"{TOKEN} write main/orders\n"}
        node = self.closing(Node("--http-tokens", "tokens", files=files))
        store = self.store(node.url, token=TOKEN)
        store.set("orders", 1)
        self.assertEqual(next(self.closing(store.watch("orders"))).value, 1)
        with self.fails("denied", None):
            next(store.watch("prices"))
        with self.assertRaises(dhlrs.Error) as caught:
            self.store(node.url).get("orders")
        self.assertEqual(caught.exception.status, 401)

    def test_a_token_with_a_line_end_is_refused_and_not_printed(self):
        with self.assertRaises(ValueError) as caught:
            dhlrs.connect("http://127.0.0.1:1", token=f"{TOKEN}\n")
        self.assertNotIn(TOKEN, str(caught.exception))
