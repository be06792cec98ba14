"""Effects of a plan that a rollback cannot revert."""

from iarnet.models.component import Volume
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.plan import Operation
from iarnet.planning.irreversible_effects import find_irreversible_effects, find_unremovable_instances


def deploy(component: str, kind: str = "web", *volumes: Volume) -> Operation:
    spec = InstanceSpec(
        name=f"iarnet-app-{component}-r2-0",
        app="app",
        component=component,
        kind=kind,
        owner="me",
        revision=2,
        replica=0,
        epoch=2,
        image="i",
        volumes=volumes,
    )
    return Operation(id=f"deploy.{component}.0", kind="deploy", component=component, instance=spec.name, spec=spec)


def remove(instance: Instance) -> Operation:
    return Operation(
        id=f"remove.{instance.name}",
        kind="remove",
        component=instance.component,
        instance=instance.name,
        provider_id=instance.provider_id,
    )


def running(component: str, provider_id: str = "p") -> Instance:
    name = f"iarnet-app-{component}-r1-0"
    return Instance(
        name=name, app="app", component=component, provider_id=provider_id, spec_hash="h", state="running"
    )


def test_jobs_and_volume_writes_are_irreversible() -> None:
    data, shared = Volume(name="data", path="/d"), Volume(name="shared", path="/s", read_only=True)
    found = find_irreversible_effects(
        (deploy("web"), deploy("migrate", "job"), deploy("db", "database", data, shared)), (), ()
    )
    assert [(each.operation, each.component, each.description) for each in found] == [
        ("deploy.migrate.0", "migrate", "any side effects of job migrate"),
        ("deploy.db.0", "db", "any writes by db to volume data"),
    ]


def test_removal_outside_previous_revision_is_irreversible() -> None:
    web, leftover = running("web"), running("leftover")
    found = find_irreversible_effects((remove(web), remove(leftover)), (web, leftover), {"web"})
    assert [each.description for each in found] == [
        "the removal of iarnet-app-leftover-r1-0 (no previous revision contains leftover)"
    ]


def test_volume_deletion_is_irreversible() -> None:
    release = Operation(id="release.p", kind="release", provider_id="p", volumes=("db/data",))
    assert [each.description for each in find_irreversible_effects((release,), (), ())] == [
        "the deletion of volume db/data"
    ]


def test_instances_on_unreachable_provider_are_stranded() -> None:
    found = find_unremovable_instances((running("web"), running("api", "q")), {"q"})
    assert [each.description for each in found] == [
        "iarnet-app-api-r1-0 on q (until the provider is reachable again)"
    ]
