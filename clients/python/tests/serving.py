"""A node for tests: the program in `$DHLRS`, on free ports of loopback."""

import os
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from ports import free_port

WAIT_S_MAX = 60
_POLL_S = 0.02


class Node:
    """Runs `dhlrs serve` with these arguments, in a temporary folder that has these files."""

    def __init__(self, *arguments, files=None, listen="ws://127.0.0.1:0"):
        self._listen = listen
        self._program = str(Path(os.environ["DHLRS"]).resolve())
        self._arguments = arguments
        self._folder = tempfile.TemporaryDirectory()
        self.folder = Path(self._folder.name)
        for name, text in (files or {}).items():
            (self.folder / name).write_text(text)
            (self.folder / name).chmod(0o600)
        self.url = f"http://127.0.0.1:{free_port()}"
        self.start()

    def start(self, *more):
        """Starts the node. After `kill`, it has the same HTTP port again."""
        out = self.folder / "out"
        listeners = ["--listen", self._listen, "--http", self.url.removeprefix("http://")]
        arguments = [*self._arguments, *more]
        if not any(word.startswith(("--data", "--cluster", "--config")) for word in arguments):
            arguments.append("--memory")
        with out.open("w") as stdout, (self.folder / "log").open("a") as stderr:
            self._process = subprocess.Popen(
                [self._program, "serve", *listeners, *arguments],
                cwd=self.folder,
                stdin=subprocess.DEVNULL,
                stdout=stdout,
                stderr=stderr,
            )
        if logs := os.environ.get("DHLRS_TEST_LOGS"):
            # The runner prints these logs after a failure.
            os.link(self.folder / "log", Path(logs) / f"{self._process.pid}.log")
        deadline = time.monotonic() + WAIT_S_MAX
        while self.is_running() and time.monotonic() < deadline:
            lines = out.read_text().split("\n")[:-1]
            urls = [line.split()[-1] for line in lines if line.startswith("ready ")]
            if urls and urls[-1].startswith("http"):
                self.ws_url, self.url = urls[0], urls[-1].rstrip("/")
                return
            time.sleep(_POLL_S)
        self.kill()
        raise RuntimeError(f"the node has not started:\n{self.log()}")

    def run(self, *arguments):
        """Runs a command of the command line against this node, and returns its output."""
        command = [self._program, "--via", self.ws_url, *arguments]
        return subprocess.check_output(command, cwd=self.folder, text=True, timeout=WAIT_S_MAX)

    def is_running(self):
        return self._process.poll() is None

    def log(self):
        return (self.folder / "log").read_text()

    def send_signal(self, number):
        self._process.send_signal(number)

    def kill(self):
        self._process.kill()
        self._process.wait()

    def close(self):
        self.kill()
        self._folder.cleanup()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()


def wait_until(is_true, what):
    deadline = time.monotonic() + WAIT_S_MAX
    while not is_true():
        if time.monotonic() > deadline:
            raise TimeoutError(f"no {what} within {WAIT_S_MAX} s")
        time.sleep(_POLL_S)


def cluster(stack, *more):
    """Three members that `stack` closes. They hold the store `main`."""
    urls = [f"ws://127.0.0.1:{free_port()}" for _ in range(3)]
    arguments = ["--cluster", "main", "--data", "data", *more, *(f"--peer={url}" for url in urls)]

    def start(url):
        return stack.enter_context(Node(*arguments, listen=url))

    with ThreadPoolExecutor(len(urls)) as pool:
        return list(pool.map(start, urls))
