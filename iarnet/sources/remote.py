"""Access to remote Git repositories, with URL policy, credentials and redirect handling."""

import base64
import contextlib
import os
import re
import shlex
import tempfile
from collections.abc import AsyncIterator, Callable, Iterator
from dataclasses import dataclass, field, replace
from pathlib import Path
from urllib.parse import unquote, urlsplit

from iarnet.errors import (
    AccessDenied,
    IarnetError,
    InvalidInput,
    InvalidUrl,
    PrerequisiteMissing,
    RepositoryNotFound,
    SourceError,
)
from iarnet.models.credential import CredentialScope, matches_destination
from iarnet.models.source import RemoteRefs
from iarnet.runtime.ssrf_guard import (
    GIT_HINT,
    HostAllowlist,
    classify_address,
    parse_ip,
    require_allowed_addresses,
    resolve_host_addresses,
)
from iarnet.secrets.base import SecretStore, credential_secret_name
from iarnet.secrets.credentials import read_credential
from iarnet.secrets.redaction import Redactor
from iarnet.sources.git_env import (
    GitExecutableConfig,
    build_git_env,
    build_ssh_command,
    pinned_remote_git_config,
)
from iarnet.sources.git_errors import (
    classify_remote_git_error,
    is_git_redirect_error,
    is_unknown_git_object_error,
    not_a_repository_error,
)
from iarnet.sources.subprocess_runner import ProcessResult, run_process
from iarnet.sources.url import RepositoryUrl, parse_repository_url

_MAX_ATTEMPTS = 4
_MAX_LISTED_REFS = 5000
_LOCATION = re.compile(r"<= Recv header: location: (\S+)", re.IGNORECASE)
_UPLOAD_PACK_SUFFIX = re.compile(r"/info/refs\?service=git-upload-pack$")
# Git tries these suffixes when it opens a local repository.
_REPOSITORY_SUFFIXES = ("", "/.git", ".git", ".git/.git")


@dataclass(frozen=True)
class GitUrlPolicy:
    """Which repository URLs are allowed in addition to HTTPS and SSH on public hosts.

    `allowlist` replaces `private_hosts` for repositories that a Dockerfile names.
    """

    file: bool = False
    http: bool = False
    private_hosts: bool = False
    allowlist: HostAllowlist | None = None


