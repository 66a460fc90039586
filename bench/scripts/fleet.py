"""The processor time of a hub whose store has many copies, each in a process of its own.

`cargo xtask bench fleet [COPIES[+nodes] | USERS/CONNECTED]...` runs it with the path of the program. With `+nodes`,
the copies may reach each other, so the hub announces each one to all others. A case
`USERS/CONNECTED` measures a node with a store for each user instead, whose replicas run in Node.
"""

import json
import resource
import subprocess
import sys
import time
from contextlib import ExitStack, chdir
from pathlib import Path
from tempfile import TemporaryDirectory

from processes import free_port, memory_mb, processor_ms, start

IDLE_S = 20
WRITES = 10
MEETING_S_MAX = 120
CASES = ["100", "1000", "100+nodes", "1000+nodes", "10/10", "10000/1000"]
SECRET = "a-secret-that-only-this-benchmark-uses"
DRIVER = Path(__file__).resolve().with_name("users.mjs")


def output(*command: str) -> str:
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout


def meet(client: list[str], copies: int) -> None:
    """Waits until each copy has acknowledged all changes."""
    end = time.monotonic() + MEETING_S_MAX
    while time.monotonic() < end:
        time.sleep(1)
        peers = json.loads(output(*client, "feeds", "//field", "--json"))["peers"]
        if sum(peer["known"] and not peer["behind"] for peer in peers) == copies:
            return
    sys.exit(f"{copies} copies are not in sync after {MEETING_S_MAX} s")


def measure(stack: ExitStack, program: str, copies: int, reach: str) -> None:
    url, lines = f"ws://127.0.0.1:{free_port()}", ""
    for name in map(str, range(copies)):
        Path(name).mkdir()
        key = output(program, "key", f"--identity={name}/identity").strip()
        lines += f"{key}=copy{name}/main write {reach} field\n"
    Path("keys").write_text(lines)
    serve = ["env", "RUST_LOG=error", program, "serve", "--store=field=replicated"]
    as_hub = [*serve, "--data=hub", "--access=keys", f"--listen={url}"]
    client = [program, f"--via={url}", f"--timeout={MEETING_S_MAX}s"]
    hub, _ = start(stack, *as_hub)
    for name in map(str, range(copies)):
        own = [f"--name=copy{name}/main", f"--data={name}", "--listen=ws://127.0.0.1:0"]
        start(stack, *serve, *own, f"--connect={url}")
    meet(client, copies)
    # The last routes are announced meanwhile.
    time.sleep(copies / 80 if reach else 0)

    before = processor_ms(hub.pid)
    time.sleep(IDLE_S)
    idle, before = (processor_ms(hub.pid) - before) / IDLE_S, processor_ms(hub.pid)
    for number in range(WRITES):
        output(*client, "set", "//field/n", str(number))
        time.sleep(copies / 1_000)
    meet(client, copies)
    write = (processor_ms(hub.pid) - before) / WRITES
    print(
        f"{copies} copies {reach}: {memory_mb(hub.pid):.0f} MB, "
        f"{idle:.1f} ms for an idle second, {write:.1f} ms for a write",
        flush=True,
    )

    hub.kill()
    hub.wait()
    began, (hub, _) = time.monotonic(), start(stack, *as_hub)
    meet(client, copies)
    took = time.monotonic() - began
    print(
        f"  {processor_ms(hub.pid):.0f} ms for their return, within {took:.0f} s",
        flush=True,
    )


def measure_users(stack: ExitStack, program: str, users: str, connected: str) -> None:
    jwt = Path("jwt")
    jwt.touch(mode=0o600)
    jwt.write_text(
        f"issuer bench\naudience bench\nsecret {SECRET}\nwrite tech-{{sub}}\n"
    )
    output(program, "key", "--identity=root.key")
    port = free_port()
    template = f"--store=tech-*=replicated,max={2 * int(users) + 1000}"
    own = ["--data=hub", "--root-key=root.key", "--listen=ws://127.0.0.1:0", template]
    serve = ["env", "RUST_LOG=error", program, "serve", *own]
    hub, _ = start(stack, *serve, f"--http={port}", "--http-jwt=jwt")
    driver = [f"http://127.0.0.1:{port}", str(hub.pid), SECRET, users, connected]
    subprocess.run(["node", DRIVER, *driver], check=True)

    hub.kill()
    hub.wait()
    began, (hub, _) = time.monotonic(), start(stack, *serve)
    print(f"  {time.monotonic() - began:.1f} s for a start", flush=True)


if __name__ == "__main__":
    _, files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    for case in sys.argv[2:] or CASES:
        count, reach = case.partition("+")[::2]
        with TemporaryDirectory() as folder, chdir(folder), ExitStack() as processes:
            if "/" in case:
                measure_users(processes, sys.argv[1], *case.split("/", 1))
            else:
                measure(processes, sys.argv[1], int(count), reach)
