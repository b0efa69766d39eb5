"""The programs that agent_tests/floating.py runs on hosts and on the client. The first argument names one."""

import contextlib
import http.server
import os
import select
import socket
import socketserver
import struct
import sys
import threading
import time

ARP = 0x0806
SO_TIMESTAMP = 29


def serve(name: str, unhealthy: str) -> None:
    """kube-proxy's health port, and a server that answers each line with the host's name."""

    class Health(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(503 if os.path.exists(unhealthy) else 200)
            self.send_header("Content-Length", "0")
            self.end_headers()

        def log_message(self, *_: object) -> None:
            pass

    class Name(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            for _ in self.rfile:
                self.wfile.write(name.encode())

    threading.Thread(target=socketserver.TCPServer(("127.0.0.1", 10256), Health).serve_forever).start()
    socketserver.ThreadingTCPServer(("", 8000), Name).serve_forever()


def talk(*addresses: str) -> None:
    """For each number on stdin, sends so many requests on each connection. Prints who answered the last."""
    connections = [socket.create_connection((address, 80), timeout=20) for address in addresses]
    for line in sys.stdin:
        for _ in range(int(line)):
            names = ["broken"] * len(connections)
            for i, connection in enumerate(connections):
                with contextlib.suppress(OSError):
                    connection.sendall(b"\n")
                    names[i] = connection.recv(100).decode() or "broken"
            time.sleep(0.1)
        print(*names, flush=True)


def open_link() -> socket.socket:
    link = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(ARP))
    link.bind(("h0", ARP))
    return link


def record(mac: str) -> None:
    """At each line on stdin, prints when each ARP packet from that sender has arrived."""
    link = open_link()
    link.setsockopt(socket.SOL_SOCKET, SO_TIMESTAMP, 1)
    times = []
    while True:
        if link in select.select([link, sys.stdin], [], [])[0]:
            packet, ((_, _, stamp),), _, _ = link.recvmsg(64, 64)
            seconds, microseconds = struct.unpack("ll", stamp)
            if packet[8:14].hex(":") == mac:
                times.append(seconds + microseconds / 1e6)
        elif sys.stdin.readline():
            print(*times, flush=True)
        else:
            return


def await_probes(address: str) -> None:
    """Prints a word after as many ARP probes for the address as stdin names."""
    link = open_link()
    link.settimeout(20)
    for _ in range(int(input())):
        while (packet := link.recv(64))[14:18] != bytes(4) or packet[24:28] != socket.inet_aton(address):
            pass
    print("probed", flush=True)


if __name__ == "__main__":
    globals()[sys.argv[1].replace("-", "_")](*sys.argv[2:])
