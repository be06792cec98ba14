"""Turns a component's responses and log lines into problems with remedies."""

import html
import re
import shlex
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass

import httpx

from iarnet.analysis.service_catalog import BACKING_SERVICES
from iarnet.apps.smoke_test.causes import Cause, find_causes
from iarnet.apps.smoke_test.visit import Fetched, has_same_origin
from iarnet.errors import InstanceExited, NotReady
from iarnet.models.analysis import AnalysisWarning, format_location
from iarnet.models.app import Revision
from iarnet.models.component import Component
from iarnet.models.deployment import DeploymentFailure, UnsetVariable
from iarnet.models.problem import Problem
from iarnet.models.variables import is_sensitive
from iarnet.monitoring.exit_reason import find_exit_reason
from iarnet.planning.release_phase import suggest_schema_command
from iarnet.planning.required_variables import format_setting_command
from iarnet.planning.smoke_tests import is_smoke_tested

_LOOPBACK_HOSTS = ("localhost", "127.0.0.1", "::1", "[::1]", "0.0.0.0")
_PRIVATE_ADDRESS = re.compile(r"(?:10|172\.(?:1[6-9]|2\d|3[01])|192\.168)\.[\d.]+")
_SERVICES_BY_PORT = {each.port: each for each in reversed(BACKING_SERVICES)}
_DEBUG_PAGES = {
    "Django": r"seeing this (?:error|page) because you have (?:<[^>]{1,200}>|\s){0,9}DEBUG ?= ?True",
    "Werkzeug": r"\?__debugger__=yes",
    "Rails": r"<p><code>Rails\.root: ",
    "Laravel": r"window\.ignite\(|Whoops! There was an error",
    "Symfony": r"class=\"sf-toolbar",
}
_TAG = re.compile(r"<[^<>]{0,2000}>")
_EXTERNAL_CAUSES = ("missing-table", "connection-refused", "unknown-host", "database-login")
_START_FAILURES = (InstanceExited.__name__, NotReady.__name__)
_OVERRIDE_KEY = re.compile(r"--set ([\w.-]+)=")
_MAX_EVIDENCE, _MAX_EVIDENCE_CHARS = 4, 400


@dataclass(frozen=True, kw_only=True)
class Observation:
    """The responses and log lines of one component.

    Attributes:
        pages: The responses to its requests.
        log: The latest lines of the instance's log, without secrets.
        outdated_lines: How many lines of `log` precede a change to the rest of the application.
        addresses: The origins of all the application's components.
        warnings: The warnings of the analysis, which know where a setting is.
        redact: Masks the secrets in a text.
    """

    revision: Revision
    component: Component
    pages: Sequence[Fetched] = ()
    log: Sequence[str] = ()
    outdated_lines: int = 0
    addresses: Collection[httpx.URL] = ()
    warnings: Sequence[AnalysisWarning] = ()
    redact: Callable[[str], str] = str
    is_running: bool = True

    def report(self, code: str, message: str, evidence: Sequence[str], remedy: str) -> Problem:
        """Return a problem of the component."""
        lines = tuple(self.redact(line)[:_MAX_EVIDENCE_CHARS] for line in dict.fromkeys(evidence) if line)
        message, remedy, lines = self.redact(message), self.redact(remedy), lines[:_MAX_EVIDENCE]
        return Problem(code=code, component=self.component.name, message=message, evidence=lines, remedy=remedy)

    def format_setting(self, name: str) -> str:
        """Return the command that gives a variable of the component a value of the user's choice."""
        variable = UnsetVariable(name=name, component=self.component.name, sensitive=is_sensitive(name))
        return format_setting_command(self.revision.app, [variable], "…")

    def format_deploy(self, *settings: str) -> str:
        """Return the command that deploys the application with these `KEY=VALUE` overrides, in backticks."""
        return (
            f"`{shlex.join(['iarnet', 'deploy', self.revision.app, *(w for s in settings for w in ('--set', s))])}`"
        )


def diagnose(seen: Observation) -> list[Problem]:
    """Return the problems that an observation shows, one for each code. A page that is 401 or 404 is none."""
    failed = [each for each in seen.pages if each.status >= 500 or each.status in (400, 403)]
    problems = [*_explain_causes(seen, failed)]
    errors = [each for each in failed if each.status >= 500 and each.role == "page"]
    if errors and not problems:
        evidence = [*(each.describe() for each in errors), find_exit_reason(seen.log)]
        remedy = f"Find the cause with `iarnet logs {seen.revision.app} -c {seen.component.name}`."
        problems.append(
            seen.report("server-error", f"{errors[0].url.path} fails with a server error.", evidence, remedy)
        )
    return [
        *problems,
        *_check_response_time(seen),
        *_check_redirects(seen),
        *_check_assets(seen),
        *_check_debug(seen),
    ]


