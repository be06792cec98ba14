"""A third-party analyzer that implements only the documented gRPC contract. It prints the port it listens on.

It reports one component for each subdirectory of the project that has a Dockerfile. A call's bearer token selects a
fault: `slow`, `unknown-type`, `unknown-component`, `empty`, `malformed` or `huge`.
"""

import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from threading import Event
from typing import Any

import grpc

HERE = Path(__file__).parent
sys.path.insert(0, str(HERE))
STOPPING = Event()
documented: Any = grpc.protos("documented.proto")


def analyze(request: Any, context: Any) -> bytes:
    fault = dict(context.invocation_metadata()).get("authorization", "").removeprefix("Bearer ")
    if fault == "slow":
        STOPPING.wait()
    if fault == "malformed":
        return b"\xff\xff"
    if fault == "huge":
        return b"\0" * (17 << 20)
    names = [] if fault == "empty" else [path.parent.name for path in Path(request.project_path).glob("*/Dockerfile")]
    components = [component(name, fault) for name in sorted(names)]
    edges = [documented.DAGEdge(**{"from": "web", "to": "api", "type": "grpc"})]
    response = documented.CodeAnalysisResponse(components=components, edges=edges if names else [])
    return bytes(response.SerializeToString())


def component(name: str, fault: str) -> Any:
    requirements = documented.ResourceRequirements(cpu=1.5, memory=64)
    kind = "magic" if fault == "unknown-type" else "api"
    id = f"other-{name}" if fault == "unknown-component" else name
    return documented.Component(id=id, name=name.title(), type=kind, language="cobol", requirements=requirements)


def main() -> None:
    server = grpc.server(ThreadPoolExecutor(4))
    method = grpc.unary_unary_rpc_method_handler(analyze, documented.CodeAnalysisRequest.FromString)
    server.add_generic_rpc_handlers(
        [grpc.method_handlers_generic_handler("CodeAnalysisService", {"AnalyzeCode": method})]
    )
    print(server.add_insecure_port("127.0.0.1:0"), flush=True)
    server.start()
    sys.stdin.read()  # until the test exits or closes stdin
    STOPPING.set()
    server.stop(grace=None)


main()
