"""Microservices of NestJS: what one listens to is said by its transport (https://docs.nestjs.com/microservices/basics)."""

import re
from collections.abc import Iterator
from dataclasses import dataclass

from iarnet.analysis.ecosystems.code_facts import Protocol
from iarnet.analysis.ecosystems.manifests import matches

_CREATED = re.compile(r"\bcreateMicroservice\b(?:<[^>\n]{0,80}>)?\(")
_TRANSPORT = re.compile(r"\btransport\s{0,9}:\s{0,9}(?:Transport\.)?(\w{1,40})")
_PORT = re.compile(r"\bport\s{0,9}:\s{0,9}([^\n]{1,200}?),?[ \t]*(?:\}|$)", re.MULTILINE)
_HOST = re.compile(r"\bhost\b(?:\s{0,9}:[^\n,]{0,200}?[\"'`]([a-z0-9][\w.:]{1,80})[\"'`])?")
_ADDRESS = re.compile(r"\burl\s{0,9}:[^\n]{0,200}?(?:([\w.]{1,80})|\}):(?:(\d{2,5})|\$\{([^}\n]{1,100})\})")
_BROKERS = ("RMQ", "KAFKA", "NATS", "REDIS", "MQTT")
_OPTIONS = 1_500
"""How far behind the call its options are, in characters."""


@dataclass(frozen=True)
class Microservice:
    """`port` as the code writes it, None for one that asks a broker for its messages; `line`: where that is said."""

    line: int
    port: str | None
    host: str | None = None
    protocol: Protocol = "tcp"


def microservices(text: str) -> Iterator[Microservice]:
    """Those that are nothing else: one that a web server is connected to listens beside it."""
    for call in matches(_CREATED, text):
        options = text[call.end() : call.end() + _OPTIONS]
        transport = _TRANSPORT.search(options)
        line = text.count("\n", 0, call.start()) + 1
        if transport and transport[1].upper() in _BROKERS:
            yield Microservice(line, None)
        elif transport and transport[1].upper() == "GRPC":
            address = _ADDRESS.search(options)
            port = (address[2] or address[3]) if address else "5000"
            line += options.count("\n", 0, address.start()) if address else 0
            yield Microservice(line, port, address[1] if address else None, "grpc")
        elif transport:
            told, host = _PORT.search(options), _HOST.search(options)
            said = host or told
            line += options.count("\n", 0, said.start()) if said else 0
            yield Microservice(line, told[1] if told else "3000", host[1] if host else "localhost")
