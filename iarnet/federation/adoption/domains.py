"""The default domains and the certificates of an application across an adoption (decision 0301)."""

from contextlib import suppress

from iarnet.errors import AlreadyExists, InvalidCertificate, InvalidConfig, InvalidInput, NotFound
from iarnet.federation.adoption.context import ControlContext
from iarnet.models.control import AppState, RecordedCertificate
from iarnet.models.domains import Domain


async def read_certificates(context: ControlContext, app: str, own_id: str) -> dict[str, RecordedCertificate]:
    """Return the certificates of an application's domains, by host."""
    found = {}
    for domain in await context.store.domains.list(app):
        if domain.certificate != "none" and (stored := await context.store.domains.get_certificate(domain.host)):
            with suppress(NotFound, InvalidConfig):  # the adopter then obtains another certificate
                found[domain.host] = RecordedCertificate(
                    chain=stored.chain,
                    key=await context.secrets.get(stored.key),
                    obtained_by=stored.inherited_from or own_id,
                    problem=domain.problem,
                )
    return found


async def restore_domains(context: ControlContext, state: AppState) -> list[str]:
    """Store the default domains, and the certificates of all stored ones. Describe what is not recovered."""
    app, domains, notes = state.app.name, context.store.domains, []
    for domain in (each for each in state.default_domains if not each.is_wildcard):
        try:
            await domains.put(domain.model_copy(update={"app": app}))
        except (AlreadyExists, InvalidInput) as error:
            notes.append(f"The domain {domain.host} is not recovered. {error.message} {error.hint}")
    for domain in await domains.list(app):
        recorded = state.certificates.get(domain.host)
        if recorded and not await _store_certificate(context, domain, recorded) and domain.certificate == "uploaded":
            command = f"iarnet domains create -a {app} {domain.host} {domain.component} --replace"
            notes.append(f"{domain.host} has no certificate. Upload one with `{command} --cert FILE --key FILE`.")
    return notes


async def _store_certificate(context: ControlContext, domain: Domain, recorded: RecordedCertificate) -> bool:
    """Store a certificate as if it had been uploaded, and return whether it is valid."""
    try:
        certificate = context.host.validate_certificate(recorded.chain, recorded.key, domain.host)
    except InvalidCertificate:
        return False
    credentials = context.host.get_credentials()
    if not (credentials and credentials.member.id == recorded.obtained_by):
        certificate = certificate.model_copy(update={"inherited_from": recorded.obtained_by})
    await context.secrets.put(certificate.key, recorded.key)
    await context.store.domains.put_certificate(certificate)
    await context.store.domains.set_problem(domain.host, recorded.problem)
    return True
