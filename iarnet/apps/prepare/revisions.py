"""Resolution of a change's target: an existing revision, or a new one from the latest source and overrides."""

from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace

from iarnet.analysis.service.base import Analyzer
from iarnet.analysis.service.cache import analyze_and_store, find_analysis
from iarnet.analysis.service.removals import check_removals
from iarnet.apps.autoscaling.replicas import keep_autoscaled_replicas, with_replicas
from iarnet.apps.environments.addresses import without_fixed_host_ports
from iarnet.apps.environments.inherited_overrides import copy_inherited_secrets, merge_with_inherited
from iarnet.apps.environments.promoted_revision import describe_promotion, keep_promoted_images, promote_images
from iarnet.apps.environments.promotions import load_promoted_revision
from iarnet.apps.prepare.availability import AvailabilityResolver
from iarnet.apps.prepare.carried_data import CarriedData
from iarnet.apps.prepare.image_pins import ImagePinner, assign_build_nonces, list_recreated_components
from iarnet.apps.prepare.keys import KeyResolver
from iarnet.apps.prepare.members import MemberResolver
from iarnet.apps.prepare.volumes import VolumeResolver
from iarnet.data.bindings.revisions import apply_bindings, has_bindings, require_complete_deployment
from iarnet.errors import BadRequest, Conflict, InvalidInput, MissingVariable, NotFound, NothingToRun, WrongPort
from iarnet.models.activity_io import PrepareChangeInput
from iarnet.models.analysis import (
    OVERRIDE_MERGED_WARNING,
    PLAN_NOTE_WARNINGS,
    SAMPLE_VARIABLES_WARNING,
    Analysis,
    AnalysisWarning,
    format_location,
)
from iarnet.models.app import App, AppOverrides, Promotion, Revision
from iarnet.models.component import BuildSpec, Component
from iarnet.models.hashing import compute_hash
from iarnet.models.image import BuildRequest
from iarnet.models.members import find_member_layout
from iarnet.models.network import Peer
from iarnet.models.plan import PortDiscovery
from iarnet.models.resource_binding import ResourceBinding
from iarnet.models.source import IMAGE_URL_PREFIX, SourceSnapshot
from iarnet.models.variables import format_variable_key, get_analysis_variables
from iarnet.models.workflow_io import ChangeRequest
from iarnet.planning.build_inputs import bind_build_inputs, describe_build_inputs, list_explicit_variables
from iarnet.planning.dependency_graph import dependency_closure, topological_order
from iarnet.planning.desired_state import (
    check_has_components,
    find_promoted_image_app,
    scope_component_to_app,
    validate_component,
)
from iarnet.planning.inheritance import remove_unmatched_overrides
from iarnet.planning.key_continuity import with_kept_key_warnings
from iarnet.planning.override_merge import merge_overrides, with_added_volumes, with_pending_overrides
from iarnet.planning.partial_deploy import build_partial_revision, validate_skipped_overrides
from iarnet.planning.plan_notes import describe_proxied_services, drop_resolved_warnings
from iarnet.planning.port_discovery import check_declared_ports, list_portless_components, select_discovery_modes
from iarnet.planning.privileges import list_privileges, require_approved_privileges
from iarnet.planning.release_phase import find_external_database
from iarnet.planning.required_variables import check_required_variables, list_unset_variables
from iarnet.planning.source_rewrites import replace_rewrite_warnings
from iarnet.providers.base import ImageTags, Providers
from iarnet.runtime import fault_injection
from iarnet.secrets.base import SecretStore
from iarnet.secrets.credentials import read_workload_secret
from iarnet.sources.base import SourceStore, SourceTree
from iarnet.store.base import Clock, Store
from iarnet.tasks.job_runs import validate_schedules

ImageNamer = Callable[[str, SourceTree, BuildSpec], str]
"""Maps (application, source tree, build) to an image name that changes whenever the build inputs change."""

OverrideApplier = Callable[[Analysis, AppOverrides, str], Analysis]
"""Applies the user's overrides to an analysis of the named application."""

_STARTING_CAUSES = ("start", "scale", "configure", "retry")
"""Causes with which a user starts the revision that ran last."""
_RESTORING_CAUSES = ("heal", "recover", "migrate", "rollout")
"""Causes that restore a revision as it is. All others give it the application's current bindings."""


@dataclass(frozen=True)
class TargetRevision:
    """The revision to deploy, with the build request of each component that is built from source.

    `deferred_overrides` names the overrides that differ in this older revision and that the next deployment
    reapplies. `is_new` means that the revision is not stored yet, and `has_overrides` that the request's overrides
    belong to it. `generated_secrets` names the secrets that were created for it. `notes` describe its analysis
    and its volumes. `volume_overrides` add the volumes that planning has chosen.
    """

    revision: Revision
    builds: dict[str, BuildRequest]
    deferred_overrides: tuple[str, ...] = ()
    is_new: bool = False
    has_overrides: bool = False
    generated_secrets: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    volume_overrides: Mapping[str, str] = field(default_factory=dict)


