"""An HTTP relay in front of a node, which drops, delays and answers 502.

On a WebSocket, each message counts as a batch, and each fault but a delay ends the connection.
"""

import contextlib
import http.client
import http.server
import itertools
import random
import socket
import threading
import time
from collections import Counter

FAULTS = ["drop request", "drop answer", "502 unsent", "502 applied", "502 applied late", "delay"]
_FAULT_SHARE = 0.12
_DELAY_S_MAX = 0.3
_BAD_GATEWAY = 502, [("Connection", "close"), ("Content-Length", "0")], b""


class Relay(http.server.ThreadingHTTPServer):
    request_queue_size = 512

    def __init__(self, node_url, seed, batch_fault=None, batch_url=None):
        """With `batch_fault`, each batch that has calls gets this fault, and nothing else does."""
        super().__init__(("127.0.0.1", 0), _Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.node = node_url.removeprefix("http://")
        self.random = random.Random(seed)
        # A socket needs so few messages that chance alone may leave a fault out.
        self.first_faults = [fault for kind in FAULTS for fault in (kind, None)]
        self.faults = Counter()
        self.batch_node = (batch_url or node_url).removeprefix("http://")
        self.batch_fault = batch_fault
        self.batch_faults = Counter()
        self.on_request = lambda text: None
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class _Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self):
        self.node = http.client.HTTPConnection(self.server.node)
        self.batch_node = http.client.HTTPConnection(self.server.batch_node)
        with (
            contextlib.closing(self.node),
            contextlib.closing(self.batch_node),
            contextlib.suppress(ConnectionError),
        ):
            super().handle()

    def relay(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        is_batch = self.path.startswith("/v2/batches/") and body != b"[]"
        fault = self.fault_of(self.path + body.decode(), is_batch)
        self.close_connection = fault not in (None, "delay")
        if fault in ("502 unsent", "502 applied late"):
            self.answer(*_BAD_GATEWAY)
        if fault in ("502 unsent", "drop request"):
            return
        if fault in ("delay", "502 applied late"):
            time.sleep(self.server.random.uniform(0, _DELAY_S_MAX))
        answer = self.forward(body)
        if fault == "502 applied":
            self.answer(*_BAD_GATEWAY)
        elif fault in (None, "delay"):
            self.answer(*answer)

    do_POST = do_PUT = do_PATCH = do_DELETE = relay

    def fault_of(self, request, is_batch):
        self.server.on_request(request)
        draw = self.server.random
        fault = draw.choice(FAULTS) if draw.random() < _FAULT_SHARE else None
        with contextlib.suppress(IndexError):
            fault = self.server.first_faults.pop()
        if self.server.batch_fault:
            fault = self.server.batch_fault if is_batch else None
        if is_batch:
            self.server.batch_faults[fault] += 1
        self.server.faults[fault] += 1
        return fault

    def do_GET(self):
        """Relays a WebSocket."""
        self.close_connection = True
        host, port = self.server.batch_node.split(":")
        with contextlib.suppress(OSError), socket.create_connection((host, port)) as node:
            node.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            head = [self.requestline, *(f"{name}: {text}" for name, text in self.headers.items())]
            node.sendall("\r\n".join([*head, "", ""]).encode())
            is_muted = threading.Event()
            answers = threading.Thread(target=self.pass_answers, args=[node, is_muted], daemon=True)
            answers.start()
            try:
                self.pass_messages(node, is_muted, answers)
            finally:
                node.shutdown(socket.SHUT_RDWR)

    def pass_messages(self, node, is_muted, answers):
        for frame, text in self.frames():
            fault = self.fault_of(text, "\t" in text)
            if fault in ("502 unsent", "drop request"):
                return
            if fault not in (None, "delay"):
                is_muted.set()
            if fault == "502 applied late":
                self.connection.shutdown(socket.SHUT_RDWR)
            if fault in ("delay", "502 applied late"):
                time.sleep(self.server.random.uniform(0, _DELAY_S_MAX))
            node.sendall(frame)
            if is_muted.is_set():
                answers.join(1)
                return

    def pass_answers(self, node, is_muted):
        with contextlib.suppress(OSError):
            while (piece := node.recv(1 << 16)) and not is_muted.is_set():
                self.connection.sendall(piece)
            self.connection.shutdown(socket.SHUT_RDWR)

    def frames(self):
        """Each frame of the client, with its text. The frames of these tests are below 64 KiB."""
        while len(head := self.rfile.read(2)) == 2:
            length = self.rfile.read(2) if head[1] == 0xFE else b""
            mask = self.rfile.read(4)
            payload = self.rfile.read(int.from_bytes(length) or head[1] & 0x7F)
            text = bytes(byte ^ key for byte, key in zip(payload, itertools.cycle(mask)))
            yield head + length + mask + payload, text.decode(errors="replace")

    def forward(self, body):
        headers = {name: text for name, text in self.headers.items() if name.lower() != "host"}
        node = self.batch_node if self.path.startswith("/v2/batches/") else self.node
        try:
            node.request(self.command, self.path, body, headers)
            answer = node.getresponse()
            return answer.status, answer.getheaders(), answer.read()
        except (OSError, http.client.HTTPException):
            return _BAD_GATEWAY

    def answer(self, status, headers, body):
        self.send_response_only(status)
        for name, text in headers:
            self.send_header(name, text)
        self.end_headers()
        self.wfile.write(body)
