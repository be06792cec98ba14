"""Reading of Kamal's `config/deploy.yml`."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.models.component import Component

RAILS = {
    "Dockerfile": 'FROM ruby:3.4-slim\nWORKDIR /rails\nCOPY . .\nEXPOSE 80\nCMD ["./bin/rails", "server"]\n',
    "config/deploy.yml": """service: shop
image: you/shop
servers:
  web:
    - 192.0.2.1
env:
  secret:
    - RAILS_MASTER_KEY
  clear:
    SOLID_QUEUE_IN_PUMA: true
volumes:
  - "shop_storage:/rails/storage"
  - /etc/shop:/shop
""",
}


def only_component(files: dict[str, str]) -> Component:
    (component,) = analyze(InMemorySourceTree(files)).components
    return component


def test_reads_volumes_and_clear_variables() -> None:
    component = only_component(RAILS)
    assert [(volume.name, volume.path) for volume in component.volumes] == [("shop-storage", "/rails/storage")]
    assert {variable.name: variable.value for variable in component.env}["SOLID_QUEUE_IN_PUMA"] == "true"


@pytest.mark.parametrize(
    "text", ["- hosts: all\n", "service: a\nimage: <%= x\n  :", "service: a\nimage: b\nvolumes: {a: b}\n", "{", "\0"]
)
def test_ignores_foreign_or_invalid_deploy_file(text: str) -> None:
    assert only_component({**RAILS, "config/deploy.yml": text}).volumes == ()