class RevisionResolver:
    """Resolves change requests to revisions, and stores new revisions."""

    def __init__(
        self,
        store: Store,
        sources: SourceStore,
        secrets: SecretStore,
        name_image: ImageNamer,
        override_analysis: OverrideApplier,
        clock: Clock,
        analyzer: Analyzer,
        providers: Providers,
        tags: ImageTags | None = None,
        list_members: Callable[[], Sequence[Peer]] = tuple,
    ) -> None:
        self._availability = AvailabilityResolver(store, sources, list_members)
        self._pinner = ImagePinner(tags)
        self._volumes = VolumeResolver(store, providers)
        self._members = MemberResolver(store, providers)
        self._keys = KeyResolver(store, secrets, analyzer)
        self._analyzer = analyzer
        self._store = store
        self._sources = sources
        self._secrets = secrets
        self._name_image = name_image
        self._override_analysis = override_analysis
        self._clock = clock

    async def resolve_target(
        self, prepare: PrepareChangeInput, bindings: Sequence[ResourceBinding] | None = None
    ) -> TargetRevision:
        """Return the revision to deploy. Unless this is a dry run, create its generated secrets.

        The revision and the overrides are stored by `save_target`, once the request is accepted. A new commit gets
        `bindings`, by default the stored ones.
        """
        target = await self._resolve_requested(prepare, bindings)
        if prepare.request.force and target.revision.members and not prepare.compensation:
            renewed = await self._members.renew_volumes(target.revision, prepare.deployment.epoch)
            if renewed != target.revision:
                target = await self.renumber_target(replace(target, revision=renewed))
        if not prepare.compensation and (names := list_recreated_components(target.revision, prepare.request)):
            return await self._prepare_restart(target, names)
        return target

    async def draft(self, app: App, prepare: PrepareChangeInput) -> Revision:
        """Return the revision of a change's commit without bindings. It is neither validated nor stored."""
        overrides = await merge_with_inherited(self._store, app.settings, prepare.request)
        return await self._build_revision(app, prepare.commit, overrides, await self._current(app), bindings=())

    async def check_privileges(self, prepare: PrepareChangeInput, revision: Revision) -> None:
        """Raise `Forbidden` if a request adds or changes a privileged component without the permission for it.

        A revision is stored only after this check, so the running and the latest one count as approved. Older ones
        do not, or a rollback would restore privileges that were withdrawn.
        """
        if prepare.request.may_add_capabilities or prepare.compensation:
            return
        if any(map(list_privileges, revision.components)):
            app = await self._store.apps.get(revision.app)
            approved = (await self._current(app), await self._latest_stored(app.name))
            require_approved_privileges(revision, filter(None, approved))

    async def renumber_target(self, target: TargetRevision) -> TargetRevision:
        """Give a stored revision a new number, so that its instances can start next to those that exist."""
        return (
            target if target.is_new else replace(target, revision=await self._renumber(target.revision), is_new=True)
        )

    async def add_volumes(self, target: TargetRevision, carried: CarriedData) -> TargetRevision:
        """Return a target whose revision has the volumes for the data that the change keeps."""
        target = await self.renumber_target(target)
        old = target.revision
        settings = old.settings.model_copy(update={"values": old.settings.values | carried.overrides})
        components = tuple(carried.components.get(c.name, c) for c in old.components)
        return replace(
            target,
            revision=old.model_copy(update={"components": components, "settings": settings}),
            deferred_overrides=tuple(key for key in target.deferred_overrides if key not in carried.overrides),
            volume_overrides=carried.overrides,
        )

    async def discard_target(self, target: TargetRevision) -> None:
        """Delete the secrets that were generated for a refused request. No instance has used them."""
        for name in target.generated_secrets:
            # Deleting a secret also deletes those below it, which may be older.
            if set(await self._secrets.names(name)) <= set(target.generated_secrets):
                await self._secrets.delete(name)

    async def save_target(self, target: TargetRevision, request: ChangeRequest) -> None:
        """Store the revision and the overrides of an accepted request."""
        if target.has_overrides:
            await self._save_overrides(request)
        if target.volume_overrides:
            await self._save_overrides(ChangeRequest(app=request.app, settings=dict(target.volume_overrides)))
        if target.is_new:
            await self._store.revisions.save(target.revision)
            fault_injection.crash_if_fault_armed("revision.saved")

    async def resolve_latest(self, name: str) -> Revision:
        """Return the latest revision or, if there is none, build and validate the first one without storing it."""
        if latest := await self._latest_stored(name):
            return latest
        app = await self._store.apps.get(name)
        return _validate(await self._build_revision(app, "", app.settings, None))

    async def rebuild(self, app: App, lost: Revision, overrides: AppOverrides) -> Revision:
        """Build and validate the commit of a revision again, with its number, volume keys and image pins.

        Missing generated secrets are created. The revision is not stored, and its privileges are not checked.
        """
        revision = await self._build_revision(app, lost.commit, overrides, lost, is_restore=True)
        names = {c.name for c in revision.components} - lost.skipped_components.keys()
        if lost.skipped_components:
            revision = build_partial_revision(revision, names, lost.model_copy(update={"components": ()}))
        await self._ensure_secrets(_validate(revision))
        return (await self._with_secret_versions(revision, names)).model_copy(update={"number": lost.number})

    async def list_warnings(self, revision: Revision) -> tuple[AnalysisWarning, ...]:
        """Return the warnings from the analysis of the revision, except those that are notes of its plan."""
        app = await self._store.apps.get(revision.app)
        _, analysis = await self._load_analysis(app, revision.commit, revision.settings)
        services = [c for c in revision.components if c.name in analysis.compose_variables.components]
        warnings = with_kept_key_warnings(
            [w for w in analysis.warnings if w.code not in PLAN_NOTE_WARNINGS], revision
        )
        return (*drop_resolved_warnings(warnings, revision.settings), *describe_proxied_services(services))

    async def find_external_databases(self, revision: Revision) -> dict[str, str]:
        """Return the result of `find_external_database` for each component with a migration or a setup command."""
        found = {}
        for component in (c for c in revision.components if c.release.migration or c.release.setup):
            bound = {each.resource for each in revision.list_bindings(component.name)}
            resources = [await self._store.resources.find(name) for name in sorted(bound)]
            managed = bound - {each.name for each in resources if each and each.kind == "external"}
            values = {variable.name: variable.value or "" for variable in component.env}
            for name, secret in ((v.name, v.secret) for v in component.env if v.secret and v.value == "{secret}"):
                with suppress(NotFound):  # in a dry run, a generated secret does not exist yet
                    values[name] = await read_workload_secret(self._secrets, secret)
            found[component.name] = find_external_database(revision, component, values, managed)
        return found

    async def select_port_discovery(self, revision: Revision, previous: Revision | None) -> dict[str, PortDiscovery]:
        """Return the components that may turn out to be servers at their first start, with how to watch each."""
        app = await self._store.apps.get(revision.app)
        is_image = app.git.url.startswith(IMAGE_URL_PREFIX)  # so no file could have declared its port
        if not (candidates := list_portless_components(revision, previous, with_images=is_image)):
            return {}
        _, analysis = await self._load_analysis(app, revision.commit, revision.settings)
        return select_discovery_modes(candidates, revision, analysis)

    async def _resolve_requested(
        self, prepare: PrepareChangeInput, bindings: Sequence[ResourceBinding] | None
    ) -> TargetRevision:
        request = prepare.request
        app = await self._store.apps.get(request.app)
        if request.cause == "autoscale":
            return await self._resolve_autoscaled(app, prepare)
        if request.revision is not None and request.cause in _STARTING_CAUSES:
            request = with_pending_overrides(request, app.settings)
        elif request.revision is not None and request.cause == "rollback" and not prepare.compensation:
            request = with_added_volumes(request, app.settings, await self._load(app, request.revision))
        prepare = prepare.model_copy(update={"request": request})
        if request.revision is not None and await self._is_unchanged(app, prepare, request.revision):
            stored = await self._load(app, request.revision)
            revision = await self._keep_autoscaled_replicas(app, prepare, stored)
            if is_new := revision != stored or await self._has_unreachable_instances(revision):
                revision = await self._renumber(revision)
            deferred = _differing_keys(app.settings, revision.settings)
            builds = await self._build_requests(app, revision)
            notes = await self._volumes.review_changes(prepare, revision, await self._current(app))
            return TargetRevision(revision, builds, deferred, is_new=is_new, notes=notes)
        running = await self._current(app)
        if request.cause == "migrate" and running:
            # A migration moves the running revision and picks up no newer source or overrides.
            revision = await self._renumber(running)
            return TargetRevision(revision, await self._build_requests(app, revision), is_new=True)
        overrides = await merge_with_inherited(self._store, app.settings, request)
        _check_observed_conflicts(app.name, overrides, request.observed)
        revision = await self._build_requested(app, prepare, overrides, running, bindings)
        _, analysis = await self._load_analysis(app, revision.commit, revision.settings)
        if request.observed:
            check_declared_ports(app.name, analysis, request.observed)
        promotion_notes: tuple[str, ...] = ()
        if request.promotion and request.revision is None:
            revision, promotion_notes = await self._promote(revision, request.promotion)
        revision = await self._keep_autoscaled_replicas(app, prepare, revision)
        try:
            _validate(revision, analysis)
        except MissingVariable:
            if not prepare.dry_run and request.revision is None:  # required variables may be set one at a time
                await self._save_overrides(_select_required_variables(request, analysis.components))
            raise
        notes = promotion_notes + await self._volumes.review_changes(prepare, revision, running)
        # First, because the revision records their versions.
        generated = () if prepare.dry_run else await self._ensure_secrets(revision)
        deployed = {c.name for c in revision.components} - revision.skipped_components.keys()
        revision, is_new = await self._assign_number(await self._with_secret_versions(revision, deployed))
        notes += await self._list_analysis_notes(app, revision) if request.revision is None else ()
        if request.revision is None and not prepare.dry_run:  # a dry run lists all warnings
            notes += await self._list_new_warnings(revision, running)
        notes += await self._describe_build_inputs(app, revision)
        notes += await self._describe_replaced_edits(running, revision)
        notes += tuple(await self._pinner.describe_moved_tags(revision)) if request.revision is None else ()
        builds = await self._build_requests(app, revision)
        repeated = {"pull": request.pull, "no_cache": request.no_cache}
        builds |= {
            n: b.model_copy(update=repeated) for n, b in builds.items() if b.build.nonce == _get_nonce(prepare)
        }
        return TargetRevision(
            revision, builds, is_new=is_new, has_overrides=True, generated_secrets=generated, notes=notes
        )

    async def _promote(self, revision: Revision, promotion: Promotion) -> tuple[Revision, tuple[str, ...]]:
        """Return the revision with the images of another environment, and the notes for its plan."""
        source = await load_promoted_revision(self._store, promotion, revision.app)
        if (source.tree, source.subdir) != (revision.tree, revision.subdir) or revision.skipped_components:
            raise InvalidInput(
                f"A promotion of {source.app} r{source.number} must deploy all components of its commit.",
                where="promotion",
                hint=f"Run `iarnet environments promote {source.app} --to {revision.app}`.",
            )
        return promote_images(revision, source), tuple(describe_promotion(revision, source))

    async def _resolve_autoscaled(self, app: App, prepare: PrepareChangeInput) -> TargetRevision:
        """Copy the running revision with other replica counts. It gets no newer commit, override or secret."""
        request = prepare.request
        # The autoscaler has read the revision before this change held the lock.
        if request.revision != app.revision or not prepare.deployment.previous_revision:
            hint = "The autoscaler evaluates it again by itself."
            raise Conflict(f"{app.name} has changed since the decision to scale it.", where=app.name, hint=hint)
        running = await self._load(app, app.revision)
        revision = await self._renumber(_validate(with_replicas(running, request.replicas)))
        return TargetRevision(revision, await self._build_requests(app, revision), is_new=True)

    async def _keep_autoscaled_replicas(self, app: App, prepare: PrepareChangeInput, revision: Revision) -> Revision:
        """Keep the running counts of autoscaled components, so that a deployment under load does not shrink them."""
        request = prepare.request
        if prepare.compensation or request.cause in _RESTORING_CAUSES or not app.revision:
            return revision
        policies = {each.component: each.policy for each in await self._store.autoscalers.list_autoscalers(app.name)}
        is_stored = not (request.settings or request.secrets)
        rollout = await self._store.rollouts.get_open(app.name) if policies and is_stored else None
        if not policies or (rollout and request.revision in (rollout.revision, rollout.stable_revision)):
            return revision  # a rollout ends with one of its two revisions, exactly as that runs
        set_keys = [key for key, value in request.settings.items() if value]
        return keep_autoscaled_replicas(revision, await self._load(app, app.revision), policies, set_keys)

    async def _is_unchanged(self, app: App, prepare: PrepareChangeInput, number: int) -> bool:
        """Check whether a request deploys a stored revision as it is, rather than a copy with other inputs."""
        request = prepare.request
        if prepare.compensation or request.settings or request.secrets:
            return prepare.compensation
        return request.cause in _RESTORING_CAUSES or has_bindings(
            await self._load(app, number), await self._store.resource_bindings.list_bindings(app.name)
        )

    async def _prepare_restart(self, target: TargetRevision, names: Collection[str]) -> TargetRevision:
        """Give the target a new number, so that new instances can start next to the old ones, and current secrets."""
        revision = target.revision
        for name in names:
            if revision.get_component(name) is None:
                raise NotFound(
                    f"Revision {revision.number} of {revision.app} has no component {name!r}.",
                    where=name,
                    hint=f"Available components: {', '.join(c.name for c in revision.components)}.",
                )
        revision = await self._with_secret_versions(
            revision if target.is_new else await self._renumber(revision), names
        )
        in_use = {i.image for i in await self._store.instances.list(app=revision.app) if i.state == "running"}
        builds = {name: build for name, build in target.builds.items() if build.image not in in_use}
        return replace(target, revision=revision, builds=builds, deferred_overrides=(), is_new=True)

    async def _list_analysis_notes(self, app: App, revision: Revision) -> tuple[str, ...]:
        _, analysis = await self._load_analysis(app, revision.commit, revision.settings)
        warnings = replace_rewrite_warnings(analysis.warnings, revision.components)
        return tuple(_format_note(warning) for warning in warnings if warning.code in PLAN_NOTE_WARNINGS)

    async def _list_new_warnings(self, revision: Revision, running: Revision | None) -> tuple[str, ...]:
        """Return the warnings that the running revision did not have. Their lines may have moved."""
        known: set[tuple[str, str | None]] = set()
        if running and (source := await self._store.revisions.get_source(running.app, running.commit)):
            before = await find_analysis(self._store, source, get_analysis_variables(running.settings))
            known = {(each.message, each.file) for each in before.warnings} if before else set()
        new = (each for each in await self.list_warnings(revision) if (each.message, each.file) not in known)
        return tuple(_format_note(each) for each in new if each.severity == "warning")

    async def _describe_build_inputs(self, app: App, revision: Revision) -> tuple[str, ...]:
        source, analysis = await self._load_analysis(app, revision.commit, revision.settings)
        components = [c for c in revision.components if c.build and c.name not in revision.skipped_components]
        dockerfiles = await self._read_dockerfiles(app, source, components)
        return tuple(
            note
            for c in components
            for note in describe_build_inputs(
                c, dockerfiles.get(c.name, ""), list_explicit_variables(c, analysis, revision.settings)
            )
        )

    async def _describe_replaced_edits(self, running: Revision | None, new: Revision) -> tuple[str, ...]:
        """Warn if upstream code replaces edits that were saved on the node."""
        if running is None or running.tree == new.tree:
            return ()
        old, replacement = [await self._store.revisions.get_source(r.app, r.commit) for r in (running, new)]
        if not (old and old.edit) or (replacement and replacement.edit):
            return ()
        return (
            f"warning: Commit {new.commit[:12]} replaces the edits in revision "
            f"r{running.number}. Export them with `iarnet apps code patch {new.app} --at r{running.number}`, "
            "or return to "
            f"them with `iarnet rollback {new.app} --revision r{running.number}`.",
        )

    async def _latest_stored(self, name: str) -> Revision | None:
        return next(iter(await self._store.revisions.list(name, limit=1)), None)

    async def _current(self, app: App) -> Revision | None:
        """Return the revision that runs or ran last; if none ever started, the one attempted last."""
        return await self._load(app, app.revision) if app.revision else await self._latest_stored(app.name)

    async def _build_requested(
        self,
        app: App,
        prepare: PrepareChangeInput,
        overrides: AppOverrides,
        running: Revision | None,
        bindings: Sequence[ResourceBinding] | None,
    ) -> Revision:
        request = prepare.request
        if request.revision is not None:
            return await self._with_overrides(app, await self._load(app, request.revision), request)
        new = await self._build_revision(
            app, prepare.commit, overrides, running, None if request.promotion else prepare, bindings
        )
        if not request.fetch:
            new = keep_promoted_images(new, running)
        if request.components:
            require_complete_deployment(new, running or new)
            selected = dependency_closure(request.components, [c.name for c in new.components], new.edges)
            new = build_partial_revision(new, selected, await self._deployed_part(app, running or new))
        return new

    async def _deployed_part(self, app: App, revision: Revision) -> Revision:
        """Return `revision`, reduced to the components that have instances if no deployment ever succeeded."""
        if app.revision:
            return revision
        existing = {instance.component for instance in await self._store.instances.list(app=app.name)}
        return revision.model_copy(update={"components": tuple(c for c in revision.components if c.name in existing)})

    async def _with_overrides(self, app: App, old: Revision, request: ChangeRequest) -> Revision:
        """Apply only the request's overrides to `old`. Newer overrides and commits wait for a deployment."""
        validate_skipped_overrides(old, request)
        overrides = await merge_with_inherited(self._store, old.settings, request)
        new = await self._build_revision(
            app, old.commit, _filter_overrides(overrides, lambda name: name not in old.skipped_components), old
        )
        new = keep_promoted_images(new, old)
        if not old.skipped_components:
            return new
        require_complete_deployment(new, old)
        resized = _filter_overrides(
            merge_overrides(AppOverrides(), request), lambda name: name in old.skipped_components
        )
        varied = self._override_analysis(
            Analysis(tree=old.tree, components=old.components), resized, app.name
        ).components
        selected = {c.name for c in new.components} - old.skipped_components.keys()
        merged = build_partial_revision(new, selected, old.model_copy(update={"components": varied}))
        return merged.model_copy(update={"settings": overrides})

    async def _with_secret_versions(self, revision: Revision, components: Collection[str]) -> Revision:
        """Record the current version of each secret of `components`. Others keep the versions that they run with."""
        versions = dict(revision.secret_versions)
        deployed = [c for c in revision.components if c.secret_names and c.name in components]
        current = {
            name: await self._secrets.get_version(name) for name in {n for c in deployed for n in c.secret_names}
        }
        for component in deployed:
            # In a dry run, a secret may not exist yet.
            versions[component.name] = {name: current[name] or "" for name in sorted(component.secret_names)}
        return revision.model_copy(update={"secret_versions": versions})

    async def _with_build_secret_versions(self, component: Component, kept: Revision | None) -> Component:
        """Record the current version of each build secret, unless the revision `kept` has the same secrets."""
        if not (component.build and component.build.secrets):
            return component
        old = kept.get_component(component.name) if kept else None
        if old and old.build and old.build.secrets == component.build.secrets:
            versions = old.build.secret_versions
        else:
            stored = {each.name: each.secret for each in component.build.secrets if each.secret}
            versions = {name: await self._secrets.get_version(secret) or "" for name, secret in stored.items()}
        build = component.build.model_copy(update={"secret_versions": versions})
        return component.model_copy(update={"build": build})

    async def _assign_number(self, revision: Revision) -> tuple[Revision, bool]:
        """Return the revision with its number, and whether it is new. If nothing changed, reuse the latest one."""
        latest = await self._latest_stored(revision.app)
        if latest and _is_equivalent(latest, revision):
            return latest, False
        return revision.model_copy(update={"number": latest.number + 1 if latest else 1}), True

    async def _save_overrides(self, request: ChangeRequest) -> None:
        stored = (await self._store.apps.get(request.app)).settings
        if (merged := merge_overrides(stored, request)) != stored:
            await self._store.apps.set_overrides(request.app, merged)

    async def _renumber(self, revision: Revision) -> Revision:
        """Copy the revision under a new number, because existing instances still hold the old names."""
        latest = await self._latest_stored(revision.app) or revision
        original = revision.copy_of or revision.number
        return revision.model_copy(
            update={"number": latest.number + 1, "copy_of": original, "created_at": self._clock()}
        )

    async def _has_unreachable_instances(self, revision: Revision) -> bool:
        """Check whether instances of the revision may still run on an unreachable provider."""
        rows = [row for row in await self._store.instances.list(app=revision.app) if row.revision == revision.number]
        if not rows:
            return False
        reachable = {s.info.id for s in await self._store.providers.list_states() if s.status == "active"}
        return any(row.provider_id not in reachable for row in rows)

    async def _load(self, app: App, number: int) -> Revision:
        revision = await self._store.revisions.get(app.name, number)
        if revision is None:
            known = ", ".join(str(r.number) for r in await self._store.revisions.list(app.name)) or "none"
            raise NotFound(
                f"{app.name} has no revision {number}.", where=app.name, hint=f"Available revisions: {known}."
            )
        return revision

    async def _build_revision(
        self,
        app: App,
        commit: str,
        overrides: AppOverrides,
        previous: Revision | None,
        prepare: PrepareChangeInput | None = None,
        bindings: Sequence[ResourceBinding] | None = None,
        *,
        is_restore: bool = False,
    ) -> Revision:
        """Build a revision of all components, with a placeholder number.

        `previous` determines the volume keys, and the images unless the deployment `prepare` asks for newer ones.
        """
        source, analysis = await self._load_analysis(app, commit, overrides)
        applied = remove_unmatched_overrides(overrides, [c.name for c in analysis.components])
        if bindings is None:
            bindings = await self._store.resource_bindings.list_bindings(app.name)
        if analysis.compose_variables.missing:
            self._refuse_incomplete(app, analysis, applied, bindings)
        await check_removals(self._store, app.name, analysis, applied.values, previous)
        components = tuple(scope_component_to_app(app.name, c, analysis.edges) for c in analysis.components)
        overridden = self._override_analysis(
            analysis.model_copy(update={"components": components}), applied, app.name
        )
        dockerfiles = await self._read_dockerfiles(app, source, overridden.components)
        components = tuple(
            bind_build_inputs(c, dockerfiles.get(c.name, ""), list_explicit_variables(c, analysis, applied))
            if c.build
            else c
            for c in overridden.components
        )
        kept = None if prepare else previous
        components = tuple([await self._with_build_secret_versions(c, kept) for c in components])
        if await self._store.environments.find(app.name):
            components = tuple(without_fixed_host_ports(c, overrides) for c in components)
        request, nonce = (prepare.request, _get_nonce(prepare)) if prepare else (None, "")
        components = assign_build_nonces(components, previous, request, nonce)
        components = await self._pinner.pin_images(components, previous, request, app.project)
        revision = Revision(
            app=app.name,
            number=1,
            commit=source.commit,
            tree=source.tree,
            subdir=source.git.subdir,
            components=components,
            edges=overridden.edges,
            images=await self._image_names(app, source, components),
            settings=overrides,
            created_at=self._clock(),
        )
        revision = await self._keys.resolve(app, revision, analysis, previous, is_restore=is_restore)
        revision = apply_bindings(revision, bindings)
        revision = await self._volumes.assign_keys(revision, previous)
        if source.git.declaration:
            (server,), layout = revision.components, find_member_layout(source.git)
            components = await self._members.resolve(app, server, layout, previous)
            images = await self._image_names(app, source, components)
            if layout and prepare and previous and images[layout.names[0]] not in previous.images.values():
                await self._pinner.require_base_image(app.name, server)
            revision = revision.model_copy(update={"components": components, "images": images})
        return await self._availability.resolve(app, revision, overridden, previous, is_restore=is_restore)

    def _refuse_incomplete(
        self, app: App, analysis: Analysis, overrides: AppOverrides, bindings: Sequence[ResourceBinding]
    ) -> None:
        """Raise `MissingVariable` for a Compose project that lacks variables, along with those of its components."""
        components: Sequence[Component] = ()
        with suppress(BadRequest):  # the overrides may name a component that only the variables would define
            components = self._override_analysis(analysis, overrides, app.name).components
        bound = {variable.name for binding in bindings for variable in binding.env}
        unset = list_unset_variables(analysis, components)
        check_required_variables(app.name, [each for each in unset if not (each.component and each.name in bound)])

    async def _load_analysis(self, app: App, commit: str, overrides: AppOverrides) -> tuple[SourceSnapshot, Analysis]:
        """Return a commit with its analysis. A change of variables alone has no analysis step, so it runs here."""
        source = await self._store.revisions.get_source(app.name, commit)
        if source is None:
            raise NotFound(f"{app.name} has not been analyzed yet.", where=app.name, hint=f"iarnet deploy {app.name}")
        variables = get_analysis_variables(overrides)
        analysis = await find_analysis(self._store, source, variables) or await analyze_and_store(
            self._store, self._analyzer, source, variables
        )
        if not (analysis.components or analysis.compose_variables.missing):
            raise NothingToRun(
                f"{app.name} has nothing to run.", where=app.git.url, hint="Declare its components in an iarnet.yaml."
            )
        return source, analysis

    async def _tree(self, app: App, source: SourceSnapshot) -> SourceTree:
        tree = await self._sources.tree(app.name, source.tree)
        return tree.subtree(source.git.subdir) if source.git.subdir else tree

    async def _read_dockerfiles(
        self, app: App, source: SourceSnapshot, components: Sequence[Component]
    ) -> dict[str, str]:
        """Return the Dockerfile of each component that is built. A missing one is empty; its build reports it."""
        builds = {c.name: c.build for c in components if c.build}
        texts = {name: build.dockerfile_inline for name, build in builds.items() if build.dockerfile_inline}
        if paths := {name: build.dockerfile_path for name, build in builds.items() if name not in texts}:
            tree = await self._tree(app, source)
            texts |= {name: (tree.read(path) or b"").decode(errors="replace") for name, path in paths.items()}
        return texts

    async def _image_names(self, app: App, source: SourceSnapshot, components: Sequence[Component]) -> dict[str, str]:
        """Return each component's image name. The tree is read only for builds, because that spawns Git."""
        images = {c.name: c.image or "" for c in components}
        if built := [(c.name, c.build) for c in components if c.build]:
            tree = await self._tree(app, source)
            images |= {name: self._name_image(app.name, tree, build) for name, build in built}
        return images

    async def _build_requests(self, app: App, revision: Revision) -> dict[str, BuildRequest]:
        return {
            c.name: BuildRequest(
                app=app.name,
                component=c.name,
                tree=revision.get_tree(c.name),
                subdir=revision.subdir,
                build=c.build,
                image=revision.images[c.name],
            )
            for c in revision.components
            if c.build and not find_promoted_image_app(revision, c.name)
        }

    async def _ensure_secrets(self, revision: Revision) -> tuple[str, ...]:
        """Generate the missing secrets that the analysis names, and return their names. All others must exist."""
        await copy_inherited_secrets(self._store, self._secrets, revision)
        variables = (v for each in revision.bindings if not each.binding.model for v in each.binding.env)
        bound = (variable.secret for variable in variables if variable.secret)
        user_provided = {*revision.settings.secrets.values(), *bound}
        referenced = {name for component in revision.components for name in component.secret_names}
        built_with = {each.secret for c in revision.components for each in c.build_secrets if each.secret}
        for name in sorted((referenced & user_provided) | built_with):
            await read_workload_secret(self._secrets, name)
        missing = [name for name in sorted(referenced - user_provided) if not await self._secrets.get_version(name)]
        for name in missing:
            await self._secrets.ensure(name)
            fault_injection.crash_if_fault_armed("secret.generated")
        return tuple(missing)


