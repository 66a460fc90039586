"""A WSGI application that uses its connections before gunicorn forks."""

import asyncio
import os

import dhlrs

URL = os.environ["NODE_URL"]
blocking = [opener(URL).store("main") for opener in (dhlrs.connect, dhlrs.Client)]
awaited = [opener(URL).store("main") for opener in (dhlrs.connect_async, dhlrs.AsyncClient)]


def read(path):
    values = [store.get(path) for store in blocking]
    values += [asyncio.run(store.get(path)) for store in awaited]
    return [*values, next(blocking[0].follow(path))]


read("seats")


def application(environ, start_response):
    values = read(["seats", environ["PATH_INFO"].lstrip("/")])
    start_response("200 OK", [])
    return [repr(values).encode()]
