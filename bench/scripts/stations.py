"""A gateway and its centre, of dhlrs or of Mosquitto. The readings of 50 sensors take turns, and count up."""

import getpass
import os
import shutil
import socket
import struct
import subprocess
import sys
import time
from abc import ABC, abstractmethod
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from threading import Thread

from processes import free_port, spawn, start
from slow_line import SlowLine

SENSORS = 50
ROUND_TRIP_S = 0.6
WAIT_S_MAX = 120
POLL_S = 0.01


def wait(event: str, has_happened: Callable[[], bool]) -> None:
    deadline = time.monotonic() + WAIT_S_MAX
    while not has_happened():
        if time.monotonic() > deadline:
            sys.exit(f"not within {WAIT_S_MAX} s: {event}")
        time.sleep(POLL_S)


class Progress:
    """The number of readings so far, by a command that prints the values of the last sensor."""

    def __init__(self, stack: ExitStack, *command: str) -> None:
        self.readings = 0
        self._process = spawn(stack, *command)
        Thread(target=self._read, daemon=True).start()

    def _read(self) -> None:
        for line in self._process.stdout or []:
            if line.strip() != "null":
                self.readings = int(float(line)) + 1


class Station(ABC):
    gateway_pid: int
    line: SlowLine
    at_gateway: Progress
    at_centre: Progress
    written = 0

    def write(self, readings: int) -> None:
        for number in range(self.written, self.written + readings):
            self._set(f"s{number % SENSORS}", f"{number}.25")
        self.written += readings

    def wait_for(self, progress: Progress) -> None:
        wait("all readings arrive", lambda: progress.readings == self.written)

    @abstractmethod
    def _set(self, sensor: str, value: str) -> None: ...


class Forward(Station):
    def __init__(self, stack: ExitStack, folder: Path, program: str, kind: str) -> None:
        def serve(name: str, *options: str) -> tuple[int, str]:
            own = [
                f"--name={name}/main",
                f"--data={folder / name}",
                "--listen=ws://127.0.0.1:0",
            ]
            node, ready = start(stack, program, "serve", *own, *options)
            return node.pid, ready.split()[-1]

        _, centre = serve("centre", "--store=plant")
        self.line = SlowLine(int(centre.rsplit(":", 1)[1]), ROUND_TRIP_S)
        self.gateway_pid, gateway = serve(
            "gateway",
            f"--store=plant={kind}",
            f"--connect=ws://127.0.0.1:{self.line.port}",
            "--forward=plant/**=centre/main/plant",
        )
        follow = [program, "get", "--follow", f"//plant/now.s{SENSORS - 1}", "--via"]
        self.at_gateway = Progress(stack, *follow, gateway)
        self.at_centre = Progress(stack, *follow, centre)
        command = [program, "set", "--stdin", "--via", gateway]
        self._writer = stack.enter_context(
            subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True
            )
        )
        stack.callback(self._writer.kill)

    def _set(self, sensor: str, value: str) -> None:
        print(f"//plant/now.{sensor}\t{value}", file=self._writer.stdin, flush=True)


class Bridge(Station):
    """Readings have QoS 1. They are retained, so that both brokers hold the present values, as stores do."""

    def __init__(self, stack: ExitStack, folder: Path, *settings: str) -> None:
        _, centre = start_mosquitto(stack, folder / "centre")
        self.line = SlowLine(centre, ROUND_TRIP_S)
        self.gateway_pid, gateway = start_mosquitto(
            stack,
            folder / "gateway",
            *settings,
            "connection centre",
            f"address 127.0.0.1:{self.line.port}",
            "topic plant/# out 1",
            "cleansession false",
            "restart_timeout 1",
        )
        follow = [
            installed("mosquitto_sub"),
            "-h",
            "127.0.0.1",
            "-t",
            f"plant/now/s{SENSORS - 1}",
            "-p",
        ]
        self.at_gateway = Progress(stack, *follow, str(gateway))
        self.at_centre = Progress(stack, *follow, str(centre))
        # `mosquitto_pub` takes only one topic, so this class speaks MQTT 3.1.1 itself.
        self._socket = stack.enter_context(
            socket.create_connection(("127.0.0.1", gateway))
        )
        connect, level, clean_session, keep_alive_s = 0x10, 4, 2, 3_600
        options = struct.pack(">BBH", level, clean_session, keep_alive_s)
        self._ask(connect, mqtt_text("MQTT") + options + mqtt_text("sensors"))

    def _set(self, sensor: str, value: str) -> None:
        publish_retained_qos_1, packet_id = 0x33, b"\0\1"
        self._ask(
            publish_retained_qos_1,
            mqtt_text(f"plant/now/{sensor}") + packet_id + value.encode(),
        )

    def _ask(self, kind: int, body: bytes) -> None:
        """Sends a packet of under 128 bytes, and waits for its acknowledgement, which has four."""
        self._socket.sendall(bytes([kind, len(body)]) + body)
        if not self._socket.recv(4, socket.MSG_WAITALL):
            sys.exit("Mosquitto has closed the connection")


def mqtt_text(text: str) -> bytes:
    return struct.pack(">H", len(text)) + text.encode()


def installed(name: str) -> str:
    """The path of a program of Mosquitto. Its package is not installed unasked, because that starts a service."""
    return shutil.which(name, path=f"{os.environ['PATH']}:/usr/sbin") or sys.exit(
        f"this benchmark needs `{name}`: install Debian's mosquitto and mosquitto-clients"
    )


def start_mosquitto(stack: ExitStack, folder: Path, *settings: str) -> tuple[int, int]:
    """The id of the process, and its port."""
    port = free_port()
    common = [
        f"user {getpass.getuser()}",
        f"listener {port} 127.0.0.1",
        "allow_anonymous true",
        "set_tcp_nodelay true",
        "persistence true",
        f"persistence_location {folder}/",
        "max_inflight_messages 0",
        "max_queued_messages 1000000",
    ]
    folder.mkdir()
    file = folder / "mosquitto.conf"
    file.write_text("\n".join([*common, *settings, ""]))
    broker = spawn(stack, installed("mosquitto"), "-c", str(file))

    def is_listening() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    wait("Mosquitto listens", is_listening)
    return broker.pid, port
