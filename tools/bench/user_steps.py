"""The steps of an application's user, and a client that follows them. `README.md` describes the format."""

import base64
import re
import secrets
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from html.parser import HTMLParser
from typing import Any, Self

import httpx
from pydantic import BaseModel, ConfigDict, model_validator

# A valid PNG file of one pixel, because many applications accept only images.
UPLOAD = base64.b64decode(
    "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAIAAACQd1PeAAAADElEQVR4nGP4z8AAAAMBAQDJ/pLvAAAAAElFTkSuQmCC"
)
_EXCERPT_CHARS = 600
_PLACEHOLDER = re.compile(r"\{\{(\w+)\}\}")


class StepError(Exception):
    """A step did not have the expected result."""


class Step(BaseModel):
    """One request, form submission or command, and what its result must contain."""

    model_config = ConfigDict(frozen=True, extra="forbid")

    get: str = ""
    post: str = ""
    put: str = ""
    form: str = ""
    exec: tuple[str, ...] = ()
    component: str = ""
    headers: dict[str, str] = {}
    fields: dict[str, str] = {}
    body: Any = None
    upload: str = ""
    status: int | None = None
    expect: str = ""
    expect_upload: bool = False
    capture: dict[str, str] = {}

    @model_validator(mode="after")
    def _require_one_action(self) -> Self:
        if sum(map(bool, (self.get, self.post, self.put, self.form, self.exec))) != 1:
            raise ValueError("a step needs exactly one of get, post, put, form and exec")
        return self


@dataclass
class User:
    """Follows steps, and remembers the captured values and the assets that did not load.

    `addresses` maps components to URLs; a step without a component uses the first. `run_command` takes a component
    and a command, and returns its exit status and output.
    """

    addresses: Mapping[str, str]
    run_command: Callable[[str, Sequence[str]], tuple[int | None, str]]
    values: dict[str, str] = field(default_factory=lambda: {"id": f"u{secrets.token_hex(4)}"})
    broken_assets: dict[str, str] = field(default_factory=dict)

    def follow(self, steps: Sequence[Step]) -> None:
        """Run the steps in a new browser session. Raises `StepError` with the number of the first that fails."""
        with self._open_session() as client:
            for number, step in enumerate(steps, 1):
                try:
                    self._run(client, Step.model_validate(substitute(step.model_dump(), self.values)))
                except (StepError, httpx.HTTPError) as error:
                    raise StepError(f"step {number}: {str(error) or type(error).__name__}") from error

    @contextmanager
    def _open_session(self) -> Iterator[httpx.Client]:
        def refuse_other_hosts(request: httpx.Request) -> None:
            if not self._is_published(request.url):
                raise StepError(f"{request.url} is not an address of the application")

        def keep_secure_cookies(_: httpx.Response) -> None:
            # Browsers send these to localhost without TLS.
            for cookie in client.cookies.jar:
                cookie.secure = False

        with httpx.Client(timeout=60, follow_redirects=True, trust_env=False) as client:
            client.event_hooks = {"request": [refuse_other_hosts], "response": [keep_secure_cookies]}
            yield client

    def _is_published(self, url: httpx.URL) -> bool:
        return any(url.netloc == httpx.URL(address).netloc for address in self.addresses.values())

    def _run(self, client: httpx.Client, step: Step) -> None:
        component = step.component or next(iter(self.addresses), "")
        if step.exec:
            status, text = self.run_command(component, step.exec)
            if status != 0:
                raise StepError(f"the command exited with {status}: {text[-_EXCERPT_CHARS:]}")
        elif component in self.addresses:
            response = self._send(client, step, httpx.URL(self.addresses[component]))
            if step.expect_upload and response.content != UPLOAD:
                raise StepError(f"{response.url} is not the uploaded file: {_excerpt(response.text)}")
            text = response.text
        else:
            raise StepError(f"the component {component!r} has no address")
        if step.expect not in text:
            raise StepError(f"{step.expect!r} is not in: {_excerpt(text)}")
        for name, pattern in step.capture.items():
            if not (match := re.search(pattern, text, re.DOTALL)):
                raise StepError(f"{pattern!r} does not match: {_excerpt(text)}")
            self.values[name] = match[1]

    def _send(self, client: httpx.Client, step: Step, base: httpx.URL) -> httpx.Response:
        url = base.join(step.get or step.post or step.put or step.form)
        method = "GET" if step.get else "PUT" if step.put else "POST"
        fields, headers = step.fields, step.headers
        if step.form:
            page = client.get(url, headers=headers)
            form = self._inspect(client, page).find_form({*fields, step.upload} - {""})
            url, fields = page.url.join(form.action), form.defaults | fields
            headers = {
                "Origin": f"{page.url.scheme}://{page.url.netloc.decode()}",
                "Referer": str(page.url),
            } | headers
        files = {step.upload: (f"{self.values['id']}.png", UPLOAD, "image/png")} if step.upload else None
        response = client.request(method, url, headers=headers, data=fields or None, files=files, json=step.body)
        self._inspect(client, response, step.status)
        return response

    def _inspect(self, client: httpx.Client, response: httpx.Response, status: int | None = None) -> "_Page":
        """Check the status of a response, and load the scripts and style sheets that it has on the application."""
        if not (response.status_code == status if status else response.is_success):
            request = response.request
            raise StepError(f"{request.method} {request.url} is {response.status_code}: {_excerpt(response.text)}")
        page = _Page()
        if _is_html(response):
            page.feed(response.text)
        for url in filter(self._is_published, map(response.url.join, page.assets)):
            asset = client.get(url, follow_redirects=False)
            # A single-page application answers a missing file with its page.
            if asset.is_error or (asset.is_success and _is_html(asset)):
                self.broken_assets[url.path] = f"{asset.status_code} {asset.headers.get('content-type', '')}"
        return page


