"""Applications that lead to HTTPS, where nobody has it for them."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.memory import MemoryTree
from iarnet.models.component import Component

RAILS = {"Gemfile": 'gem "rails"\n', "config.ru": "run Rails.application\n", "config/application.rb": ""}
IMAGE = {"Dockerfile": 'FROM ruby:3.4-slim\nWORKDIR /rails\nCOPY . .\nEXPOSE 80\nCMD ["./bin/rails", "server"]\n'}


def only(settings: str, more: dict[str, str]) -> Component:
    text = f"Rails.application.configure do\n  {settings}\nend\n"
    (component,) = analyze(MemoryTree({**RAILS, **more, "config/environments/production.rb": text})).components
    return component


@pytest.mark.parametrize(("more", "home"), [(IMAGE, "/rails"), ({}, "/app")])
@pytest.mark.parametrize("settings", ["config.force_ssl = true", "config.assume_ssl = true"])
def test_one_that_insists_on_https_answers_without(settings: str, more: dict[str, str], home: str) -> None:
    (file,) = only(settings, more).files
    assert file.path == f"{home}/config/initializers/iarnet.rb"
    assert "config.force_ssl = false" in (file.value or "")


@pytest.mark.parametrize("settings", ["# config.force_ssl = true", 'config.force_ssl = ENV["TLS"]', ""])
def test_one_that_does_not_is_left_alone(settings: str) -> None:
    assert only(settings, IMAGE).files == ()


EXPRESS = "const app = require('express')()\napp.listen(3000)\n"


@pytest.mark.parametrize(
    ("code", "told"),
    [
        ("res.redirect('https://' + (req.hostname || 'example.org') + req.url)", True),
        ("res.redirect(301, `https://${req.headers.host}${req.url}`)", True),
        ("res.redirect('https://example.org/login')", False),
    ],
)
def test_people_are_told_of_others(code: str, told: bool) -> None:
    files = {"package.json": '{"dependencies": {"express": "4"}, "scripts": {"start": "node a.js"}}'}
    warnings = analyze(MemoryTree({**files, "a.js": f"{EXPRESS}app.use((req, res) => {code})\n"})).warnings
    assert ("leads-to-https" in {warning.code for warning in warnings}) is told


@pytest.mark.parametrize(("value", "told"), [("True", True), ("not DEBUG", True), ("False", False)])
def test_and_of_those_of_django(value: str, told: bool) -> None:
    start = "os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'shop.settings')"
    files = {"requirements.txt": "django\n", "manage.py": start, "shop/wsgi.py": "application = 1"}
    found = analyze(MemoryTree({**files, "shop/settings.py": f"if LIVE:\n    SECURE_SSL_REDIRECT = {value}\n"}))
    assert ("leads-to-https" in {warning.code for warning in found.warnings}) is told
