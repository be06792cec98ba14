"""Applications that redirect every request to HTTPS."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.models.component import Component

RAILS = {"Gemfile": 'gem "rails"\n', "config.ru": "run Rails.application\n", "config/application.rb": ""}
IMAGE = {"Dockerfile": 'FROM ruby:3.4-slim\nWORKDIR /rails\nCOPY . .\nEXPOSE 80\nCMD ["./bin/rails", "server"]\n'}


def analyze_rails(settings: str, more: dict[str, str]) -> Component:
    text = f"Rails.application.configure do\n  {settings}\nend\n"
    (component,) = analyze(
        InMemorySourceTree({**RAILS, **more, "config/environments/production.rb": text})
    ).components
    return component


@pytest.mark.parametrize(("more", "workdir"), [(IMAGE, "/rails"), ({}, "/app")])
@pytest.mark.parametrize("settings", ["config.force_ssl = true", "config.assume_ssl = true"])
def test_disables_rails_redirect(settings: str, more: dict[str, str], workdir: str) -> None:
    (file,) = analyze_rails(settings, more).files
    assert file.path == f"{workdir}/config/initializers/iarnet.rb"
    assert "config.force_ssl = false" in (file.value or "")


@pytest.mark.parametrize("settings", ["# config.force_ssl = true", 'config.force_ssl = ENV["TLS"]', ""])
def test_rails_without_redirect_is_unchanged(settings: str) -> None:
    assert analyze_rails(settings, IMAGE).files == ()
