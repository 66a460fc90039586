"""The Python side of `ordering.py`. Usage: burst.py WRITES.json URL…"""

import asyncio
import json
import sys
from pathlib import Path

import dhlrs


async def main(writes, urls):
    async with dhlrs.connect_async(urls, retry_s=45) as connection:
        store = connection.store("main")
        await asyncio.gather(
            *(getattr(store, method)(*rest, reason=reason) for reason, method, *rest in writes)
        )


if __name__ == "__main__":
    asyncio.run(main(json.loads(Path(sys.argv[1]).read_text()), sys.argv[2:]))
