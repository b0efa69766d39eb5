"""standin_proxy.py ADDRESS: a stand-in for a site's HTTP proxy (RFC 9110, CONNECT) on port 3128 of that address.

It requires a login, blocks the user "guest", and connects every tunnel to ADDRESS, where the lab's mirrors are.
"""

import base64
import contextlib
import http.server
import select
import socket
import sys

STATUS = {b"user:secret": 200, b"guest:secret": 403}


class Tunnel(http.server.BaseHTTPRequestHandler):
    def do_CONNECT(self) -> None:
        status = STATUS.get(base64.b64decode(self.headers.get("Proxy-Authorization", "").removeprefix("Basic ")), 407)
        self.send_response_only(status)
        self.end_headers()
        if status != 200:
            return
        port = int(self.path.rpartition(":")[2])
        with contextlib.suppress(OSError), socket.create_connection((sys.argv[1], port)) as server:
            other = {server: self.connection, self.connection: server}
            while data := (ready := select.select(list(other), [], [])[0][0]).recv(65536):
                other[ready].sendall(data)


if __name__ == "__main__":
    http.server.ThreadingHTTPServer((sys.argv[1], 3128), Tunnel).serve_forever()
