"""Detection of NestJS microservices and their transports (https://docs.nestjs.com/microservices/basics)."""

import re
from collections.abc import Iterator
from dataclasses import dataclass

from iarnet.analysis.ecosystems.manifests import find_regex_matches, line_number_at
from iarnet.analysis.ecosystems.scan_results import PortProtocol

_CREATE_MICROSERVICE = re.compile(r"\bcreateMicroservice\b(?:<[^>\n]{0,80}>)?\(")
_TRANSPORT = re.compile(r"\btransport\s{0,9}:\s{0,9}(?:Transport\.)?(\w{1,40})")
_PORT = re.compile(r"\bport\s{0,9}:\s{0,9}([^\n]{1,200}?),?[ \t]*(?:\}|$)", re.MULTILINE)
_HOST = re.compile(r"\bhost\b(?:\s{0,9}:[^\n,]{0,200}?[\"'`]([a-z0-9][\w.:]{1,80})[\"'`])?")
_ADDRESS = re.compile(r"\burl\s{0,9}:[^\n]{0,200}?(?:([\w.]{1,80})|\}):(?:(\d{2,5})|\$\{([^}\n]{1,100})\})")
_BROKERS = ("RMQ", "KAFKA", "NATS", "REDIS", "MQTT")
_MAX_OPTIONS_CHARS = 1_500
"""How many characters after the call are searched for its options."""


@dataclass(frozen=True)
class NestMicroservice:
    """A NestJS microservice. `port` is a source expression, or None if it consumes from a broker."""

    line: int
    port: str | None
    host: str | None = None
    protocol: PortProtocol = "tcp"


def find_nest_microservices(text: str) -> Iterator[NestMicroservice]:
    """Yield the standalone microservices in a source file; those attached to a web server are ignored."""
    for call in find_regex_matches(_CREATE_MICROSERVICE, text):
        options = text[call.end() : call.end() + _MAX_OPTIONS_CHARS]
        transport = _TRANSPORT.search(options)
        line = line_number_at(text, call.start())
        if transport and transport[1].upper() in _BROKERS:
            yield NestMicroservice(line, None)
        elif transport and transport[1].upper() == "GRPC":
            address = _ADDRESS.search(options)
            port = (address[2] or address[3]) if address else "5000"
            line += options.count("\n", 0, address.start()) if address else 0
            yield NestMicroservice(line, port, address[1] if address else None, "grpc")
        elif transport:
            port_option, host = _PORT.search(options), _HOST.search(options)
            option = host or port_option
            line += options.count("\n", 0, option.start()) if option else 0
            yield NestMicroservice(line, port_option[1] if port_option else "3000", host[1] if host else "localhost")
