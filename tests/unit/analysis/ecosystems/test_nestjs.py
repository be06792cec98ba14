"""NestJS microservices listen on their transport's port; those that consume from a broker open none."""

import pytest

from iarnet.analysis.ecosystems.node.detector import NodeDetector
from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from tests.unit.analysis.ecosystems.detection import detect, first_port, package_json

PACKAGE = package_json(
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
def test_broker_transport_opens_no_port(transport: str) -> None:
    profile = detect(NodeDetector(), {"package.json": PACKAGE, "src/main.ts": MAIN % (transport, "urls: [url]")})
    assert (profile.kind, profile.ports) == ("worker", ())


@pytest.mark.parametrize(
    ("transport", "options", "expected_port"),
    [
        ("TCP", "host: '0.0.0.0', port: 4001", 4001),
        ("TCP", "host: '0.0.0.0',\n port: parseInt(process.env.TCP_PORT, 10) || 4002,\n", 4002),
        ("TCP", "", 3000),
        ("GRPC", "package: 'users', url: '0.0.0.0:50052'", 50052),
        ("GRPC", "package: 'users', url: `0.0.0.0:${process.env.GRPC_PORT || 50053}`", 50053),
    ],
)
def test_tcp_and_grpc_transports_use_the_port_in_their_options(
    transport: str, options: str, expected_port: int
) -> None:
    profile = detect(NodeDetector(), {"package.json": PACKAGE, "src/main.ts": MAIN % (transport, options)})
    assert (profile.kind, first_port(profile)) == ("api", expected_port)


def test_declared_environment_variable_sets_the_port() -> None:
    main = MAIN % ("TCP", "host: '0.0.0.0', port: process.env.USERS_PORT")
    compose = "services: {users: {build: users, environment: {USERS_PORT: 8003}}}"
    files = {"compose.yml": compose, "users/package.json": PACKAGE, "users/src/main.ts": main}
    (users,) = analyze(InMemorySourceTree(files)).components
    assert [port.port for port in users.ports] == [8003]
