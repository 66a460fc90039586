"""Saves the messages of a NATS topic as JSON Lines, or publishes such a file to a new topic.

Usage: messages.py save|publish URL TOPIC FILE
"""

import asyncio
import base64
import json
import sys
from pathlib import Path
from typing import Any

import nats  # type: ignore[import-not-found]


async def save(jetstream: Any, topic: str, file: Path) -> None:
    state = (await jetstream.stream_info(topic)).state
    with file.open("w") as lines:
        for sequence in range(state.first_seq, state.last_seq + 1):
            message = await jetstream.get_msg(topic, sequence)
            body = base64.b64encode(message.data).decode()
            print(json.dumps({"subject": message.subject, "headers": message.headers, "body": body}), file=lines)


async def publish(jetstream: Any, topic: str, file: Path) -> None:
    await jetstream.add_stream(name=topic, subjects=[f"{topic}.>"])
    for line in file.read_text().splitlines():
        message = json.loads(line)
        await jetstream.publish(message["subject"], base64.b64decode(message["body"]), headers=message["headers"])


async def main() -> None:
    action, url, topic, file = sys.argv[1:]
    client = await nats.connect(url)
    await {"save": save, "publish": publish}[action](client.jetstream(), topic, Path(file))
    await client.close()


if __name__ == "__main__":
    asyncio.run(main())