def _format_note(warning: AnalysisWarning) -> str:
    if warning.code in (OVERRIDE_MERGED_WARNING, SAMPLE_VARIABLES_WARNING):
        return warning.message
    prefix = "warning: " if warning.severity == "warning" else ""
    location = f"{format_location(warning.file, warning.line)}: " if warning.file else ""
    return f"{prefix}{location}{warning.message}"


def _get_nonce(prepare: PrepareChangeInput) -> str:
    """Return the nonce of the builds that a change repeats. It is the same in every attempt of the change."""
    return compute_hash(prepare.deployment.id, prepare.deployment.run_id)


def _validate(revision: Revision, analysis: Analysis | None = None) -> Revision:
    """Reject a revision that cannot run. Its `analysis` tells where the missing variables are read."""
    check_has_components(revision.app, revision.components)
    check_required_variables(revision.app, list_unset_variables(analysis or Analysis(tree=""), revision.components))
    for component in revision.components:
        validate_component(revision.app, component)
    validate_schedules(revision.components)
    topological_order((c.name for c in revision.components), revision.edges)
    return revision


def _select_required_variables(request: ChangeRequest, components: Sequence[Component]) -> ChangeRequest:
    """Return the request with only the overrides that give a value to a required variable or to a file."""
    names = [(c.name, env.name) for c in components for env in c.env if env.required]
    required = {format_variable_key(name, owner) for component, name in names for owner in (component, None)}
    required |= {f"{c.name}.file.{file.name}" for c in components for file in c.files}
    required |= {f"{c.name}.build.{each.name}" for c in components for each in c.build_secrets}

    def select(values: Mapping[str, str]) -> dict[str, str]:
        return {key: value for key, value in values.items() if value and key in required}

    return ChangeRequest(app=request.app, settings=select(request.settings), secrets=select(request.secrets))


