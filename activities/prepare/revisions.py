"""Which state is asked for: an old revision again, or a new one from the newest code, analysis and settings."""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass

from iarnet.errors import MissingVariable, NotFound, NothingToRun, WrongPort
from iarnet.models.activity_io import PrepareInput
from iarnet.models.analysis import Analysis
from iarnet.models.app import App, AppOverrides, Revision
from iarnet.models.component import Build, Component
from iarnet.models.image import BuildRequest
from iarnet.models.source import Source
from iarnet.models.workflow_io import ChangeRequest
from iarnet.planning.desired import check, qualify, written
from iarnet.planning.graph import closure, order
from iarnet.planning.partial_deploy import partial, refuse_all_but_size
from iarnet.planning.volumes import with_data_kept
from iarnet.runtime import fault_injection
from iarnet.secrets.base import Secrets
from iarnet.sources.base import Sources, Tree
from iarnet.store.base import Clock, Store

ImageNamer = Callable[[str, Tree, Build], str]
"""(app, its tree, build) -> a name that changes when what is built does."""

Correct = Callable[[Analysis, AppOverrides], Analysis]
"""The user's settings over what analysis says."""


@dataclass(frozen=True)
class Target:
    """`postponed`: the settings that an old revision has otherwise, and the next deployment as they are now."""

    revision: Revision
    builds: dict[str, BuildRequest]
    postponed: tuple[str, ...] = ()


