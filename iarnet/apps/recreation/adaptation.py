"""The changes with which a backed-up configuration fits another node or another name."""

from collections.abc import Iterable, Mapping

from iarnet.models.app import AppOverrides, Revision
from iarnet.models.app_configuration import AppConfiguration
from iarnet.models.backup_manifest import RevisionInputs
from iarnet.models.component import Component, EnvVar
from iarnet.models.image_pin import ImagePin
from iarnet.store.base import Store


def rename_secrets(overrides: AppOverrides, names: Mapping[str, str]) -> AppOverrides:
    """Return the overrides with the new name of each secret."""
    return overrides.model_copy(update={"secrets": {key: names[name] for key, name in overrides.secrets.items()}})


async def omit_borrowed_domains(
    store: Store, app: str, configuration: AppConfiguration
) -> tuple[AppConfiguration, list[str]]:
    """Return the configuration without the domains that this node serves for other controllers, and notes on them.

    A node's own domain has precedence, so the restored data would get the traffic of the running original.
    """
    own = (state.info.id for state in await store.providers.list_states() if not state.info.node_id)
    borrowed = [each for id in own for each in await store.traffic.list_borrowed(id)]
    holders = {domain.spec.host: each.app for each in borrowed for domain in each.domains}
    notes = [
        f"The domain {each.host} was left out, because this node serves it for {holders[each.host]} of another "
        f"controller. To take it over, run `iarnet domains create -a {app} {each.host} {each.component}`."
        for each in configuration.domains
        if each.host in holders
    ]
    domains = tuple(each for each in configuration.domains if each.host not in holders)
    return configuration.model_copy(update={"domains": domains}), notes


def build_predecessor(app: str, inputs: RevisionInputs) -> Revision:
    """Return a revision from which a new one gets the backup's volume keys, image pins and kept keys."""
    components = tuple(
        Component(
            name=name,
            kind="worker",
            image=state.image if state.digest else None,
            image_pin=ImagePin(digest=state.digest) if state.digest else None,
            env=tuple(EnvVar(name=key, value=value) for key, value in state.kept_keys.items()),
            volumes=state.volumes,
            image_volumes=state.image_volumes,
        )
        for name, state in inputs.components.items()
    )
    return Revision(
        app=app,
        number=inputs.number,
        commit=inputs.source.commit,
        tree=inputs.source.tree,
        components=components,
        images={name: state.image or "scratch" for name, state in inputs.components.items()},
        settings=inputs.overrides,
        skipped_components=dict.fromkeys(inputs.undeployed, ""),
        kept_keys={name: tuple(state.kept_keys) for name, state in inputs.components.items()},
        created_at=inputs.source.fetched_at,
    )


async def lift_constraints(store: Store, revision: Revision, *, is_copy: bool) -> dict[str, str]:
    """Return the overrides that lift each placement that nothing here matches, and a copy's fixed host ports."""
    infos = [state.info for state in await store.providers.list_states()]
    pools = {each.name for each in await store.pools.list_pools()}
    groups = {each.name for each in await store.groups.list_entries()}
    lifted = {}
    for component in revision.components:
        if is_copy and component.ports and component.ports[0].publish == "exact":
            lifted[f"{component.name}.publish"] = "auto" if component.ports[0].host_ip is None else "no"
        if wanted := component.placement:
            is_gone = {
                "provider": wanted.providers and not any(info.id in wanted.providers for info in infos),
                "region": wanted.regions and not any(info.region in wanted.regions for info in infos),
                "labels": wanted.labels and not any(wanted.labels.items() <= info.labels.items() for info in infos),
                "pool": wanted.pool and wanted.pool not in pools,
                "group": wanted.group and wanted.group not in groups,
            }
            lifted |= {f"{component.name}.placement.{key}": "any" for key in is_gone if is_gone[key]}
    return lifted


def pause_triggers(
    app: str, configuration: AppConfiguration, components: Iterable[Component]
) -> tuple[AppConfiguration, list[str]]:
    """Pause whatever would act by itself, because the original may still do so. Also return how to resume each."""
    jobs = sorted({job.name for each in components for job in each.schedules} - {*configuration.paused_jobs})
    commands = {f"The scheduled job {job}": f"iarnet tasks jobs resume -a {app} {job}" for job in jobs}
    schedule, push = configuration.backup_schedule, configuration.push
    if schedule and schedule.enabled:
        commands[f"The backup schedule of {app}"] = f"iarnet backups schedules set {app}"
    if push:  # previews have no other trigger
        poll = f" --poll {push.poll_interval_s}" if push.poll_interval_s else ""
        commands["Deploy on push, with previews,"] = (
            f"iarnet deployments on-push set {app}{poll}{'' if push.webhook else ' --no-webhook'}"
        )
    update = {
        "paused_jobs": (*configuration.paused_jobs, *jobs),
        "backup_schedule": schedule and schedule.model_copy(update={"enabled": False}),
        "is_push_paused": True,
    }
    notes = [f"{subject} is paused. Resume it with `{command}`." for subject, command in commands.items()]
    return configuration.model_copy(update=update), notes