def diagnose_failure(revision: Revision, failure: DeploymentFailure) -> tuple[Problem, ...]:
    """Return the problems in the log of an instance that did not start, except those that the hint solves."""
    component = revision.get_component(failure.component)
    if component is None or failure.code not in _START_FAILURES or not is_smoke_tested(component):
        return ()
    problems = diagnose(Observation(revision=revision, component=component, log=failure.log, is_running=False))
    offered = set(_OVERRIDE_KEY.findall(failure.hint))
    return tuple(each for each in problems if offered.isdisjoint(_OVERRIDE_KEY.findall(each.remedy)))


def _explain_causes(seen: Observation, failed: Sequence[Fetched]) -> Iterator[Problem]:
    causes = [
        *(cause for page in failed for cause in find_causes(seen.redact(_extract_text(page)).split("\n"))),
        *(each for each in find_causes(seen.log) if each.code not in _EXTERNAL_CAUSES),
        *find_causes(seen.log[seen.outdated_lines :]),
    ]
    reported: set[str] = set()
    for cause in causes:
        if cause.code not in reported and _is_fault(seen, cause, failed):
            reported.add(cause.code)
            message, remedy = _explain(seen, cause)
            yield seen.report(cause.code, message, [*(each.describe() for each in failed[:2]), cause.line], remedy)


def _extract_text(page: Fetched) -> str:
    """Return the start of an error page as text. Further down, a debug page quotes source code and settings."""
    text = re.sub(r"(?s)<(style|script)\b.*?(?:</\1>|$)", "", page.text) if page.is_html else page.text
    lines = html.unescape(_TAG.sub("\n", text) if page.is_html else text).splitlines()
    return "\n".join([line for line in lines if line.strip()][:12])


def _is_fault(seen: Observation, cause: Cause, failed: Sequence[Fetched]) -> bool:
    """Tell a fault from a message that a healthy program may write, for example while its database starts."""
    if cause.code == "host-rejected":  # a health check uses another host name
        return any(each.status in (400, 403) for each in seen.pages)
    if cause.code == "missing-variable":
        return not any(each.name == cause.subject and (each.value or each.secret) for each in seen.component.env)
    if any(each.status >= 500 and each.role == "page" for each in failed):
        return True
    if cause.code == "missing-file":  # a file server may log each path that it lacks
        return not any(cause.subject.endswith(each.url.path) for each in seen.pages if each.url.path != "/")
    if cause.code not in ("connection-refused", "unknown-host"):
        return True
    host, port = _split_address(cause.subject)
    own = {name for each in seen.revision.components for name in (each.name, *each.aliases)}
    if host in _LOOPBACK_HOSTS:
        return port in _SERVICES_BY_PORT and all(each.port != port for each in seen.component.ports)
    return bool(host) and host not in own and not _PRIVATE_ADDRESS.fullmatch(host)


def _split_address(address: str) -> tuple[str, int]:
    host, _, port = address.rpartition(":")
    return (host, int(port)) if port.isdecimal() else (address, 0)


def _explain(seen: Observation, cause: Cause) -> tuple[str, str]:
    """Return the message and the remedy for a cause."""
    app, name, subject, deploy = seen.revision.app, seen.component.name, cause.subject, seen.format_deploy()
    match cause.code:
        case "missing-table":
            remedy = suggest_schema_command(seen.revision, seen.component, is_running=seen.is_running)
            return f"The database lacks {subject or 'migrations'}.", remedy
        case "missing-variable":
            return f"The variable {subject} is not set.", f"Set it: {seen.format_setting(subject)}."
        case "missing-module":
            remedy = f"Add its package to the project's runtime dependencies, commit, and run {deploy}."
            return f"The module {subject} is not installed.", remedy
        case "missing-library":
            build = seen.component.build
            is_generated = build and build.dockerfile_inline and not build.is_custom
            place = "`packages.txt`" if is_generated and seen.component.language == "python" else "a Dockerfile"
            remedy = f"Add the Debian package that contains it to {place}, commit, and run {deploy}."
            return f"The system library {subject} is not in the image.", remedy
        case "missing-file":
            remedy = (
                f"Commit it, and check that `.gitignore` and `.dockerignore` do not exclude it. Then run {deploy}."
            )
            return f"The file {subject} is not in the image.", remedy
        case "database-login":
            remedy = (
                f"Make the program connect with the variables that `iarnet env ls -a {app}` lists, and run {deploy}."
            )
            return "The database refuses the program's login.", remedy
        case "host-rejected":
            host = seen.pages[0].url.host
            names = [each.name for each in seen.component.env if each.name.endswith("ALLOWED_HOSTS")]
            remedy = f"Allow it: {seen.format_deploy(*(f'{name}.env.{each}={host},localhost' for each in names))}."
            return f"The program rejects the host name {host}.", (
                remedy if names else f"Add it to the program's allowed hosts, commit, and run {deploy}."
            )
        case "connection-refused":
            return f"{subject or 'A server'} refuses the program's connections.", _suggest_address(seen, subject)
        case "unknown-host":
            return f"The host name {subject} does not resolve.", _suggest_address(seen, subject)


