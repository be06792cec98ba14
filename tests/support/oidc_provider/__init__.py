"""A real OpenID Connect provider for tests: the certified `oidc-provider` package, which `provider.js` configures."""

import json
import re
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import httpx
import pytest

from tests.conftest import skip_missing

HERE = Path(__file__).parent
CLIENT_ID, CLIENT_SECRET = "iarnet", "secret with + and %"


@dataclass(frozen=True)
class OidcProvider:
    issuer: str
    accounts_file: Path

    def set_account(self, subject: str, **claims: object) -> None:
        accounts = json.loads(self.accounts_file.read_text())
        self.accounts_file.write_text(json.dumps(accounts | {subject: claims}))

    def sign_in(self, authorization_url: str, subject: str) -> str:
        """Fill in the provider's form as a browser would, and return the node's URL that it redirects to."""
        with httpx.Client(base_url=self.issuer, timeout=120, trust_env=False) as browser:
            form = browser.get(authorization_url).headers["location"]
            resume = browser.post(form, data={"subject": subject}).headers["location"]
            return browser.get(resume).headers["location"]


@contextmanager
def run_oidc_provider(directory: Path) -> Iterator[OidcProvider]:
    """Install the provider if necessary, and run it without accounts."""
    setup = [sys.executable, HERE.parents[2] / "tools" / "setup" / "console.py", "oidc-provider"]
    installed = subprocess.run(setup, capture_output=True, text=True, timeout=900, check=False)
    if "Node.js is missing" in installed.stderr:
        skip_missing("Node.js")
    if installed.returncode:
        pytest.fail(installed.stdout + installed.stderr, pytrace=False)
    accounts = directory / "accounts.json"
    accounts.write_text("{}")
    argv = [installed.stdout.splitlines()[-1], HERE / "provider.js", accounts]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout
            issuer = next((line.split()[1] for line in process.stdout if line.startswith("issuer ")), None)
            assert issuer, "the provider exited"
            yield OidcProvider(issuer, accounts)
        finally:
            process.kill()


def read_confirmation_link(page: httpx.Response) -> str:
    """Return the link with which a user confirms that the CLI may have the session."""
    (link,) = re.findall(r'<a href="([^"]+)"', page.raise_for_status().text)
    return str(link)
