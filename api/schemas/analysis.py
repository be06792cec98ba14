"""OpenAPI models of the analysis document.

`iarnet.analysis.document` produces the document; fields that it omits are nullable here.
"""

from typing import Literal

from pydantic import ConfigDict, Field, JsonValue

from api.schemas.compat import CompatRequirements
from iarnet.models.analysis import AnalysisWarning, Evidence
from iarnet.models.base import Value
from iarnet.models.component import (
    BuildSpec,
    CircuitBreakerLimits,
    ComponentKind,
    EnvVar,
    HealthCheck,
    OutlierDetection,
    PlacementConstraints,
    Port,
    SessionAffinity,
    Volume,
)
from iarnet.models.container import ContainerFile, ContainerOptions
from iarnet.models.edge import Edge
from iarnet.models.image_pin import PullPolicy
from iarnet.models.job import JobSchedule
from iarnet.models.release_phase import ReleasePhase
from iarnet.models.rollout_strategy import RolloutStrategy
from iarnet.models.source_rewrite import SourceRewrite

ANALYSIS_EXAMPLE: dict[str, JsonValue] = {
    "tree": "4b825dc642cb6eb9a060e54bf8d69288fbee4904",
    "version": 1,
    "components": [
        {
            "id": "frontend",
            "name": "Frontend",
            "type": "web",
            "language": "javascript",
            "framework": "react",
            "requirements": {"cpu": 1.0, "memory": 512, "gpu": 0, "storage": 0},
            "root": "frontend",
            "build": {"context": "frontend", "dockerfile": "frontend/Dockerfile", "args": {}},
            "start_command": "npm start",
            "ports": [{"port": 3000, "protocol": "http", "publish": "auto"}],
            "env": [{"name": "API_URL", "value": "http://backend:8000", "required": False}],
            "health": {"type": "http", "path": "/"},
            "volumes": [],
            "replicas": 1,
        }
    ],
    "dag": {
        "edges": [{"from": "frontend", "to": "backend", "type": "http", "condition": "healthy", "env": "API_URL"}]
    },
    "evidence": [
        {"fact": "frontend.ports", "value": "3000", "file": "frontend/Dockerfile", "line": 7, "confidence": 1.0}
    ],
    "warnings": [],
}


class DetectedResourceRequirements(CompatRequirements):
    """Resource requirements including storage."""

    storage: float = Field(description="MiB", examples=[0])


class DetectedComponent(Value):
    """A detected component. Exactly one of `image` and `build` is set."""

    id: str = Field(examples=["order-api"])
    name: str = Field(description="Display name.", examples=["Order Api"])
    type: ComponentKind = Field(examples=["api"])
    language: str | None = Field(examples=["python"])
    framework: str | None = Field(examples=["fastapi"])
    requirements: DetectedResourceRequirements
    root: str = Field(description="Directory in the repository.", examples=["orders"])
    image: str | None = None
    pull_policy: PullPolicy = "missing"
    build: BuildSpec | None = None
    entrypoint: tuple[str, ...] | None = None
    command: tuple[str, ...] | None = None
    start_command: str | None = Field(default=None, examples=["uvicorn app:app"])
    release: ReleasePhase = ReleasePhase()
    ports: tuple[Port, ...]
    env: tuple[EnvVar, ...]
    health: HealthCheck | None = None
    limits: CircuitBreakerLimits | None = None
    ejection: OutlierDetection | None = None
    session_affinity: SessionAffinity | None = None
    keep_alive: bool = False
    memory_burst: bool = False
    volumes: tuple[Volume, ...]
    replicas: int = 1
    singleton: bool = False
    schedules: tuple[JobSchedule, ...] = ()
    placement: PlacementConstraints | None = None
    rollout: RolloutStrategy | None = None
    user: str | None = None
    capabilities: tuple[str, ...] = ()
    working_dir: str | None = None
    aliases: tuple[str, ...] = ()
    files: tuple[ContainerFile, ...] = ()
    container: ContainerOptions = ContainerOptions()
    rewrites: tuple[SourceRewrite, ...] = ()
    rewrite_source: bool = True
    smoke_test: bool = True


class DetectedDag(Value):
    """Dependency graph of the detected components."""

    edges: tuple[Edge, ...]


class AnalysisDocument(Value):
    """Output of `iarnet analyze --json`. Its schema is `docs/schemas/analysis.schema.json`."""

    model_config = ConfigDict(json_schema_extra={"examples": [ANALYSIS_EXAMPLE]})

    tree: str = Field(
        description="Git tree hash. The same tree always yields the same analysis.", examples=["4b825dc"]
    )
    version: Literal[1]
    components: tuple[DetectedComponent, ...]
    dag: DetectedDag
    evidence: tuple[Evidence, ...]
    warnings: tuple[AnalysisWarning, ...]
