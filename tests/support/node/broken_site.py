"""A BusyBox website that starts, but lacks a style sheet and complains about a variable."""

import json
from pathlib import Path

from tests.support.node.busybox import application, server
from tests.support.node.repository import Repository

_SCRIPT = (
    'mkdir /tmp/p; cd /tmp/p; echo "<link rel=stylesheet href=/site.css>" > index.html; '
    "if env | grep MAIL_HOST; then touch site.css; else echo Error: MAIL_HOST is not set; fi; exec httpd -f -p 8080"
)
PROBLEM_CODES = ["missing-variable", "missing-asset"]


def create_broken_site(directory: Path, **more: str) -> Repository:
    """Create its repository. Setting `MAIL_HOST` fixes both problems."""
    return application(directory, server("web", json.dumps(f"sh -c '{_SCRIPT}'"), stop_grace_period="0s", **more))
