"""Storing the secrets and the configuration of a recorded state, which is input from another node (decision 0302).

A record never replaces one of the adopter's secrets, resources or backup targets, and gains none by naming it.
"""

import zlib
from base64 import b64decode
from collections.abc import AsyncIterator
from dataclasses import dataclass

from iarnet.analysis.component_names import make_unique_name
from iarnet.data.bindings.connections import build_model_binding
from iarnet.data.configuration.writer import ConfigurationWriter
from iarnet.data.resources.external import require_allowed_host
from iarnet.errors import AlreadyExists, Conflict, IarnetError, InvalidInput
from iarnet.federation.adoption.app_state import (
    find_upload,
    list_password_secrets,
    list_secret_names,
    map_target_secrets,
    name_adopted_credential,
)
from iarnet.federation.adoption.context import ControlContext
from iarnet.federation.adoption.domains import restore_domains
from iarnet.federation.adoption.losses import find_target_obstacle
from iarnet.models.access import Resource
from iarnet.models.backup_target import LOCAL_TARGET, NO_TARGET, BackupTarget
from iarnet.models.control import AppState
from iarnet.models.credential import CredentialScope
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.resource_url import parse_resource_url
from iarnet.providers.peer.secrets import list_secret_names as list_spec_secrets
from iarnet.secrets.base import (
    app_secret_prefix,
    find_secret_app,
    is_reserved_secret,
    qualify_secret_name,
    split_secret_name,
    webhook_secret_name,
)

_CHUNK_BYTES = 1024 * 1024
_MAX_UPLOAD_CHUNKS = 256