@dataclass
class GitRemoteConnector:
    """Opens remote repositories under a URL policy.

    `keys` is a private directory for temporary SSH key files and `known_hosts`. `parent` is the repository that named
    the URLs, as submodules or redirects, or None if the operator did. A URL that a repository names has no more
    access than that repository, and none to `protected_directories`. `credential_urls` narrows the destinations of
    every credential.
    """

    program: GitExecutableConfig
    policy: GitUrlPolicy
    keys: Path
    secrets: SecretStore | None
    protected_directories: tuple[Path, ...] = ()
    parent: "GitRemote | None" = None
    credential_urls: tuple[str, ...] | None = None

    @contextlib.asynccontextmanager
    async def open(self, url: str, credential: str | None) -> AsyncIterator["GitRemote"]:
        """Validate a URL and yield a remote that authenticates with the named credential.

        Raises `InvalidUrl`, `SourceError`, or as `read_credential`.
        """
        parsed = self.parse_url(url)
        secret, scope = "", None
        if credential and parsed.scheme != "file":
            secret, scope = await self._load_credential(credential, url)
        with contextlib.ExitStack() as stack:
            key = stack.enter_context(_key_file(self.keys, secret)) if secret and parsed.scheme == "ssh" else None
            header = _authorization(parsed, secret) if secret and not key else ""
            redact = await Redactor().extend([secret] if secret else [])
            access = _RemoteAuth(credential, scope, header, key, redact)
            yield GitRemote(self, parsed, await self.resolve_host(parsed), access)

    async def resolve_host(self, url: RepositoryUrl) -> tuple[str, ...]:
        """Resolve and check the URL's host. The result is empty for local paths and proxied URLs."""
        if url.scheme == "file":
            return ()
        allowlist = self.policy.allowlist
        is_allowed = allowlist.allows(url.host, url.port) if allowlist else self.policy.private_hosts
        hint = allowlist.hint(url.host, url.port) if allowlist else GIT_HINT
        if self.program.proxy and url.scheme != "ssh":
            # The proxy resolves and vets hostnames. IP literals are still checked here.
            with contextlib.suppress(ValueError):
                require_allowed_addresses(url.host, (url.host,), allow_private=is_allowed, hint=hint)
            return ()
        addresses = await resolve_host_addresses(url.host, url.port, allow_private=is_allowed, hint=hint)
        if self.parent and _are_public(self.parent.addresses) and not _are_public(addresses):
            raise InvalidUrl(
                f"A repository on a public host cannot refer to the private host {url.host}.",
                where=url.host,
                hint="Deploy a copy of the repository from a private host.",
            )
        return addresses

    def parse_url(self, url: str) -> RepositoryUrl:
        """Parse a URL and check its scheme against the policy and the parent. Raises `InvalidUrl`."""
        parsed = parse_repository_url(url, allow_file=self.policy.file, allow_http=self.policy.http)
        if self.parent is None:
            return parsed
        if parsed.scheme == "http" and self.parent.url.scheme in ("https", "ssh"):
            raise InvalidUrl(
                "A repository that is fetched over an encrypted connection cannot refer to a plain HTTP URL.",
                where=".gitmodules",
                hint="Use an https URL.",
            )
        if parsed.scheme == "file" and self.parent.url.scheme != "file":
            raise InvalidUrl(
                "A remote repository cannot refer to a local one.",
                where=".gitmodules",
                hint="Push the submodule to a server and use that URL.",
            )
        if parsed.scheme == "file" and self._is_protected(parsed):
            raise InvalidUrl(
                "A repository cannot refer to the node's data directory.",
                where=".gitmodules",
                hint="Use the URL of the submodule's own repository.",
            )
        return parsed

    def _is_protected(self, url: RepositoryUrl) -> bool:
        path = unquote(url.text.removeprefix("file://"), errors="surrogateescape").rstrip("/")
        if "@[" in path or "\0" in path:  # Git would take the part up to `]` for a host and open another path
            return True
        return any(
            Path(os.path.realpath(path + suffix)).is_relative_to(directory.resolve())
            for suffix in _REPOSITORY_SUFFIXES
            for directory in self.protected_directories
        )

    async def _load_credential(self, credential: str, url: str) -> tuple[str, CredentialScope]:
        if self.secrets is None:
            raise PrerequisiteMissing(
                "This node has no secret store.", where=credential, hint="Configure secrets.key_file."
            )
        return await read_credential(self.secrets, credential_secret_name(credential), "git", url)


@dataclass(frozen=True)
class _RemoteAuth:
    credential: str | None
    scope: CredentialScope | None
    authorization: str = field(repr=False)
    key: Path | None
    redact: Callable[[str], str] = field(repr=False)


