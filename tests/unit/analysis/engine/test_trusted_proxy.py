"""Programs believe the gateway when it says that somebody comes by HTTPS."""

from iarnet.analysis.engine import analyze
from iarnet.analysis.memory import MemoryTree
from iarnet.models.component import Component

DJANGO = {
    "requirements.txt": "django\ngunicorn\n",
    "manage.py": "os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'shop.settings')",
    "shop/wsgi.py": "application = 1",
}


def web(files: dict[str, str]) -> tuple[Component, str]:
    component = analyze(MemoryTree(files)).components[0]
    return component, (component.build and component.build.dockerfile_inline) or ""


def test_python_is_told_by_its_image_or_by_a_setting() -> None:
    component, recipe = web(DJANGO)
    assert "FORWARDED_ALLOW_IPS=*" in recipe
    component, _ = web({**DJANGO, "Dockerfile": "FROM python\nCOPY . .\nEXPOSE 80\nCMD gunicorn shop.wsgi\n"})
    assert ("FORWARDED_ALLOW_IPS", "*") in [(variable.name, variable.value) for variable in component.env]


def test_pages_of_php_see_it_as_their_server_s_own() -> None:
    _, recipe = web({"index.php": "<?php"})
    assert "SetEnvIf X-Forwarded-Proto ^https$ HTTPS=on" in recipe