@dataclass(frozen=True)
class StateImport:
    """The import of `state` into `project`. Each step is idempotent.

    Attributes:
        is_trusted: This node trusts the record's signer, so it accepts wildcard domains and private addresses.
        has_yielded: This node has controlled the application before, so its secrets here may be outdated.
    """

    context: ControlContext
    state: AppState
    project: str
    is_trusted: bool
    has_yielded: bool = False

    async def check(self) -> None:
        """Raise `Conflict` if a secret or a resource cannot be stored, or `InvalidInput` for an unknown type."""
        state, app = self.state, self.state.app.name
        for resource in filter(None, [state.resource, *(each.resource for each in state.bound_resources)]):
            if resource.kind == "template":
                self.context.catalog.get_type_of(resource)
        for resource in self._list_external_resources():
            await self._check_resource(resource)
        passwords = {name for each in self._list_external_resources() for name in list_password_secrets(each)}
        names = self._list_secret_names()
        # Even one that does not exist yet: this node would later use the record's value, or disclose its own.
        if reserved := [name for name in names if is_reserved_secret(name, app) and name not in passwords]:
            raise Conflict(
                f"{app} uses a secret named {reserved[0]}, and that name is reserved on this node.",
                where=reserved[0],
                hint="Restore the controller, or deploy the application anew.",
            )
        for name in names:
            self._require_project_secret(name)
            await self._require_same_secret(name)

    async def store_secrets(self) -> list[str]:
        """Store the secrets and credentials, and return the names of the secrets without a value."""
        secrets, state, app = self.context.secrets, self.state, self.state.app.name
        names = self._list_secret_names()
        for name in names:
            if (secret := state.secrets.get(name)) and (self._is_own(name) or not await secrets.get_version(name)):
                await secrets.restore(name, secret.value, secret.version)
        if git := state.credentials.get("git"):
            scope = CredentialScope(purpose="git", urls=git.urls)
            await secrets.put(name_adopted_credential(self.project, app, "git"), git.value, scope)
        if webhook := state.credentials.get("webhook"):
            await secrets.put(webhook_secret_name(app), webhook.value)
        elif (push := state.configuration.push) and push.webhook:
            await secrets.ensure(webhook_secret_name(app))
        return [name for name in names if not state.secrets.get(name)]

    async def store_configuration(self, actor: str) -> list[str]:
        """Store the configuration of the imported application, and describe what conflicts with this node's own."""
        context, configuration = self.context, self.state.configuration
        writer = ConfigurationWriter(
            store=context.store,
            catalog=context.catalog,
            app=self.state.app.name,
            project=self.project,
            actor=actor,
            now=context.clock(),
            allows_wildcards=self.is_trusted,
            has_certificates=True,
        )
        await self._store_bindings(writer)
        await self._store_upload(writer.notes)
        if schedule := configuration.backup_schedule:
            schedule = schedule.model_copy(update={"target": await self._store_target(writer.notes)})
        # `list_losses` names what is left out. This node's own application of a source's name must gain no access.
        rules = tuple(rule for rule in configuration.firewall_rules if not rule.source_app)
        update = {
            "backup_schedule": schedule,
            "firewall_rules": rules,
            "exposed_services": (),
            "external_endpoints": (),
        }
        await writer.complete(configuration.model_copy(update=update), self.state.revision)
        return [*writer.notes, *await restore_domains(context, self.state)]

    def _list_secret_names(self) -> list[str]:
        """Leave out the secrets of the bound resources that IARNet runs, which come with their own records."""
        state = self.state
        names = list_secret_names(state.app, state.revision) | {*filter(self._is_own, state.secrets)}
        names |= {name for each in state.instances for name in list_spec_secrets(each.spec)}
        names |= {name for each in self._list_external_resources() for name in list_password_secrets(each)}
        running = {each.resource.name for each in state.bound_resources if each.resource.kind == "template"}
        return sorted(name for name in names if find_secret_app(name) not in running)

    def _list_external_resources(self) -> list[ManagedResource]:
        """Return the bound resources that have a URL, as this node registers them."""
        return [
            ManagedResource(
                **each.model_dump(include={"name", "url", "has_password", "actor", "created_at"}),
                project=self.project,
                kind="external",
                type=parse_resource_url(each.url).type,
                allows_local=each.allows_local and self.is_trusted,
            )
            for each in (bound.resource for bound in self.state.bound_resources)
            if each.kind != "template"
        ]

    def _is_own(self, secret: str) -> bool:
        return secret.startswith(f"{app_secret_prefix(self.state.app.name)}/")

    async def _check_resource(self, resource: ManagedResource) -> None:
        store, name, app = self.context.store, resource.name, self.state.app.name
        if found := await store.resources.find(name):
            fields = {"project", "url", "has_password"}
            is_taken = found.kind == "template" or found.model_dump(include=fields) != resource.model_dump(
                include=fields
            )
        else:
            project = await store.projects.find_project(Resource(kind="app", name=name))
            is_taken = project not in (None, self.project) or name in {
                app,
                *(a.name for a in await store.apps.list()),
            }
            await require_allowed_host(parse_resource_url(resource.url), allows_local=resource.allows_local)
        if is_taken:
            message = f"{app} is bound to {name}, and this node has something else with that name."
            raise AlreadyExists(message, where=name, hint=f"Delete it first, or adopt {app} on another admin node.")

    def _require_project_secret(self, stored: str) -> None:
        """Refuse a secret outside the project that the application joins. Renaming it would replace instances."""
        (owner, name), app = split_secret_name(stored), self.state.app.name
        if find_secret_app(stored) is None and (owner != self.project or qualify_secret_name(owner, name) != stored):
            raise Conflict(
                f"{app} uses the secret {name} of the project {owner}, but would join the project {self.project}.",
                where=name,
                hint=f"Create that project here if necessary, and run `iarnet apps adopt {app} --project {owner}`.",
            )

    async def _require_same_secret(self, name: str) -> None:
        secrets, secret, app = self.context.secrets, self.state.secrets.get(name), self.state.app.name
        exists = await secrets.get_version(name) and not (self._is_own(name) and self.has_yielded)
        if exists and not (secret and secret.value == await secrets.get(name)):
            raise AlreadyExists(
                f"{app} uses a secret named {name}, and this node has a different one with that name.",
                where=name,
                hint=f"Remove it with `iarnet env secrets rm {name}`, or adopt {app} on another admin node.",
            )

    async def _store_bindings(self, writer: ConfigurationWriter) -> None:
        store = self.context.store
        for resource in self._list_external_resources():
            if not await store.resources.find(resource.name):
                await store.resources.create(resource)
        applied = {each.binding.resource: each.binding for each in self.state.revision.bindings}
        for options in self.state.configuration.bindings:
            # A binding that differs from the revision's counts as a change of all components.
            same = applied.get(options.resource)
            if options.model:
                # The time selects the key that the instances have, and only among the application's own secrets.
                created_at = same.created_at if same else writer.now
                binding = build_model_binding(options, writer.app, actor=writer.actor, now=created_at)
            else:
                binding = writer.build_binding(options, await store.resources.get(options.resource))
            if same:
                binding = binding.model_copy(
                    update=same.model_dump(include={"created_at", "created_by", "copy_data"})
                )
            await store.resource_bindings.add(binding, replace=True)

    async def _store_upload(self, notes: list[str]) -> None:
        if self.state.upload and (source := find_upload(self.state)):
            try:
                await self.context.sources.import_commit(source, _decompress(self.state.upload))
            except IarnetError as error:
                command = f"iarnet deploy . -a {source.app}"
                notes.append(f"The uploaded code was left out. {error.message} Upload it again with `{command}`.")

    async def _store_target(self, notes: list[str]) -> str:
        """Return the name here of the schedule's target, after adding it if necessary."""
        recorded, policies = self.state.backup_target, self.context.store.backup_policies
        if recorded is None or find_target_obstacle(self.state, is_trusted=self.is_trusted):
            return LOCAL_TARGET
        own = await policies.list_targets()
        target = next((each for each in own if each.location == recorded.location), None)
        if target is None:
            target = await self._add_target(recorded, {each.name for each in own if each.project == self.project})
        elif target.project != self.project or not await self._has_key(target):
            notes.append(f"Scheduled backups go to the target local: another target has {recorded.location}.")
            return LOCAL_TARGET
        await self.context.host.scan_target(self.project, target.name)
        return target.name

    async def _add_target(self, recorded: BackupTarget, taken: set[str]) -> BackupTarget:
        secrets, credentials = self.context.secrets, self.state.credentials
        while True:
            name = make_unique_name(recorded.name, {*taken, LOCAL_TARGET, NO_TARGET})
            update = {
                "name": name,
                "project": self.project,
                "access_key_secret": name_adopted_credential(self.project, self.state.app.name, f"{name}/access-key"),
                "secret_key_secret": name_adopted_credential(self.project, self.state.app.name, f"{name}/secret-key"),
                "node_schedule": None,
            }
            target = recorded.model_copy(update=update)
            # The key of a deleted target is kept, because its backups would be lost without it.
            if not await secrets.get_version(target.key_secret) or await self._has_key(target):
                break
            taken.add(name)
        bucket = CredentialScope(purpose="backup", urls=(target.bucket_url,))
        for kind, secret in map_target_secrets(target).items():
            await secrets.put(secret, credentials[kind].value, None if kind == "backup-key" else bucket)
        await self.context.store.backup_policies.add_target(target)
        return target

    async def _has_key(self, target: BackupTarget) -> bool:
        secrets, key = self.context.secrets, self.state.credentials["backup-key"].value
        return bool(await secrets.get_version(target.key_secret)) and await secrets.get(target.key_secret) == key


async def _decompress(upload: str) -> AsyncIterator[bytes]:
    try:
        decompressor, rest = zlib.decompressobj(), b64decode(upload)
        for _ in range(_MAX_UPLOAD_CHUNKS):
            yield decompressor.decompress(rest, _CHUNK_BYTES)
            if decompressor.eof:
                return
            rest = decompressor.unconsumed_tail
    except (ValueError, zlib.error):
        pass
    raise InvalidInput("Its archive is malformed or too large.")
