"""Call servers in every protocol forever and print the results: `client.py web=HOST:PORT calls=HOST:PORT …`.

A line has the protocol, the kind of call (`once`, `stream` or `long`) and the word received. A failure prints
`FAILED`, and the end of a long stream `ENDED`.
"""

import logging
import socket
import sys
import threading
import time
from collections.abc import Callable, Iterator

import grpc
import httpx
from wsproto import ConnectionType, WSConnection
from wsproto.events import AcceptConnection, CloseConnection, Request, TextMessage

WANTED = {"once": 1, "stream": 10, "long": 1_000_000}
_PAUSE_S = 0.1
_TIMEOUT_S = 30.0

Address = tuple[str, int]
Call = Callable[[Address, int], Iterator[str]]


def http1(at: Address, times: int) -> Iterator[str]:
    return _http(at, times, httpx.Client(verify=False, timeout=_TIMEOUT_S))


def http2(at: Address, times: int) -> Iterator[str]:
    return _http(at, times, httpx.Client(verify=False, timeout=_TIMEOUT_S, http1=False, http2=True))


def _http(at: Address, times: int, client: httpx.Client) -> Iterator[str]:
    with client, client.stream("GET", f"http://{at[0]}:{at[1]}/{times}") as answer:
        answer.raise_for_status()
        yield from answer.iter_lines()


def websocket(at: Address, times: int) -> Iterator[str]:
    with socket.create_connection(at, _TIMEOUT_S) as wire:
        connection = WSConnection(ConnectionType.CLIENT)
        wire.sendall(connection.send(Request(host=at[0], target="/")))
        connection.receive_data(wire.recv(65536))
        answer = next(connection.events())
        if not isinstance(answer, AcceptConnection):
            raise ConnectionError(f"no WebSocket: {answer}")
        wire.sendall(connection.send(TextMessage(data=str(times))))
        while data := wire.recv(65536):
            connection.receive_data(data)
            for event in connection.events():
                if isinstance(event, CloseConnection):
                    return
                if isinstance(event, TextMessage):
                    yield event.data


def calls(at: Address, times: int) -> Iterator[str]:
    with grpc.insecure_channel(f"{at[0]}:{at[1]}") as channel:
        call = channel.unary_stream("/protocols.Words/Say")
        yield from (answer.decode() for answer in call(str(times).encode()))


def lines(at: Address, times: int) -> Iterator[str]:
    with socket.create_connection(at, _TIMEOUT_S) as wire, wire.makefile("rw") as file:
        file.write(f"{times}\n")
        file.flush()
        for line in file:
            yield line.strip()


def packets(at: Address, times: int) -> Iterator[str]:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as wire:
        wire.settimeout(_TIMEOUT_S)
        wire.connect(at)
        for _ in range(times):
            wire.send(b"?")
            yield wire.recv(100).decode()
            time.sleep(_PAUSE_S)


CLIENTS: dict[str, tuple[Call, ...]] = {
    "web": (http1, http2, websocket),
    "sockets": (websocket,),
    "calls": (calls,),
    "lines": (lines,),
    "packets": (packets,),
}


def repeat(name: str, length: str, call: Call, at: Address) -> None:
    logger = logging.getLogger()
    while True:
        try:
            words = list(call(at, WANTED[length]))
        except Exception as error:
            logger.info("%s %s FAILED %s", name, length, _line(error))
        else:
            whole = len(words) == WANTED[length] and len(set(words)) == 1
            logger.info("%s %s %s", name, length, words[0] if whole else f"FAILED {len(words)} of {set(words)}")
        time.sleep(_PAUSE_S)


def follow(name: str, call: Call, at: Address) -> None:
    """Follow a long stream, and reconnect when it ends."""
    logger = logging.getLogger()
    while True:
        why = "whole"
        try:
            for word in call(at, WANTED["long"]):
                logger.info("%s long %s", name, word)
        except Exception as error:
            why = _line(error)
        logger.info("%s long ENDED %s", name, why)
        time.sleep(_PAUSE_S)


def _line(error: Exception) -> str:
    return " ".join(repr(error).split())


def main(targets: list[str]) -> None:
    logging.basicConfig(stream=sys.stdout, format="%(message)s", level=logging.INFO)
    logging.getLogger("httpx").setLevel(logging.WARNING)
    for component, _, place in (each.partition("=") for each in targets):
        host, _, port = place.rpartition(":")
        for call in CLIENTS[component]:
            name, at = f"{component}/{call.__name__}", (host, int(port))
            # Different instances may answer the datagrams of one client.
            for length in ("once",) if call is packets else ("once", "stream"):
                threading.Thread(target=repeat, args=(name, length, call, at)).start()
            threading.Thread(target=follow, args=(name, call, at)).start()


if __name__ == "__main__":
    main(sys.argv[1:])