def _filter_overrides(overrides: AppOverrides, include: Callable[[str], bool]) -> AppOverrides:
    """Return the overrides of the components for which `include` is true."""

    def select(values: Mapping[str, str]) -> dict[str, str]:
        return {key: value for key, value in values.items() if include(key.partition(".")[0])}

    return AppOverrides(
        values=select(overrides.values),
        secrets=select(overrides.secrets),
        observed=select(overrides.observed),
        inherited=tuple(key for key in overrides.inherited if include(key.partition(".")[0])),
    )


def revert_overrides(current: AppOverrides, previous: AppOverrides, keys: Collection[str]) -> AppOverrides:
    """Return `current` with `keys` restored to their values in `previous`."""

    def restore(current: Mapping[str, str], previous: Mapping[str, str]) -> dict[str, str]:
        return {k: v for k, v in current.items() if k not in keys} | {k: v for k, v in previous.items() if k in keys}

    return AppOverrides(
        values=restore(current.values, previous.values),
        secrets=restore(current.secrets, previous.secrets),
        observed=restore(current.observed, previous.observed),
        pending=current.pending,
        inherited=tuple(sorted(({*current.inherited} - {*keys}) | ({*previous.inherited} & {*keys}))),
    )


def _differing_keys(current: AppOverrides, older: AppOverrides) -> tuple[str, ...]:
    new, old = current.values | current.secrets, older.values | older.secrets
    return tuple(sorted(key for key in {*new, *old} if new.get(key) != old.get(key)))


def _check_observed_conflicts(app: str, overrides: AppOverrides, observed: Mapping[str, str]) -> None:
    for key in sorted(overrides.values.keys() & observed.keys()):
        raise WrongPort(
            f"{key} is set to {overrides.values[key]}, but the instance listens on {observed[key]}.",
            component=key.partition(".")[0],
            where=key,
            hint=f"Run `iarnet deploy {app} --set {key}={observed[key]}`, or pass an empty value to remove "
            "the override.",
        )


def _is_equivalent(a: Revision, b: Revision) -> bool:
    ignored = {"number", "copy_of", "created_at", "commit", "tree"}
    return a.tree == b.tree and a.model_dump(exclude=ignored) == b.model_dump(exclude=ignored)
