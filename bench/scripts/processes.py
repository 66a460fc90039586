"""Child processes of benchmarks, and their cost. For Linux."""

import atexit
import socket
import subprocess
import sys
import time
from contextlib import ExitStack, suppress
from pathlib import Path
from tempfile import TemporaryDirectory


def start(stack: ExitStack, *command: str) -> tuple[subprocess.Popen[str], str]:
    """A process, and its first line."""
    process = spawn(stack, *command)
    return process, next(iter(process.stdout or []), "") or sys.exit(f"{command} fails")


def spawn(stack: ExitStack, *command: str) -> subprocess.Popen[str]:
    process = stack.enter_context(
        subprocess.Popen(
            command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True
        )
    )
    stack.callback(process.kill)
    return process


def disk_folder(stack: ExitStack, program: str) -> Path:
    """A temporary folder beside the program, because `/tmp` may be in memory."""
    beside = Path(program).resolve().parent
    return Path(stack.enter_context(TemporaryDirectory(dir=beside)))


def written_bytes(pid: int) -> int:
    """The bytes that the process has sent to disks, in whole pages, without a file system's journal."""
    return int(Path(f"/proc/{pid}/io").read_text().split("write_bytes:")[1].split()[0])


def processor_ms(pid: int) -> float:
    threads = Path(f"/proc/{pid}/task").glob("*/schedstat")
    return sum(int(thread.read_text().split()[0]) for thread in threads) / 1e6


def family_ms(pid: int) -> float:
    """The processor time of a process and its living descendants, with their ended threads."""
    total, pids = 0.0, [pid]
    while pids:
        pid = pids.pop()
        with suppress(OSError):
            # The clock that `clock_getcpuclockid` returns on Linux.
            total += time.clock_gettime(~pid << 3 | 2) * 1e3
            for children in Path(f"/proc/{pid}/task").glob("*/children"):
                with suppress(OSError):
                    pids += map(int, children.read_text().split())
    return total


def memory_mb(pid: int, field: str = "VmRSS") -> float:
    status = Path(f"/proc/{pid}/status").read_text()
    return int(status.split(f"{field}:")[1].split()[0]) / 1e3


def free_port() -> int:
    """A port that the system assigns to no other socket while this process runs.

    A bound socket that never listens holds it. A server with `SO_REUSEADDR` can listen there.
    """
    reservation = socket.socket()
    atexit.register(reservation.close)
    reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    reservation.bind(("127.0.0.1", 0))
    return int(reservation.getsockname()[1])


def start_redis(stack: ExitStack, *options: str) -> tuple[int, int]:
    """The id of the process, and its port."""
    port = free_port()
    own = ["--bind", "127.0.0.1", "--port", str(port), "--save", ""]
    server, _ = start(stack, "redis-server", *own, *options)
    next(line for line in server.stdout or [] if "Ready to accept" in line)
    return server.pid, port


def start_synced_redis(stack: ExitStack, folder: Path) -> tuple[int, int]:
    """A Redis that syncs each write before it answers."""
    log = ["--dir", str(folder), "--appendonly", "yes", "--appendfsync", "always"]
    return start_redis(stack, *log)