class Revising:
    def __init__(
        self, store: Store, sources: Sources, secrets: Secrets, name_image: ImageNamer, correct: Correct, clock: Clock
    ) -> None:
        self._store = store
        self._sources = sources
        self._secrets = secrets
        self._name_image = name_image
        self._correct = correct
        self._clock = clock

    async def target(self, prepare: PrepareInput) -> Target:
        """The revision to reach, stored unless this is a dry run, with the generated secrets that it names."""
        request = prepare.request
        app = await self._store.apps.get(request.app)
        if request.revision is not None and (prepare.compensation or not (request.settings or request.secrets)):
            revision = await self._old(app, request.revision)
            if await self._is_away(revision):
                revision = await self._renumbered(revision, prepare.dry_run)
            return Target(revision, await self._builds(app, revision), _differing(app.settings, revision.settings))
        runs = await self._current(app)
        if request.cause == "migrate" and runs:
            # What runs, and nothing newer.
            revision = await self._renumbered(runs, prepare.dry_run)
            return Target(revision, await self._builds(app, revision))
        settings = _merged(app.settings, request)
        _refuse_set(app.name, settings, request.observed)
        try:
            revision = await self._asked(app, prepare, settings, runs)
        except MissingVariable:
            await self._keep(app, settings, prepare)  # nothing is wrong with them: they may be given one by one
            raise
        await self._keep(app, settings, prepare)
        revision = await self._saved(revision, prepare.dry_run)
        return Target(revision, await self._builds(app, revision))

    async def latest(self, name: str) -> Revision:
        """The last one, or what a deployment would make the first. Raises what would keep it from that."""
        if latest := await self._latest(name):
            return latest
        app = await self._store.apps.get(name)
        return _checked(await self._made(app, "", app.settings, None))

    async def _latest(self, name: str) -> Revision | None:
        return next(iter(await self._store.facts.revisions(name, limit=1)), None)

    async def _current(self, app: App) -> Revision | None:
        """The one that runs, or ran last; where none ever came up, the one that was tried last."""
        return await self._old(app, app.revision) if app.revision else await self._latest(app.name)

    async def _asked(
        self, app: App, prepare: PrepareInput, settings: AppOverrides, runs: Revision | None
    ) -> Revision:
        request = prepare.request
        if request.revision is not None:
            return _checked(await self._varied(app, await self._old(app, request.revision), request))
        new = await self._made(app, prepare.commit, settings, runs)
        if request.components:
            released = closure(request.components, [c.name for c in new.components], new.edges)
            new = partial(new, released, await self._there(app, runs or new))
        return _checked(new)

    async def _there(self, app: App, revision: Revision) -> Revision:
        """Of one that never came up, what it has left."""
        if app.revision:
            return revision
        left = {instance.component for instance in await self._store.instances.list(app=app.name)}
        return revision.model_copy(update={"components": tuple(c for c in revision.components if c.name in left)})

    async def _varied(self, app: App, old: Revision, request: ChangeRequest) -> Revision:
        """Only what is asked changes: what else was set, or imported, since then waits for a deployment."""
        refuse_all_but_size(old, request)
        settings = _merged(old.settings, request)
        new = await self._made(app, old.commit, _of(settings, lambda name: name not in old.skipped_components), old)
        if not old.skipped_components:
            return new
        asked = _of(_merged(AppOverrides(), request), lambda name: name in old.skipped_components)
        varied = self._correct(Analysis(tree=old.tree, components=old.components), asked).components
        released = {c.name for c in new.components} - old.skipped_components.keys()
        whole = partial(new, released, old.model_copy(update={"components": varied}))
        return whole.model_copy(update={"settings": settings})

    async def _saved(self, revision: Revision, dry_run: bool) -> Revision:
        """The latest again when nothing has changed, else with the next number."""
        latest = await self._latest(revision.app)
        same = latest if latest and _same(latest, revision) else None
        revision = same or revision.model_copy(update={"number": latest.number + 1 if latest else 1})
        if not dry_run:
            if not same:
                await self._store.facts.save_revision(revision)
            fault_injection.reached("revision.saved")
            await self._ensure_secrets(revision)
        return revision

    async def _keep(self, app: App, settings: AppOverrides, prepare: PrepareInput) -> None:
        if settings != app.settings and not prepare.dry_run:
            await self._store.apps.set_settings(app.name, settings)

    async def _renumbered(self, revision: Revision, dry_run: bool) -> Revision:
        """The same under a new number: what is lost keeps its name until it comes back."""
        latest = await self._latest(revision.app) or revision
        again = revision.model_copy(update={"number": latest.number + 1, "created_at": self._clock()})
        if not dry_run:
            await self._store.facts.save_revision(again)
        return again

    async def _is_away(self, revision: Revision) -> bool:
        """Instances of it may still run where nobody can be asked now."""
        rows = [row for row in await self._store.instances.list(app=revision.app) if row.revision == revision.number]
        if not rows:
            return False
        reached = {s.info.id for s in await self._store.providers.states() if s.status == "active"}
        return any(row.provider_id not in reached for row in rows)

    async def _old(self, app: App, number: int) -> Revision:
        revision = await self._store.facts.revision(app.name, number)
        if revision is None:
            known = ", ".join(str(r.number) for r in await self._store.facts.revisions(app.name)) or "none"
            raise NotFound(f"{app.name} has no revision {number}.", where=app.name, hint=f"There are: {known}.")
        return revision

    async def _made(self, app: App, commit: str, settings: AppOverrides, before: Revision | None) -> Revision:
        """Of all components, and without a number of its own yet. `before` says where data lies."""
        source, analysis = await self._analysed(app, commit)
        components = tuple(qualify(app.name, c, analysis.edges) for c in analysis.components)
        corrected = self._correct(analysis.model_copy(update={"components": components}), settings)
        components = tuple(map(written, corrected.components))
        return Revision(
            app=app.name,
            number=1,
            commit=source.commit,
            tree=source.tree,
            subdir=source.git.subdir,
            components=with_data_kept(components, await self._holders(before, components) if before else ()),
            edges=corrected.edges,
            images=await self._images(app, source, components),
            settings=settings,
            created_at=self._clock(),
        )

    async def _holders(self, runs: Revision, components: Sequence[Component]) -> Sequence[Component]:
        """Who has data by now. One that comes back has again what it had taken over from another."""
        back = {c.name for c in components if c.volumes and not runs.component(c.name)}
        if not back:
            return runs.components
        alive, revisions = await self._store.facts.alive(runs.app), await self._store.facts.revisions(runs.app)
        last = {c.name: c for each in reversed(revisions) if each.number in alive for c in each.components}
        heirs = (c for c in last.values() if c.name in back and any(volume.owner_component for volume in c.volumes))
        return (*runs.components, *heirs)

    async def _analysed(self, app: App, commit: str) -> tuple[Source, Analysis]:
        source = await self._store.facts.source(app.name, commit)
        analysis = await self._store.facts.analysis(app.name, source.part) if source else None
        if source is None or analysis is None:
            raise NotFound(f"{app.name} is not analysed yet.", where=app.name, hint=f"iarnet deploy {app.name}")
        if not analysis.components:
            raise NothingToRun(
                f"{app.name} has nothing to run.", where=app.git.url, hint="Describe it in an iarnet.yaml."
            )
        return source, analysis

    async def _tree(self, app: App, source: Source) -> Tree:
        tree = await self._sources.tree(app.name, source.tree)
        return tree.subtree(source.git.subdir) if source.git.subdir else tree

    async def _images(self, app: App, source: Source, components: Sequence[Component]) -> dict[str, str]:
        """By component. The code is looked at only for what is built from it: that takes a process of git's."""
        images = {c.name: c.image or "" for c in components}
        if built := [(c.name, c.build) for c in components if c.build]:
            tree = await self._tree(app, source)
            images |= {name: self._name_image(app.name, tree, build) for name, build in built}
        return images

    async def _builds(self, app: App, revision: Revision) -> dict[str, BuildRequest]:
        return {
            c.name: BuildRequest(
                app=app.name,
                component=c.name,
                tree=revision.tree_of(c.name),
                subdir=revision.subdir,
                build=c.build,
                image=revision.images[c.name],
            )
            for c in revision.components
            if c.build
        }

    async def _ensure_secrets(self, revision: Revision) -> None:
        """Make what analysis names, check what the user names: only the former may be made up."""
        given = set(revision.settings.secrets.values())
        named = {env.secret for c in revision.components for env in c.env if env.secret}
        named |= {file.secret for c in revision.components for file in c.files if file.secret}
        for name in sorted(named & given):
            await self._secrets.get(name)
        for name in sorted(named - given):
            await self._secrets.ensure(name)
            fault_injection.reached("secret.made")


