"""Reads a topic from its beginning with the stock client of its broker, as a program does that knows nothing of dhlrs."""

import asyncio
import sys
from collections.abc import Iterator
from typing import NamedTuple
from urllib.parse import urlsplit


class Record(NamedTuple):
    key: str
    body: bytes | None
    attributes: dict[str, str]
    """The CloudEvents attributes, without what the broker puts before their names."""


async def of_nats(url: str, topic: str) -> list[Record]:
    import nats

    client = await nats.connect(url)
    # A cluster may place a new consumer on a server that has just been killed, and then gives no answer.
    for left in reversed(range(12)):
        try:
            subscription = await client.jetstream().subscribe(f"{topic}.>", ordered_consumer=True)
            break
        except nats.errors.TimeoutError:
            if not left:
                raise
    records: list[Record] = []
    while True:
        try:
            message = await subscription.next_msg(timeout=2)
        except nats.errors.TimeoutError:
            break
        attributes = {name.removeprefix("ce-"): value for name, value in (message.headers or {}).items()}
        body = None if attributes.get("type") == "dhlrs.remove" else message.data
        records.append(Record(message.subject.removeprefix(f"{topic}."), body, attributes))
    await client.close()
    return records


def of_redis(url: str, topic: str) -> Iterator[Record]:
    import redis

    after = "-"
    client = redis.Redis.from_url(url)
    while records := client.xrange(topic, min=after, count=1000):
        for _, fields in records:
            body = fields.pop(b"data", None)
            attributes = {name.decode(): value.decode() for name, value in fields.items()}
            yield Record(attributes.get("subject", ""), body, attributes)
        after = "(" + records[-1][0].decode()


def of_kafka(server: str, topic: str) -> Iterator[Record]:
    from confluent_kafka import Consumer, KafkaError, TopicPartition

    settings = {"bootstrap.servers": server, "group.id": "fold", "enable.partition.eof": True}
    consumer = Consumer({**settings, "auto.offset.reset": "earliest"})
    partitions = consumer.list_topics(topic, timeout=30).topics[topic].partitions
    consumer.assign([TopicPartition(topic, partition, 0) for partition in partitions])
    open_partitions = set(partitions)
    while open_partitions:
        message = consumer.poll(30)
        if message is None:
            sys.exit("the broker is silent")
        if (error := message.error()) is not None:
            if error.code() != KafkaError._PARTITION_EOF:
                sys.exit(str(error))
            open_partitions.discard(message.partition())
            continue
        headers = message.headers() or []
        attributes = {name.removeprefix("ce_"): value.decode() for name, value in headers}
        yield Record((message.key() or b"").decode(), message.value(), attributes)
    consumer.close()


def read(url: str, topic: str) -> Iterator[Record]:
    address = urlsplit(url)
    match address.scheme:
        case "nats":
            return iter(asyncio.run(of_nats(url, topic)))
        case "redis":
            return of_redis(url, topic)
        case _:
            return of_kafka(address.netloc, topic)
