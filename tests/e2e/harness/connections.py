"""HTTP connections that stay open during a test. Each carries two requests a second, and is never opened again."""

import http.client
import socket
import ssl
import threading
import time

from .public import Client, open_socket

PAUSE_SECONDS = 0.5
TIMEOUT_SECONDS = 30


class Connections:
    def __init__(self) -> None:
        self.threads: list[threading.Thread] = []
        self.lost: list[str] = []
        self.waits: list[float] = []
        self.closed = threading.Event()

    def __enter__(self) -> "Connections":
        return self

    def __exit__(self, *_: object) -> None:
        self.closed.set()
        for thread in self.threads:
            thread.join()

    def open(self, client: Client, address: str, port: int, path: str = "/", tls: bool = False) -> None:
        connection = http.client.HTTPConnection(address, port)
        connection.auto_open, connection.sock = 0, open_socket(client.namespace, socket.AF_INET, socket.SOCK_STREAM)
        connection.sock.settimeout(TIMEOUT_SECONDS)
        connection.sock.connect((address, port))
        if tls:
            connection.sock = ssl._create_unverified_context().wrap_socket(connection.sock)
        self.threads.append(threading.Thread(target=self.use, args=(client, connection, path), daemon=True))
        self.threads[-1].start()

    def use(self, client: Client, connection: http.client.HTTPConnection, path: str) -> None:
        try:
            while not self.closed.wait(PAUSE_SECONDS):
                began = time.monotonic()
                connection.request("GET", path)
                connection.getresponse().read()
                self.waits.append(time.monotonic() - began)
        except (OSError, http.client.HTTPException) as error:
            self.lost.append(f"{client.namespace} to {connection.host}:{connection.port}: {error!r}")
        finally:
            connection.close()

    def __str__(self) -> str:
        return f"{len(self.threads)} connections, {len(self.waits)} requests, each within {max(self.waits):.1f} s"
