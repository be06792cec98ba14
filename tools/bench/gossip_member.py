"""`python -m tools.bench.gossip_member`: one gossip engine over gRPC, as a process that `gossip_serf` can kill.

The first line of stdin is its configuration as JSON, and every further line makes it publish an update. It prints
a line for each change of a member, in the words of Serf's log.
"""

import asyncio
import json
import sys
from collections.abc import Sequence
from datetime import UTC, datetime

from iarnet.models.gossip import LAN
from iarnet.models.network import NodeInfo, Peer
from iarnet.network.engine import GossipEngine
from iarnet.network.membership.certificates import decode_private_key
from iarnet.network.membership.credentials import Credentials
from iarnet.network.membership.state import Enrollment
from iarnet.network.transport.dialer import GrpcDialer
from iarnet.network.transport.listener import create_member_server, create_server_credentials


class EventPrinter:
    def __init__(self) -> None:
        self._peers: dict[str, Peer] = {}

    async def record(self, changed: Sequence[Peer], removed: Sequence[str]) -> None:
        for peer in changed:
            name, previous = peer.info.name, self._peers.get(peer.info.id)
            self._peers[peer.info.id] = peer
            if previous is None:
                print(f"EventMemberJoin: {name}", flush=True)
            elif peer.status == "dead" != previous.status:
                print(f"EventMemberFailed: {name}", flush=True)
            elif peer.info != previous.info:
                print(f"EventMemberUpdate: {name}", flush=True)


def now() -> datetime:
    return datetime.now(UTC)


async def main() -> None:
    stdin = asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(stdin), sys.stdin)
    config = json.loads(await stdin.readline())
    key = decode_private_key(config["key"].encode())
    certificate, authority = bytes.fromhex(config["certificate"]), bytes.fromhex(config["authority"])
    credentials = Credentials(key, Enrollment(certificate=certificate, authority=authority), now)
    dialer = GrpcDialer(credentials, now)
    engine = GossipEngine(credentials, dialer, EventPrinter(), LAN, now)
    server = create_member_server(credentials, engine.serve_link, now)
    server.add_secure_port(config["address"], create_server_credentials(credentials))
    await server.start()
    info = NodeInfo(id=credentials.member.id, name=credentials.member.name, address=config["address"])
    engine.publish(info)
    engine.add_addresses(config["seeds"])
    task = asyncio.create_task(engine.run())
    print(f"EventMemberJoin: {info.name}", flush=True)
    while line := await stdin.readline():
        print(f"EventMemberUpdate: {info.name}", flush=True)
        engine.publish(info.model_copy(update={"region": line.decode().strip()}))
    task.cancel()
    await server.stop(None)
    await dialer.aclose()


if __name__ == "__main__":
    asyncio.run(main())
