"""Servers trust the gateway's `X-Forwarded-Proto` header."""

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.models.component import Component

DJANGO = {
    "requirements.txt": "django\ngunicorn\n",
    "manage.py": "os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'shop.settings')",
    "shop/wsgi.py": "application = 1",
}


def analyze_web(files: dict[str, str]) -> tuple[Component, str]:
    component = analyze(InMemorySourceTree(files)).components[0]
    return component, (component.build and component.build.dockerfile_inline) or ""


def test_python_trusts_forwarded_headers() -> None:
    component, dockerfile = analyze_web(DJANGO)
    assert "FORWARDED_ALLOW_IPS=*" in dockerfile
    component, _ = analyze_web({**DJANGO, "Dockerfile": "FROM python\nCOPY . .\nEXPOSE 80\nCMD gunicorn shop.wsgi\n"})
    assert ("FORWARDED_ALLOW_IPS", "*") in [(variable.name, variable.value) for variable in component.env]


def test_php_sets_https_from_forwarded_header() -> None:
    _, dockerfile = analyze_web({"index.php": "<?php"})
    assert "SetEnvIf X-Forwarded-Proto ^https$ HTTPS=on" in dockerfile
