"""Microservices of NestJS listen where their transport says, and those that ask a broker nowhere."""

import pytest

from iarnet.analysis.ecosystems.node.detector import Node
from iarnet.analysis.engine import analyze
from iarnet.analysis.memory import MemoryTree
from tests.unit.analysis.ecosystems.recognising import found, package, port

PACKAGE = package(
    scripts={"start:prod": "node dist/main"}, dependencies={"@nestjs/core": "10", "@nestjs/microservices": "10"}
)
MAIN = """
async function bootstrap() {
  // const app = await NestFactory.create(AppModule); app.listen(9999);
  const app = await NestFactory.createMicroservice<MicroserviceOptions>(AppModule, {
    transport: Transport.%s,
    options: { %s },
  });
  await app.listen(() => console.log(`on ${process.env.PORT}`));
}
"""


@pytest.mark.parametrize("transport", ["RMQ", "KAFKA", "NATS", "REDIS", "MQTT"])
def test_who_asks_a_broker_opens_no_port(transport: str) -> None:
    profile = found(Node(), {"package.json": PACKAGE, "src/main.ts": MAIN % (transport, "urls: [url]")})
    assert (profile.kind, profile.ports) == ("worker", ())


@pytest.mark.parametrize(
    ("transport", "options", "opened"),
    [
        ("TCP", "host: '0.0.0.0', port: 4001", 4001),
        ("TCP", "host: '0.0.0.0',\n port: parseInt(process.env.TCP_PORT, 10) || 4002,\n", 4002),
        ("TCP", "", 3000),
        ("GRPC", "package: 'users', url: '0.0.0.0:50052'", 50052),
        ("GRPC", "package: 'users', url: `0.0.0.0:${process.env.GRPC_PORT || 50053}`", 50053),
    ],
)
def test_others_listen_where_their_options_say(transport: str, options: str, opened: int) -> None:
    profile = found(Node(), {"package.json": PACKAGE, "src/main.ts": MAIN % (transport, options)})
    assert (profile.kind, port(profile)) == ("api", opened)


def test_a_setting_that_is_declared_says_the_port() -> None:
    main = MAIN % ("TCP", "host: '0.0.0.0', port: process.env.USERS_PORT")
    compose = "services: {users: {build: users, environment: {USERS_PORT: 8003}}}"
    files = {"compose.yml": compose, "users/package.json": PACKAGE, "users/src/main.ts": main}
    (users,) = analyze(MemoryTree(files)).components
    assert [opened.port for opened in users.ports] == [8003]
