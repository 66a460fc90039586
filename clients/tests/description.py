"""Validates responses against `/openapi.json`, more strictly than a generic validator.

A read can return a user's document, so its `anyOf` accepts everything. This module picks the
alternative by `x-when`. It also rejects undocumented fields, which the published schemas allow.
"""

import json
import re
from collections.abc import Iterator
from typing import Any
from urllib.parse import parse_qsl, unquote, urlsplit

import jsonschema_rs

Json = Any
# These options make a read a query even if their value is `false`.
QUERY_OPTIONS = {"where", "args", "sort", "desc", "limit", "fields", "count", "after"}


class Description:
    def __init__(self, document: Json) -> None:
        self.document = json.loads(json.dumps(document), object_hook=_closed)
        self._validators: dict[str, Any] = {}

    def resolve(self, item: Json) -> Json:
        if "$ref" not in item:
            return item
        *_, kind, name = item["$ref"].split("/")
        return self.document["components"][kind][name]

    def operations(self) -> Iterator[tuple[str, str, Json]]:
        for template, item in self.document["paths"].items():
            for method in item.keys() - {"parameters"}:
                yield method.upper(), template, item[method]

    def operation(self, method: str, url: str) -> Json:
        for own_method, template, operation in self.operations():
            pattern = re.sub(r"\{\w+\}", "[^/]+", re.sub(r"\{(path|file)\}", ".+", template))
            if own_method == method and re.fullmatch(pattern, urlsplit(url).path):
                return operation
        raise AssertionError(f"{method} {url} is not described")

    def response(self, operation: Json, status: int) -> Json:
        responses = operation["responses"]
        return self.resolve(responses.get(str(status)) or responses[f"{status // 100}XX"])

    def validate(self, schema: Json, url: str, value: Json) -> Json:
        """Returns the alternative of the schema that applies to this URL."""
        schema = _alternative(schema, url)
        errors = self.errors(schema, value)
        assert not errors, f"the response to {url} contradicts {schema}: {errors}"
        return schema

    def errors(self, schema: Json, value: Json) -> list[str]:
        key = json.dumps(schema)
        if key not in self._validators:
            whole = {**schema, "components": self.document["components"]}
            self._validators[key] = jsonschema_rs.Draft202012Validator(whole, validate_formats=True)
        errors = self._validators[key].iter_errors(value)
        return [f"{error.instance_path}: {error.message}" for error in errors]

    def names_in(self, schema: Json, value: Json) -> Iterator[str]:
        """The names of the schemas that the parts of a valid value are instances of."""
        parts = [(own, value) for own in schema.get("anyOf", []) if not self.errors(own, value)]
        if "$ref" in schema:
            yield schema["$ref"].split("/")[-1]
            parts.append((self.resolve(schema), value))
        if isinstance(value, dict):
            fields, other = schema.get("properties", {}), schema.get("additionalProperties")
            parts += [(fields.get(name, other), own) for name, own in value.items()]
        if isinstance(value, list):
            parts += zip(schema.get("prefixItems", [schema.get("items")] * len(value)), value)
        for part_schema, part in parts:
            if isinstance(part_schema, dict):
                yield from self.names_in(part_schema, part)


def options_of(url: str) -> dict[str, str]:
    return dict(parse_qsl(urlsplit(url).query, keep_blank_values=True))


def _alternative(schema: Json, url: str) -> Json:
    alternatives = schema.get("anyOf", [])
    if not any("x-when" in own for own in alternatives):
        return schema
    options = options_of(url)
    used = {name for name in options if options[name] != "false" or name in QUERY_OPTIONS}
    unescaped = re.sub(r"\\.", "_", unquote(urlsplit(url).path))
    if re.search(r"[./]\*\*?($|[./])", unescaped.partition("?")[0]):
        used.add("*")
    return next(own for own in alternatives if "x-when" not in own or used & set(own["x-when"]))


def _closed(item: dict[str, Json]) -> Json:
    return {"additionalProperties": False, **item} if "properties" in item else item
