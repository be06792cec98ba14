"""An analysis that sets every field."""

from iarnet.models.analysis import Analysis, AnalysisWarning, Evidence
from iarnet.models.component import (
    BuildSpec,
    CircuitBreakerLimits,
    Component,
    EnvVar,
    HealthCheck,
    OutlierDetection,
    PlacementConstraints,
    Port,
    Volume,
)
from iarnet.models.container import ContainerFile, ContainerOptions, Ulimit
from iarnet.models.edge import Edge
from iarnet.models.job import JobSchedule
from iarnet.models.release_phase import ReleasePhase
from iarnet.models.resources import MIB, Resources
from iarnet.models.rollout_strategy import RolloutStrategy
from iarnet.models.source_rewrite import SourceRewrite

API = Component(
    name="order-api",
    kind="api",
    language="python",
    framework="fastapi",
    root="orders",
    build=BuildSpec(
        context="orders",
        dockerfile="orders/Dockerfile",
        dockerfile_inline="FROM scratch",
        is_custom=True,
        target="run",
        secrets=(EnvVar(name="TOKEN", required=True),),
        args={"A": "", "B": "2"},
        overlay=(("a", "/a"), ("b", "/b")),
    ),
    entrypoint=(),
    command=("serve", ""),
    start_command="serve",
    release=ReleasePhase(
        migration=("a",), migrate="always", command=("b", ""), setup=("c",), suggestions=("d",), keeps_entrypoint=True
    ),
    ports=(Port(port=80, publish="prefer", host_port=8080, host_ip="127.0.0.1"), Port(port=53, protocol="udp")),
    env=(
        EnvVar(name="EMPTY", value=""),
        EnvVar(name="KEY", value="x{secret}", secret="k"),
        EnvVar(name="C", required=True),
    ),
    health=HealthCheck(type="grpc", path="", service="", port=81, command=("a",), interval_s=0.5, retries=7),
    limits=CircuitBreakerLimits(connections=1, pending=2, requests=3, retries=4),
    ejection=OutlierDetection(after=2, for_s=1.5, percent=7),
    resources=Resources(cpu_millis=0, memory_bytes=3 * MIB, storage_bytes=5 * MIB, gpu_millis=500),
    volumes=(Volume(name="data", path="/data", read_only=True, owner_component="db"),),
    replicas=0,
    session_affinity="cookie",
    keep_alive=True,
    memory_burst=True,
    schedules=(JobSchedule(name="a", cron="@daily", timezone="CET", command=("a",), overlap="queue", timeout_s=0),),
    singleton=True,
    rollout=RolloutStrategy(strategy="canary", steps=(5, 50), header="X-Beta=1", keep_s=1.5, is_inherited=True),
    pull_policy="always",
    rewrites=(
        SourceRewrite(file="a.py", line=3, old="a", new="b", reason="c", step="FROM"),
        SourceRewrite(file="b", new="b", reason="c", container_file=ContainerFile(name="c", path="/c", value="")),
    ),
    rewrite_source=False,
    smoke_test=False,
    placement=PlacementConstraints(
        providers=("a", "b"),
        regions=("eu",),
        labels={"disk": "ssd"},
        pool="lab",
        group="team",
        spread="region",
        policy="cost",
        max_price=0.5,
        affinity=("db",),
        anti_affinity=("zone=a",),
        data=("images",),
    ),
    user="1000:1000",
    capabilities=("CHOWN",),
    working_dir="/app",
    aliases=("orders",),
    files=(
        ContainerFile(name="a", path="/etc/a", value="", mode=0, uid=5, gid=6),
        ContainerFile(name="b", path="/b", secret="s"),
    ),
    container=ContainerOptions(
        network="none",
        extra_hosts={"a": "10.0.0.1"},
        dns=("1.1.1.1",),
        init=False,
        stop_grace_period_s=1.5,
        drain_timeout_s=2.5,
        restart="on-failure",
        tmpfs={"/tmp": "size=1m"},
        shm_bytes=64 * MIB,
        pids=7,
        ulimits={"nofile": Ulimit(soft=-1, hard=5)},
        labels={"a": ""},
    ),
)
FULL_ANALYSIS = Analysis(
    tree="4b825dc",
    components=(API, Component(name="db", kind="database", image="postgres:16")),
    edges=(
        Edge.model_validate({"from": "order-api", "to": "db", "type": "database", "condition": "started", "env": ""}),
    ),
    evidence=(
        Evidence(fact="order-api", value="", file="", confidence=0),
        Evidence(fact="a", value="b", file="c", line=1),
    ),
    warnings=(
        AnalysisWarning(code="a", message="b", file="", line=2, severity="info"),
        AnalysisWarning(code="c", message="d"),
    ),
)