def substitute(value: Any, values: Mapping[str, str]) -> Any:
    """Replace each `{{name}}` in the strings of a JSON value. Raises `StepError` for an unknown name."""
    if isinstance(value, dict):
        return {key: substitute(each, values) for key, each in value.items()}
    if isinstance(value, list | tuple):
        return [substitute(each, values) for each in value]
    if not isinstance(value, str):
        return value
    if unknown := set(_PLACEHOLDER.findall(value)) - set(values):
        raise StepError(f"no step has captured {', '.join(sorted(unknown))}")
    return _PLACEHOLDER.sub(lambda match: values[match[1]], value)


@dataclass
class _Form:
    action: str
    names: set[str] = field(default_factory=set)
    defaults: dict[str, str] = field(default_factory=dict)


class _Page(HTMLParser):
    """Collects a page's forms, and the URLs of its scripts and style sheets."""

    def __init__(self) -> None:
        super().__init__()
        self.assets: list[str] = []
        self.forms: list[_Form] = []

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        values = {name: value or "" for name, value in attrs}
        if tag == "script" and values.get("src"):
            self.assets.append(values["src"])
        elif tag == "link" and values.get("rel") == "stylesheet" and values.get("href"):
            self.assets.append(values["href"])
        elif tag == "form":
            self.forms.append(_Form(values.get("action", "")))
        elif tag in {"input", "textarea", "select", "button"} and self.forms and (name := values.get("name")):
            self.forms[-1].names.add(name)
            is_sent = "checked" in values or values.get("type") not in {"checkbox", "radio", "file", "submit"}
            if tag == "input" and is_sent:
                self.forms[-1].defaults[name] = values.get("value", "")

    def find_form(self, names: set[str]) -> _Form:
        for form in self.forms:
            if names <= form.names:
                return form
        raise StepError(f"no form has {sorted(names)}; the page has {[sorted(form.names) for form in self.forms]}")


def _is_html(response: httpx.Response) -> bool:
    return "text/html" in response.headers.get("content-type", "")


def _excerpt(text: str) -> str:
    visible = re.sub(r"<(style|script)\b.*?</\1>|<[^>]*>", " ", text, flags=re.DOTALL)
    return " ".join(visible.split())[:_EXCERPT_CHARS]