def _checked(revision: Revision) -> Revision:
    for component in revision.components:
        check(revision.app, component)
    order((c.name for c in revision.components), revision.edges)
    return revision


def _of(settings: AppOverrides, counts: Callable[[str], bool]) -> AppOverrides:
    """Those of some components."""

    def theirs(given: Mapping[str, str]) -> dict[str, str]:
        return {key: value for key, value in given.items() if counts(key.partition(".")[0])}

    return AppOverrides(**{kind: theirs(given) for kind, given in settings})


def _merged(settings: AppOverrides, request: ChangeRequest) -> AppOverrides:
    """What a user says of what was observed is all that counts from then on."""
    values = _over(settings.values, request.settings, request.secrets)
    secrets = _over(settings.secrets, request.secrets, request.settings)
    observed = {k: v for k, v in settings.observed.items() if k not in request.settings} | request.observed
    return AppOverrides(values=values, secrets=secrets, observed=observed)


def as_before(now: AppOverrides, before: AppOverrides, keys: Collection[str]) -> AppOverrides:
    """These keys are again what they were, the others stay."""

    def again(now: Mapping[str, str], before: Mapping[str, str]) -> dict[str, str]:
        return {k: v for k, v in now.items() if k not in keys} | {k: v for k, v in before.items() if k in keys}

    return AppOverrides(
        values=again(now.values, before.values),
        secrets=again(now.secrets, before.secrets),
        observed=again(now.observed, before.observed),
    )


def _over(old: Mapping[str, str], new: Mapping[str, str], other: Mapping[str, str]) -> dict[str, str]:
    """A key is a value or a secret: giving one takes the other away, and an empty value whatever there was."""
    return {k: v for k, v in {**old, **new}.items() if v != "" and (k in new or k not in other)}


def _differing(now: AppOverrides, then: AppOverrides) -> tuple[str, ...]:
    new, old = now.values | now.secrets, then.values | then.secrets
    return tuple(sorted(key for key in {*new, *old} if new.get(key) != old.get(key)))


def _refuse_set(app: str, settings: AppOverrides, observed: Mapping[str, str]) -> None:
    for key in sorted(settings.values.keys() & observed.keys()):
        raise WrongPort(
            f"{key} is set to {settings.values[key]}, and what has started listens on {observed[key]}.",
            component=key.partition(".")[0],
            where=key,
            hint=f"iarnet deploy {app} --set {key}={observed[key]}; without a value, the setting is taken back.",
        )


def _same(a: Revision, b: Revision) -> bool:
    ignored = {"number", "created_at", "commit", "tree"}
    return a.tree == b.tree and a.model_dump(exclude=ignored) == b.model_dump(exclude=ignored)