@dataclass
class GitRemote:
    """An open remote repository. `url` changes when the server redirects to another allowed URL."""

    connector: GitRemoteConnector
    url: RepositoryUrl
    addresses: tuple[str, ...]
    access: _RemoteAuth

    @property
    def child_connector(self) -> GitRemoteConnector:
        """The connector for URLs that this repository names."""
        return replace(self.connector, parent=self)

    def open_submodule(self, url: str) -> contextlib.AbstractAsyncContextManager["GitRemote"]:
        """Open a repository that this one names, with the credential only if it may be sent there."""
        is_same_kind = (self.child_connector.parse_url(url).scheme == "ssh") == (self.url.scheme == "ssh")
        return self.child_connector.open(
            url, self.access.credential if is_same_kind and self._may_send(url) else None
        )

    def explain_withheld_credential(self, url: str) -> str:
        """Return the next step if there is a credential that may not be sent to a URL, or else an empty string."""
        if not self.access.scope or self._may_send(url):
            return ""
        if self.access.scope.allows("git", url):
            return (
                "A preview may not use the credential here. "
                "Run `iarnet environments preview-policy set APP --repository URL`."
            )
        return "The credential is not for this URL. Store it again with `iarnet env secrets set` and one more --url."

    async def list_refs(self, *patterns: str) -> dict[str, str]:
        """Map the refs that end with one of `patterns` to their SHAs. `HEAD` is the default branch."""
        result = await self._run_git(lambda url: ["ls-remote", "-q", "--", url, *patterns])
        lines = (line.split("\t", 1) for line in result.stdout.decode("utf-8", "replace").splitlines())
        return {name: sha for sha, name in (line for line in lines if len(line) == 2)}

    async def list_branches_and_tags(self) -> RemoteRefs:
        """Return the default branch, and the first 5,000 branches and tags each."""
        patterns = ("HEAD", "refs/heads/*", "refs/tags/*")
        result = await self._run_git(lambda url: ["ls-remote", "-q", "--symref", "--", url, *patterns])
        text = result.stdout.decode("utf-8", "replace")
        default = re.search(r"^ref: refs/heads/(\S+)\tHEAD$", text, re.MULTILINE)

        def select(kind: str) -> tuple[str, ...]:
            names = re.findall(rf"^[0-9a-f]+\trefs/{kind}/([^\s^]+)$", text, re.MULTILINE)
            return tuple(sorted(names)[:_MAX_LISTED_REFS])

        heads = {name: sha for sha, name in re.findall(r"^([0-9a-f]+)\trefs/heads/(.+)$", text, re.MULTILINE)}
        return RemoteRefs(
            default_branch=default[1] if default else "", branches=select("heads"), tags=select("tags"), heads=heads
        )

    async def fetch(
        self, repository: Path, *specs: str, depth: int | None, watch: Callable[[], None] | None = None
    ) -> bool:
        """Fetch refspecs into a bare repository, with full history if `depth` is None.

        Returns:
            False if the server does not have the requested object.
        """
        depth_options = (
            [f"--depth={depth}"] if depth else ["--unshallow"] if (repository / "shallow").exists() else []
        )
        args = ["fetch", "-q", "--no-tags", "--no-write-fetch-head", "--refmap=", "--no-auto-gc", *depth_options]
        result = await self._run_git(
            lambda url: [*args, "--", url, *specs], repository=repository, watch=watch, allow_missing=True
        )
        return result.returncode == 0

    async def authorize_request(self, origin: str, path: str) -> tuple[tuple[str, ...], dict[str, str]]:
        """Check an HTTP origin that this repository names, such as `https://host:8443`. Raises `InvalidUrl`.

        Returns:
            The addresses to connect to, which are empty behind a proxy, and the headers with the credential, which
            are empty unless it may be sent to the percent-encoded `path` there.
        """
        connector = self.child_connector
        url = connector.parse_url(f"{origin}/lfs")
        authorization = self._get_authorization(origin + path)
        return await connector.resolve_host(url), {"Authorization": authorization} if authorization else {}

    async def authenticate_lfs(self) -> bytes:
        """Ask an SSH server for the URL and the headers of its LFS API, as JSON. Raises `RepositoryNotFound`."""
        env, url = self._environment(), self.url
        # SSH passes a command to the server's shell as one string, so its words are quoted.
        command = shlex.join(["git-lfs-authenticate", url.path, "download"])
        user = ["-l", url.user] if url.user else []
        argv = [*shlex.split(env["GIT_SSH_COMMAND"]), "-p", str(url.port), *user, "--", url.host, command]
        result = await run_process(argv, env=env)
        if result.returncode:
            raise RepositoryNotFound(
                "The server offers no LFS access over SSH.", hint="Use the repository's HTTPS URL."
            )
        return result.stdout

    async def _run_git(
        self,
        args: Callable[[str], list[str]],
        *,
        repository: Path | None = None,
        watch: Callable[[], None] | None = None,
        allow_missing: bool = False,
    ) -> ProcessResult:
        for _ in range(_MAX_ATTEMPTS):
            argv = [self.connector.program.git, *args(self.url.text)]
            result = await run_process(argv, env=self._environment(repository), watch=watch)
            if result.returncode == 0 or (allow_missing and is_unknown_git_object_error(result.stderr)):
                return result
            if not is_git_redirect_error(result.stderr):
                break
            await self._follow_redirect()
        raise self._to_error(result.stderr)

    def _may_send(self, url: str) -> bool:
        scope, limit = self.access.scope, self.connector.credential_urls
        return bool(scope and scope.allows("git", url)) and (limit is None or matches_destination(url, limit))

    def _get_authorization(self, url: str) -> str:
        return self.access.authorization if self._may_send(url) else ""

    def _to_error(self, stderr: str) -> IarnetError:
        found = classify_remote_git_error(
            self.access.redact(stderr), where=self._location(), authenticated=bool(self.access.credential)
        )
        hint = (self.connector.parent or self).explain_withheld_credential(self.url.text)
        if hint and isinstance(found, AccessDenied | RepositoryNotFound):
            return type(found)(found.message, where=found.where, hint=hint, log=found.log)
        directory = Path(self.url.path)
        is_directory = self.url.scheme == "file" and directory.is_dir()
        return not_a_repository_error(directory) if is_directory and isinstance(found, RepositoryNotFound) else found

    def _environment(self, repository: Path | None = None) -> dict[str, str]:
        config = pinned_remote_git_config(self.url, self.addresses)
        if authorization := self._get_authorization(self.url.text):
            config += ((f"http.{self.url.origin}/.extraHeader", f"Authorization: {authorization}"),)
        env = build_git_env(self.connector.program, repository=repository, config=config)
        if self.url.scheme != "ssh":
            return env
        if not self.connector.program.ssh:
            raise PrerequisiteMissing(
                "ssh is not installed.", where="ssh", hint="Install OpenSSH, or use an HTTPS URL."
            )
        known_hosts = self.connector.keys / "known_hosts"
        command = build_ssh_command(
            self.connector.program, self.url, self.addresses[0], key=self.access.key, known_hosts=known_hosts
        )
        return env | {"GIT_SSH_COMMAND": command, "GIT_SSH_VARIANT": "ssh"}

    async def _follow_redirect(self) -> None:
        """Follow an HTTP redirect if its target is allowed. The credential follows only within its destinations."""
        env = self._environment() | {"GIT_TRACE_CURL": "1", "GIT_TRACE_CURL_NO_DATA": "1"}
        result = await run_process(
            [self.connector.program.git, "ls-remote", "-q", "--", self.url.text, "HEAD"], env=env
        )
        found = _LOCATION.findall(result.stderr)
        if not found or not _UPLOAD_PACK_SUFFIX.search(found[-1]):
            hint = "Open the URL in a browser and use the URL that it redirects to."
            raise SourceError(
                "The server redirects to a URL that is not a Git repository.", where=self._location(), hint=hint
            )
        target = _UPLOAD_PACK_SUFFIX.sub("", found[-1])
        if target.startswith("/"):
            parts = urlsplit(self.url.text)
            target = f"{parts.scheme}://{parts.netloc}{target}"
        redirected = parse_repository_url(target, allow_http=self.connector.policy.http and self.url.scheme == "http")
        if redirected.scheme not in ("http", "https"):
            raise InvalidUrl("The server redirects to a URL that is not HTTP or HTTPS.", where=self._location())
        self.url, self.addresses = redirected, await self.child_connector.resolve_host(redirected)

    def _location(self) -> str:
        return self.url.path if self.url.scheme == "file" else self.url.text


def _are_public(addresses: tuple[str, ...]) -> bool:
    """Return whether there are addresses and all of them are public."""
    return bool(addresses) and all(classify_address(parse_ip(each)) == "public" for each in addresses)


def _authorization(url: RepositoryUrl, secret: str) -> str:
    """Return the value of the `Authorization` header for a token or `user:password`."""
    if not secret.strip() or re.search(r"[\x00-\x1f]", secret.strip()):
        hint = "Store a token for HTTPS URLs, or a private key for SSH URLs."
        raise InvalidInput("The credential is not a valid token.", where=url.host, hint=hint)
    pair = secret.strip() if ":" in secret else f"x-access-token:{secret.strip()}"
    return f"Basic {base64.b64encode(pair.encode()).decode()}"


@contextlib.contextmanager
def _key_file(directory: Path, secret: str) -> Iterator[Path]:
    handle, name = tempfile.mkstemp(prefix="key-", dir=directory)
    try:
        with os.fdopen(handle, "w") as file:
            file.write(secret.replace("\r\n", "\n").strip() + "\n")
        yield Path(name)
    finally:
        os.unlink(name)
