"""A WSGI application that uses its connections before gunicorn forks."""

import asyncio
import os

import dhlrs

URL = os.environ["NODE_URL"]
blocking = dhlrs.connect(URL).store("main")
awaited = dhlrs.connect_async(URL).store("main")


def read(path):
    return [blocking.get(path), asyncio.run(awaited.get(path)), next(blocking.follow(path))]


read("seats")


def application(environ, start_response):
    values = read(["seats", environ["PATH_INFO"].lstrip("/")])
    start_response("200 OK", [])
    return [repr(values).encode()]
