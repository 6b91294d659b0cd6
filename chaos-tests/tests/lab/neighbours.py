"""The peer, the service and the client of neighbours.rs. Every listener answers with its name and the client's address.

`serve NAME PORT` listens on all addresses. `ask PORT ADDRESS...` prints a line for each address and kind of socket.
"""

import socket
import sys
import threading


def serve(name: str, port: int) -> None:
    stream = socket.create_server(("::", port), family=socket.AF_INET6, dualstack_ipv6=True)
    datagrams = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
    datagrams.bind(("::", port))

    def answer(client: str) -> bytes:
        return f"{name} sees {client.removeprefix('::ffff:')}".encode()

    def answer_datagrams() -> None:
        while True:
            client = datagrams.recvfrom(1)[1]
            datagrams.sendto(answer(client[0]), client)

    threading.Thread(target=answer_datagrams, daemon=True).start()
    while True:
        connection, client = stream.accept()
        with connection:
            connection.send(answer(client[0]))


def ask(kind: str, address: str, port: int) -> str:
    if kind == "mapped" and ":" not in address:
        address = f"::ffff:{address}"
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    with socket.socket(family, socket.SOCK_DGRAM if kind == "datagram" else socket.SOCK_STREAM) as client:
        client.settimeout(3)
        try:
            if kind == "bound":
                client.bind(("", 0))
            if kind == "datagram":
                client.sendto(b"?", (address, port))
            else:
                client.connect((address, port))
            return client.recv(100).decode()
        except OSError:
            return "nobody"


if sys.argv[1] == "serve":
    serve(sys.argv[2], int(sys.argv[3]))
for peer in sys.argv[3:]:
    for socket_kind in ["plain", "mapped", "bound", "datagram"]:
        print(peer, socket_kind, ask(socket_kind, peer, int(sys.argv[2])))
