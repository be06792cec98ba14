"""The `doctor` command."""

from contextlib import suppress
from urllib.parse import urlsplit

import typer

from iarnet.cli.doctor.result import DoctorCheckContext, DoctorCheckResult
from iarnet.cli.exit_codes import EXIT_FAILED, EXIT_OK
from iarnet.cli.output import colorize_status
from iarnet.cli.session import IGNORED_CONFIG_NOTE, CliSession, get_session
from iarnet.config.settings import LoadedSettings, Settings, load_settings
from iarnet.errors import InvalidConfig
from iarnet.runtime.address_file import read_live_address


def run_doctor(ctx: typer.Context) -> None:
    """Check this machine's prerequisites and suggest fixes.

    Exits with 1 if a check fails.
    """
    # Imported lazily: the checks load the database, Docker and Temporal libraries.
    from iarnet.cli.doctor.checks import is_api_reachable, run_doctor_checks

    session = get_session(ctx)
    loaded, config_error = _load_config(session)
    settings = _apply_running_port(loaded.settings)
    running = is_api_reachable(_base_url(settings))
    machine = DoctorCheckContext(settings, session.environ, running, config_files=loaded.config_files)
    found = (
        [config_error]
        if config_error
        else [DoctorCheckResult(name="configuration", state="ok", message=_describe_config_source(session, loaded))]
    )
    found += run_doctor_checks(machine)
    failed = [check for check in found if check.state == "fail"]
    if session.output.json:
        session.output.print_json({"ok": not failed, "checks": found})
    else:
        session.output.print_table(
            ("result", "check", "details"), [(colorize_status(c.state), c.name, _format_details(c)) for c in found]
        )
    raise typer.Exit(EXIT_FAILED if failed else EXIT_OK)


def _load_config(session: CliSession) -> tuple[LoadedSettings, DoctorCheckResult | None]:
    """Load the settings. If they are invalid, return defaults and a failed check, so that other checks can run."""
    try:
        return session.load(), None
    except InvalidConfig as error:
        message = f"{error.message} ({error.where})" if error.where not in error.message else error.message
        environ = {key: value for key, value in session.environ.items() if not key.startswith("IARNET_")}
        defaults = load_settings({}, environ, {})
        return defaults, DoctorCheckResult(name="configuration", state="fail", message=message, fix=error.hint)


def _describe_config_source(session: CliSession, loaded: LoadedSettings) -> str:
    files = {o.name for o in loaded.origins.values() if o.source == "file"}
    source = f"loaded from {', '.join(sorted(files))}" if files else "no configuration file; using defaults"
    return f"{source} ({IGNORED_CONFIG_NOTE})" if session.ignores_config_file else source


def _apply_running_port(settings: Settings) -> Settings:
    """Use the API port of a running node, which may come from a flag or from its working directory."""
    with suppress(OSError):
        if port := urlsplit(read_live_address(settings.address_file)).port:
            return settings.model_copy(update={"listen_addr": str(settings.api_address._replace(port=port))})
    return settings


def _base_url(settings: Settings) -> str:
    address = settings.api_address
    local = address._replace(host="127.0.0.1") if address.host == "0.0.0.0" else address
    return f"{'https' if settings.tls.enabled else 'http'}://{local}"


def _format_details(check: DoctorCheckResult) -> str:
    return f"{check.message}\n-> {check.fix}" if check.fix else check.message
