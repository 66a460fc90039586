"""Documents as JSON, which comes back as it was written."""

import contextlib
import re
from collections.abc import Mapping
from typing import Any

from . import _values

_TAG = re.compile(r"\$+(dec|dt|b64|f|file)")
"""The node takes an object with one such key for a value or a file.

So a key of the user gets one more $.
"""
_AS_IS = {str, int, bool, type(None)}


def encode(document: Any) -> Any:
    if type(document) in _AS_IS:
        return document
    if isinstance(document, (dict, Mapping)):
        return {_encode_key(key, member): encode(member) for key, member in document.items()}
    if isinstance(document, list | tuple):
        return [encode(item) for item in document]
    fields = _values.members_of(document)
    return _values.encode_scalar(document) if fields is None else encode(fields)


def _encode_key(key: object, member: object) -> str:
    label = _values.checked_label(key)
    if "$" not in label or not _TAG.fullmatch(label):
        return label
    is_file = label == "$file" and isinstance(member, Mapping) and type(member.get("hash")) is str
    return label if is_file else "$" + label


def decode(json: Any) -> Any:
    if isinstance(json, list):
        return [decode(item) for item in json]
    if not isinstance(json, dict):
        return json
    if len(json) == 1 and any(isinstance(json.get(tag), str) for tag in _values.TAGS):
        # It can also be an ordinary object with such a key.
        with contextlib.suppress(ValueError, ArithmeticError):
            return _values.decode(json)
    return {
        key.replace("$$", "$", 1) if "$" in key and _TAG.fullmatch(key) else key: decode(member)
        for key, member in json.items()
    }
