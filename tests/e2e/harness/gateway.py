"""etcd's JSON gateway, on a node's client port."""

import base64
import contextlib
import json

from harness.http import reply_of
from harness.sanitizers import patient


def b64(data):
    return base64.b64encode(data).decode()


def _request(node, path, body, headers, method, timeout_s):
    connection = node.open_http(node.client_port, timeout_s)
    if body is not None and not isinstance(body, (str, bytes)):
        body = json.dumps(body)
    connection.request(method, path, body, headers or {})
    return connection


def ask(node, path, body=None, headers=None, method="POST", timeout_s=patient(10)):
    """Sends a request (`body`: an object, or text as it is) and returns the whole answer."""
    with contextlib.closing(_request(node, path, body, headers, method, timeout_s)) as connection:
        return reply_of(connection.getresponse())


def get(node, path, body=None, **kwargs):
    """The answer to a call that succeeds."""
    reply = ask(node, path, body, **kwargs)
    assert reply.status == 200, reply
    assert reply.headers["content-type"] == "application/json"
    return reply.json()


class Stream:
    """An answer of any number of messages. Use as a context manager."""

    def __init__(self, node, path, body, headers=None):
        self._connection = _request(node, path, body, headers, "POST", timeout_s=patient(10))
        self._response = self._connection.getresponse()
        assert self._response.status == 200, reply_of(self._response)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._connection.close()
        self._response.close()

    def next(self):
        """The next message, or None at the end. Clients need each to be a chunk of one line."""
        chunk = self._response.read1()
        while self._response.chunk_left:
            chunk += self._response.read1()
        if not chunk:
            return None
        assert chunk.endswith(b"\n") and chunk.count(b"\n") == 1, chunk
        return json.loads(chunk)

    def result(self):
        message = self.next()
        assert list(message) == ["result"], message
        return message["result"]
