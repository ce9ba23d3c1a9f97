"""A client's end of a stream of watches, as close to the wire as a test wants to be."""

import queue
import threading
import time

import grpc
from harness.client import RpcFailed
from harness.messages import message
from harness.tiers import generous

WatchRequest = message("etcdserverpb.WatchRequest")
WatchResponse = message("etcdserverpb.WatchResponse")

PUT, DELETE = 0, 1  # Event.type
NOPUT, NODELETE = 0, 1  # WatchCreateRequest.filters

_TIMEOUT_S = generous(10.0)


class WatchStream:
    """One call of Watch. Responses are taken from the network as they come, unless paused."""

    def __init__(self, client, metadata=()):
        self._requests = queue.SimpleQueue()
        self._responses = queue.SimpleQueue()
        self._may_read = threading.Event()
        self._may_read.set()
        method = client.channel.stream_stream(
            "/etcdserverpb.Watch/Watch", request_serializer=WatchRequest.SerializeToString,
            response_deserializer=WatchResponse.FromString)
        self._call = method(iter(self._requests.get, None),
                            metadata=(*client.metadata, *metadata))
        threading.Thread(target=self._read, name="watch", daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        self._may_read.set()
        self._call.cancel()
        self._requests.put(None)

    def _read(self):
        try:
            while True:
                self._responses.put(next(self._call))
                self._may_read.wait()
        except StopIteration:
            self._responses.put(None)
        except grpc.RpcError as error:
            self._responses.put(RpcFailed(error))

    def pause(self):
        """Stops reading, after one more response."""
        self._may_read.clear()

    def resume(self):
        self._may_read.set()

    # Requests.

    def send(self, **fields):
        self._requests.put(WatchRequest(**fields))

    def half_close(self):
        """Tells the server that no more requests follow."""
        self._requests.put(None)

    def send_create(self, key, range_end=b"", **fields):
        self.send(create_request=dict(key=key, range_end=range_end, **fields))

    def create(self, key, range_end=b"", **fields):
        """Creates a watch, and returns the answer, which must be the next response."""
        self.send_create(key, range_end, **fields)
        response = self.next()
        assert response.created, response
        return response

    def cancel(self, watch_id):
        self.send(cancel_request=dict(watch_id=watch_id))

    # Responses.

    def next(self, timeout_s=_TIMEOUT_S):
        """The next response. Raises RpcFailed if the stream ended with an error instead."""
        try:
            response = self._responses.get(timeout=timeout_s)
        except queue.Empty:
            raise AssertionError(f"no response within {timeout_s:g} s") from None
        assert response is not None, "the server ended the stream with OK"
        if isinstance(response, RpcFailed):
            raise response
        return response

    def until(self, condition, timeout_s=_TIMEOUT_S):
        """The next responses up to the first for which `condition` holds, which is the last."""
        deadline = time.monotonic() + timeout_s
        responses = []
        while not responses or not condition(responses[-1]):
            try:
                responses.append(self.next(max(deadline - time.monotonic(), 0)))
            except AssertionError as error:
                raise AssertionError(f"{error}; last of {len(responses)} came: "
                                     f"{str(responses[-1:])[:500]}") from None
        return responses

    def events(self, count, timeout_s=_TIMEOUT_S):
        """The next `count` events, whatever responses they come in. No more may come with them."""
        events = []

        def complete(response):
            assert not response.created and not response.canceled, response
            events.extend(response.events)
            return len(events) >= count

        self.until(complete, timeout_s)
        assert len(events) == count, f"{len(events)} events came in place of {count}"
        return events

    def sync(self, revision, timeout_s=_TIMEOUT_S):
        """All responses until the server says that everything up to `revision` was sent.

        So a test learns that something does not come, without waiting for it. All watches of the
        stream must have started."""
        deadline = time.monotonic() + timeout_s
        responses, reached = [], 0
        while reached < revision:
            assert time.monotonic() < deadline, f"progress ends at {reached}, below {revision}"
            # There is no answer while a watch is behind. The refusal of a watch of no keys, which
            # always comes, shows that.
            self.send(progress_request={})
            self.send_create(b"b", b"a")
            for response in self.until(lambda r: r.created and r.watch_id == -1):
                if response.watch_id != -1:
                    responses.append(response)
                elif not response.created:
                    assert not response.events, response
                    reached = response.header.revision
        return responses


def shape(event):
    """An event in short: what happened to which key, at which revision."""
    return ("delete" if event.type == DELETE else "put", event.kv.key, event.kv.mod_revision)


def end_of(stream, timeout_s=_TIMEOUT_S):
    """Waits for the stream's end, and returns (code, text)."""
    while True:
        try:
            stream.next(timeout_s)
        except RpcFailed as error:
            return error.code, error.text