def _suggest_address(seen: Observation, address: str) -> str:
    """Return the remedy for an address that leads nowhere: the component that it means, or a new one."""
    name, (host, port) = seen.component.name, _split_address(address)
    hosts = "|".join(map(re.escape, _LOOPBACK_HOSTS if host in _LOOPBACK_HOSTS else [host]))
    pattern = re.compile(rf"(?<![\w.-])(?:{hosts})" + (rf"(?=:{port}\b|/|$)" if port else r"(?![\w.-])"))
    variable = next((each for each in seen.component.env if host and pattern.search(each.value or "")), None)
    others = (each for each in seen.revision.components if each.name not in (name, host))
    target = next((each.name for each in others if any(p.port == port for p in each.ports)), None)
    if not target and host in _LOOPBACK_HOSTS and (service := _SERVICES_BY_PORT.get(port)):
        command = seen.format_deploy(f"{service.key}.add={service.image}", f"{name}.needs.{service.key}=healthy")
        return (
            f"Add the service: {command}. The program must read its address from a variable such as "
            f"{service.conventional_env[0]}, because `localhost` is its own container."
        )
    if variable and target and not variable.secret:
        value = pattern.sub(target, variable.value or "")
        return f"Use the component {target}: {seen.format_deploy(f'{name}.env.{variable.name}={value}')}."
    if variable and (variable.secret or is_sensitive(variable.name, variable.value or "")):
        return f"Correct the address: `iarnet env set -a {seen.revision.app} -c {name} --sensitive {variable.name}`."
    if variable:
        return f"Correct the address: `iarnet deploy {seen.revision.app} --set {name}.env.{variable.name}=…`."
    example = f"{target}:{port}" if target else "that of a server which it can reach"
    return f"Change the address in the program's configuration to {example}, commit, and run {seen.format_deploy()}."


def _check_response_time(seen: Observation) -> Iterator[Problem]:
    slow = [each for each in seen.pages if each.role == "page" and isinstance(each.error, httpx.TimeoutException)]
    if slow and speaks_http(seen.component):
        remedy = f"Find what it waits for with `iarnet logs {seen.revision.app} -c {seen.component.name}`."
        yield seen.report("no-response", f"{slow[0].url.path} does not respond.", [slow[0].describe()], remedy)


def speaks_http(component: Component) -> bool:
    """Return whether a component has answered an HTTP request. A port's protocol is often only a default."""
    return bool(component.health and component.health.type == "http")


def _check_redirects(seen: Observation) -> Iterator[Problem]:
    page = next((each for each in seen.pages if each.redirect and each.role == "page"), None)
    if page is None or (target := page.redirect) is None:
        return
    app, name = seen.revision.app, seen.component.name
    if has_same_origin(target, page.url):
        message = f"{page.url.path} redirects in a loop."
        remedy = f"Make the program trust the header `X-Forwarded-Proto`, commit, and run {seen.format_deploy()}."
    elif any(has_same_origin(target, each) for each in seen.addresses):
        return
    elif (page.url.scheme, target.scheme, target.host) == ("http", "https", page.url.host):
        message = f"{page.url.path} redirects to HTTPS, which this address does not serve."
        remedy = f"Give it a domain: `iarnet domains create -a {app} DOMAIN {name}`, then run {seen.format_deploy()}."
    elif target.host in (*_LOOPBACK_HOSTS, name) and page.url.scheme == "http":
        message = f"{page.url.path} redirects to an address that works only inside its container."
        remedy = f"Set the program's base URL to {page.url.join('/')}, and run {seen.format_deploy()}."
    else:
        return
    yield seen.report("wrong-redirect", message, [page.describe()], remedy)


def _check_assets(seen: Observation) -> Iterator[Problem]:
    assets = [each for each in seen.pages if each.role == "asset"]
    # The server of a single-page application answers an unknown path with its page.
    fallbacks = [each for each in assets if each.status == 200 and each.is_html and _is_page(each)]
    missing = [each for each in assets if each.status in (404, 410) or each.status >= 500]
    if evidence := [*(each.describe() for each in missing), *(f"{each.describe()}, but HTML" for each in fallbacks)]:
        message = f"{len(evidence)} of the {len(assets)} scripts and style sheets of its pages did not load."
        remedy = (
            "Commit these files or create them in the build, and let the program serve them in production. "
            f"Then run {seen.format_deploy()}."
        )
        yield seen.report("missing-asset", message, evidence, remedy)


def _is_page(asset: Fetched) -> bool:
    return asset.url.path.endswith((".js", ".mjs", ".css")) and asset.text.lstrip().startswith("<")


def _check_debug(seen: Observation) -> Iterator[Problem]:
    matches = (
        (page, name) for page in seen.pages for name, mark in _DEBUG_PAGES.items() if re.search(mark, page.text)
    )
    if found := next(matches, None):
        warning = next((each for each in seen.warnings if each.code == "debug-mode" and each.file), None)
        place = f" in {format_location(warning.file or '', warning.line)}" if warning else ""
        message = f"Visitors see {found[1]}'s debug pages, which reveal source code and settings."
        remedy = f"Turn off debug mode{place}, commit, and run {seen.format_deploy()}."
        yield seen.report("debug-page", message, [found[0].describe()], remedy)
