"""Queries in all stores with a prefix, and moves between stores."""

import asyncio

from cases import Case
from serving import Node

import dhlrs


def places(found):
    return [(row.store, row.label) for row in found.rows]


class SeveralStores(Case):
    def setUp(self):
        super().setUp()
        self.node = self.closing(Node("--store", "tech-a=replicated", "--store", "tech-b"))
        self.connection = self.closing(dhlrs.connect(self.node.url))
        self.connection.store("tech-a").set("orders.o1", {"due": 2})
        self.connection.store("tech-b").set("orders.o2", {"due": 1})

    def test_a_live_query_shows_a_move(self):
        self.connection.store("tech-a").attach("orders.o1.photo", b"photo")
        results = self.closing(self.connection.store("tech-*").follow("orders.*", sort="due"))
        self.assertEqual(places(next(results)), [("tech-b", "o2"), ("tech-a", "o1")])
        self.connection.store("tech-a").move("orders.o1", store="tech-b")
        found = next(results)
        self.assertEqual(places(found), [("tech-b", "o2"), ("tech-b", "o1")])
        photo = found.rows[1].value["photo"]["$file"]
        fetched = self.connection.store("tech-b").fetch("orders.o1.photo", hash=photo["hash"])
        self.assertEqual(fetched, b"photo")
        with self.fails("usage", 400):
            self.connection.store("tech-*").get("orders")

    def test_concurrent_queries_page_across_stores(self):
        async def read():
            async with dhlrs.connect_async(self.node.url) as connection:
                store = connection.store("tech-*")
                pages = await asyncio.gather(*(store.query("orders.*", limit=1) for _ in range(3)))
                return [*pages, await store.query("orders.*", after=pages[0].after)]

        first, second = [("tech-a", "o1")], [("tech-b", "o2")]
        self.assertEqual([places(page) for page in asyncio.run(read())], [first] * 3 + [second])
