"""A holder for `cluster/holders.rs` of dhlrs-cli. Usage: holder.py NAME TTL_S URL…"""

import sys
import time
from pathlib import Path

import dhlrs

name, ttl_s, *urls = sys.argv[1:]
shop = dhlrs.connect(urls).store("shop")
while not Path("stop").exists():
    with shop.lock("locks.till", ttl_s=int(ttl_s)) as lock:
        count = shop.get("count") + 1
        while Path(f"{name}.stay").exists():
            Path(f"{name}.stays").touch()
            time.sleep(0.1)
        shop.set("count", count, only_if=lock)
        with Path("turns").open("a") as turns:
            turns.write(f"{name} {count} {lock.token}\n")
