"""The losses of an adoption. The same list is shown before and after it."""

from collections.abc import Iterator, Sequence

from iarnet.federation.adoption.app_state import (
    find_upload,
    list_bound_models,
    list_missing_git_credentials,
    map_target_secrets,
)
from iarnet.models.control import MAX_UPLOAD_BYTES, AppState
from iarnet.models.inference import ModelReplica
from iarnet.models.quantity import format_size
from iarnet.planning.model_availability import explain_unavailable_models

_TRUST_REMEDY = "Its controller must trust all admin nodes (`iarnet network trust add NODE`)"


def list_losses(state: AppState, replicas: Sequence[ModelReplica], *, is_trusted: bool) -> tuple[str, ...]:
    """Describe what an adopter lacks, with the remedies.

    Args:
        replicas: The replicas of models that the adopter knows, except those of the controller.
        is_trusted: The adopter trusts the controller.
    """
    return (
        *_list_source_losses(state),
        *_list_backup_losses(state, is_trusted),
        *_list_model_losses(state, replicas, is_trusted),
        *_list_other_losses(state),
    )


def find_target_obstacle(state: AppState, *, is_trusted: bool) -> str:
    """Return why an adopter cannot use the target of the backup schedule; empty if it can, or if that is `local`."""
    if (target := state.backup_target) is None:
        return ""
    if target.kind != "s3":
        return "it is a directory of the controller's machine"
    if not map_target_secrets(target).keys() <= state.credentials.keys():
        return f"its keys are not recorded. {_TRUST_REMEDY}"
    if not is_trusted and (target.allows_private or not target.location.startswith("https://")):
        return "it may have a private address, and the adopter does not trust the controller"
    return ""


def _list_source_losses(state: AppState) -> Iterator[str]:
    app, upload = state.app.name, find_upload(state)
    if upload and not state.upload:
        yield (
            f"The uploaded code exceeds {format_size(MAX_UPLOAD_BYTES)} when compressed, and is not carried over. "
            f"Upload it again with `iarnet deploy . -a {app}`."
        )
    elif state.app.git.is_upload and not (upload and upload.git.ref == state.app.git.ref):
        yield f"The latest upload does not run, and is not carried over. Repeat it with `iarnet deploy . -a {app}`."
    if any(source.edit for source in state.sources):
        yield (
            f"{app} runs edits that are not in its Git repository, and the next deployment replaces them. "
            f"Export them with `iarnet apps code patch {app} --at deployed`."
        )
    if state.undeployed_edit:
        yield f"The edits up to commit {state.undeployed_edit[:12]} are not recovered, unless they were deployed."
    if credentials := sorted(list_missing_git_credentials(state)):
        yield (
            f"The Git credential is not recorded. {_TRUST_REMEDY}. "
            f"Otherwise store {credentials[0]} on the adopter, and pass --credential to the next deployment."
        )
    if (push := state.configuration.push) and push.webhook:
        yield f"The webhook has the controller's address. `iarnet deployments on-push show {app}` prints the new one."
    running = {state.revision.images.get(each.spec.component) for each in state.instances}
    for component in state.revision.components:
        if component.schedules and component.build and state.revision.images.get(component.name) not in running:
            yield (
                f"The jobs of {component.name} fail if no running member has its image. "
                f"Build it with `iarnet deploy {app} --no-fetch`."
            )


def _list_backup_losses(state: AppState, is_trusted: bool) -> Iterator[str]:
    if state.backup_target and (obstacle := find_target_obstacle(state, is_trusted=is_trusted)):
        yield f"Scheduled backups go to the adopter's target local instead of {state.backup_target.name}: {obstacle}."
    if state.has_local_backups:
        yield (
            "The backups in directories of the controller's machine stay there. To restore one, copy or mount its "
            "target on the adopter, and add it with its key (`iarnet backups targets key`). "
            "An S3 target is carried over."
        )


def _list_model_losses(state: AppState, replicas: Sequence[ModelReplica], is_trusted: bool) -> Iterator[str]:
    if is_trusted:
        for each in explain_unavailable_models(list_bound_models(state), replicas):
            yield f"{each.message} {each.remedy}"
        return
    for model in list_bound_models(state):
        yield (
            f"The binding of the model {model} is not carried over, because the adopter does not trust the "
            f"controller. Bind it again with `iarnet resources bind -a {state.app.name} {model}`."
        )


def _list_other_losses(state: AppState) -> Iterator[str]:
    app, configuration = state.app.name, state.configuration
    for name in sorted(name for name, secret in state.secrets.items() if secret is None):
        yield f"The secret {name} has no recorded value. Store it with `iarnet env secrets set {name}`."
    for domain in configuration.domains:
        if domain.certificate == "uploaded" and domain.host not in state.certificates:
            command = f"iarnet domains create -a {app} {domain.host} {domain.component} --replace"
            yield (
                f"The certificate of {domain.host} is not recorded. {_TRUST_REMEDY}. "
                f"Otherwise upload it on the adopter with `{command} --cert FILE --key FILE`."
            )
    if state.environment_of:
        yield f"{app} is no longer an environment of {state.environment_of}, and inherits no further variables."
    for pool in sorted({c.placement.pool for c in state.revision.components if c.placement and c.placement.pool}):
        yield f"The pool {pool} is not carried over. Create one with that name on the adopter."
    if state.bound_apps:
        clients = ", ".join(state.bound_apps)
        yield f"The applications that are bound to {app} are adopted with it: {clients}."
    for each in state.bound_resources:
        if each.resource.kind == "plugin":
            yield f"{each.resource.name} becomes an external resource, which its plugin no longer manages."
    for rule in configuration.firewall_rules:
        if rule.source_app:
            yield f"{rule.source_app} loses its access to {rule.component}. Add that firewall rule again."
    if configuration.alert_rules:
        yield "Alerts go to the adopter's receivers. The controller's receivers and silences are not carried over."
    for name in configuration.exposed_services:
        yield f"{name} needs a new key. Create one with `iarnet services expose {app}.{name}`."
    for endpoint in configuration.external_endpoints:
        yield f"Add the external endpoint {endpoint.address} of {endpoint.component} again."
