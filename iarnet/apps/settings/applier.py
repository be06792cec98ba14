"""Applying and reverting the changes of settings in a plan."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from datetime import datetime
from secrets import token_bytes

from iarnet.apps.autoscaling.replicas import require_measured_metrics
from iarnet.apps.push.signatures import SECRET_KEY_BYTES, format_webhook_secret
from iarnet.apps.settings.checks import locate_errors
from iarnet.apps.settings.diff import list_change_actions
from iarnet.data.bindings.validation import check_path
from iarnet.data.configuration.reader import read_configuration
from iarnet.data.configuration.writer import ConfigurationWriter
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.models.activity_io import ApplySettingsInput
from iarnet.models.app_configuration import parse_entry
from iarnet.models.audit import AuditEntry
from iarnet.models.autoscaler import ScalingPolicy
from iarnet.models.base import Value
from iarnet.models.deployment import Deployment
from iarnet.models.firewall import FirewallRuleSpec
from iarnet.models.resource_binding import BindingOptions
from iarnet.models.setting_change import SettingChange
from iarnet.models.webhook import PushSettings
from iarnet.runtime import fault_injection
from iarnet.secrets.base import SecretStore, webhook_secret_name
from iarnet.store.base import Clock, Store
from iarnet.traffic.firewall.status import load_app_firewall
from iarnet.traffic.gateway.base import Gateway


@dataclass(frozen=True, kw_only=True)
class SettingsApplier:
    """Stores planned changes. Both methods can be repeated, and raise `StaleEpoch` for a superseded deployment.

    Attributes:
        watch_certificate: Starts issuing or deleting the certificate of a host.
    """

    store: Store
    secrets: SecretStore
    catalog: ResourceCatalog
    gateway: Gateway
    clock: Clock
    watch_certificate: Callable[[str], Awaitable[None]]

    async def apply(self, request: ApplySettingsInput) -> None:
        """Store the changes. A new entry is first marked as the file's, so that an interruption leaves no orphan."""
        app, epoch = await self.store.apps.get(request.deployment.app), request.deployment.epoch
        created = {each.key: "" for each in request.changes if each.action == "create"}
        await self.store.apps.set_declared(app.name, created | app.declared, epoch)
        writer = self._create_writer(request.deployment, app.project)
        for change in request.changes:
            with locate_errors(change.key, change.location):
                await self._check_running_state(writer, change.name, parse_entry(change.key, change.after))
                await self._write(writer, request.deployment, change)
        await self._notify(request)
        if request.declared is not None:
            await self.store.apps.set_declared(app.name, request.declared, epoch)

    async def revert(self, request: ApplySettingsInput) -> None:
        """Take back those of the changes that were stored, unless a command has changed their entries since."""
        app, keys = await self.store.apps.get(request.deployment.app), {each.key for each in request.changes}
        declared = {key: digest for key, digest in app.declared.items() if digest or key not in keys}
        await self.store.apps.set_declared(app.name, declared, request.deployment.epoch)
        actual = (await read_configuration(self.store, app.name)).list_entries()
        writer = self._create_writer(request.deployment, app.project)
        for change in reversed(request.changes):
            if actual.get(change.key) == parse_entry(change.key, change.after):
                await self._write(writer, request.deployment, change.invert())
        await self._notify(request)

    def _create_writer(self, deployment: Deployment, project: str) -> ConfigurationWriter:
        return ConfigurationWriter(
            store=self.store,
            catalog=self.catalog,
            app=deployment.app,
            project=project,
            actor=deployment.actor,
            now=deployment.started_at,
        )

    async def _check_running_state(self, writer: ConfigurationWriter, name: str, entry: Value | None) -> None:
        """Run the checks that need running instances, which a plan does not have."""
        match entry:
            case BindingOptions(model=None):
                resource = await self.store.resources.get(name)
                await check_path(self.store, writer.build_binding(entry, resource), resource)
            case FirewallRuleSpec(kind="allow-app"):
                rule = writer.build_rule(entry)
                (await load_app_firewall(self.store, writer.app, rule)).require_enforceable(rule)
            case ScalingPolicy():
                await require_measured_metrics(self.store, writer.app, name, entry)

    async def _write(self, writer: ConfigurationWriter, deployment: Deployment, change: SettingChange) -> None:
        entry, secret = parse_entry(change.key, change.after), webhook_secret_name(writer.app)
        has_webhook = isinstance(entry, PushSettings) and entry.webhook
        if has_webhook and not await self.secrets.get_version(secret):
            await self.secrets.put(secret, format_webhook_secret(token_bytes(SECRET_KEY_BYTES)))
        await (writer.put(change.name, entry) if entry else writer.remove(change.key))
        fault_injection.crash_if_fault_armed("setting.stored")
        if change.section == "push" and not has_webhook:
            await self.secrets.delete(secret)
        await self.store.audit.enqueue(build_audit_entry(deployment, writer.project, change, self.clock()))

    async def _notify(self, request: ApplySettingsInput) -> None:
        for change in (each for each in request.changes if each.section == "domains"):
            if any(each and each.get("certificate") != "none" for each in (change.before, change.after)):
                await self.watch_certificate(change.name)
        if any(each.section in ("domains", "routes") for each in request.changes):
            await self.gateway.refresh(request.deployment.app)


def build_audit_entry(deployment: Deployment, project: str, change: SettingChange, now: datetime) -> AuditEntry:
    """Return the record of a change, with the action of the corresponding route."""
    return AuditEntry(
        time=now,
        actor=deployment.actor,
        project=project,
        action=list_change_actions(change)[0],
        target_kind="app",
        target=deployment.app,
        outcome="succeeded",
        details={"operation": f"{change.action} {change.key}", "deployment": deployment.id, "file": change.location},
    )
