"""Sends commands to a topic with the stock client of its broker. Every 50th one is wrong.

Usage: send.py URL TOPIC FIRST COUNT. Command N sets orders.oK to N, where K is N modulo 100.
"""

import asyncio
import sys
import uuid
from collections.abc import Iterator
from urllib.parse import urlsplit


def commands(first: int, count: int) -> Iterator[tuple[str, bytes]]:
    for number in range(first, first + count):
        body = b"{" if number % 50 == 0 else str(number).encode()
        yield f"orders.o{number % 100}", body


async def to_nats(url: str, topic: str, first: int, count: int) -> None:
    import nats

    client = await nats.connect(url)
    stream = client.jetstream()
    for key, body in commands(first, count):
        # During an election the stream does not answer. The id keeps a repeated command from being stored twice.
        headers = {"Nats-Msg-Id": str(uuid.uuid4())}
        for left in reversed(range(30)):
            try:
                await stream.publish(f"{topic}.{key}", body, headers=headers)
                break
            except (nats.js.errors.NoStreamResponseError, nats.errors.TimeoutError):
                if not left:
                    raise
                await asyncio.sleep(1)
    await client.close()


def to_redis(url: str, topic: str, first: int, count: int) -> None:
    import redis

    client = redis.Redis.from_url(url)
    for key, body in commands(first, count):
        client.xadd(topic, {"subject": key, "data": body})


def to_kafka(server: str, topic: str, first: int, count: int) -> None:
    from confluent_kafka import Producer

    producer = Producer({"bootstrap.servers": server, "enable.idempotence": True})
    errors: list[object] = []
    for key, body in commands(first, count):
        producer.produce(topic, key=key, value=body, on_delivery=lambda error, _: errors.append(error))
    # `flush` counts only the commands that still wait, not those that have failed.
    waiting = producer.flush(60)
    failed = [error for error in errors if error is not None]
    if waiting or failed:
        sys.exit(f"{waiting + len(failed)} commands were not acknowledged: {failed[:1]}")


def main() -> None:
    url, topic, first, count = sys.argv[1:]
    address = urlsplit(url)
    numbers = (int(first), int(count))
    match address.scheme:
        case "nats":
            asyncio.run(to_nats(url, topic, *numbers))
        case "redis":
            to_redis(url, topic, *numbers)
        case _:
            to_kafka(address.netloc, topic, *numbers)


if __name__ == "__main__":
    main()
