"""A client of HTTP/2 that sends gRPC and other requests on one connection."""

import h2.config
import h2.connection
import h2.events
from harness.http import Reply


class Http2:
    def __init__(self, node, context=None, port=None):
        self.socket = node.open_socket(port or node.client_port, http2=True)
        if context:
            self.socket = context.wrap_socket(self.socket, server_hostname="127.0.0.1")
        self._http = h2.connection.H2Connection(h2.config.H2Configuration(
            header_encoding="utf-8", validate_outbound_headers=False, normalize_outbound_headers=False))
        self._http.initiate_connection()
        self._replies, self._ended = {}, {}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()

    def begin(self, method, path, body=b"", headers=()):
        """Sends a request, and returns its stream."""
        stream = self._http.get_next_available_stream_id()
        self._replies[stream] = Reply(0, {}, b"")
        self._http.send_headers(stream, [(":method", method), (":scheme", "http"), (":path", path),
                                         (":authority", "localhost"), *headers], end_stream=not body)
        while body and stream not in self._ended:
            size = min(self._http.local_flow_control_window(stream), self._http.max_outbound_frame_size)
            if size == 0:
                self._receive()
                continue
            self._http.send_data(stream, body[:size], end_stream=len(body) <= size)
            body = body[size:]
        self.socket.sendall(self._http.data_to_send())
        return stream

    def cancel(self, stream):
        self._http.reset_stream(stream)
        self.socket.sendall(self._http.data_to_send())

    def _receive(self):
        self.socket.sendall(self._http.data_to_send())
        data = self.socket.recv(1 << 20)
        assert data, "the connection has ended"
        for event in self._http.receive_data(data):
            if isinstance(event, (h2.events.ResponseReceived, h2.events.TrailersReceived)):
                reply = self._replies[event.stream_id]
                reply.headers.update(event.headers)
                reply.status = int(reply.headers[":status"])
            elif isinstance(event, h2.events.DataReceived):
                self._replies[event.stream_id].body += event.data
                self._http.acknowledge_received_data(event.flow_controlled_length, event.stream_id)
            elif isinstance(event, (h2.events.StreamEnded, h2.events.StreamReset)):
                self._ended.setdefault(event.stream_id, isinstance(event, h2.events.StreamEnded))

    def line(self, stream):
        reply = self._replies[stream]
        while b"\n" not in reply.body:
            assert stream not in self._ended, reply
            self._receive()
        line, _, reply.body = reply.body.partition(b"\n")
        return line

    def reply(self, stream):
        """Returns the whole answer, or None if it was broken off."""
        while stream not in self._ended:
            self._receive()
        return self._replies[stream] if self._ended[stream] else None

    def ask(self, *args, **kwargs):
        return self.reply(self.begin(*args, **kwargs))
