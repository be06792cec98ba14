"""The one real deployment of `make test`: a Git URL goes in, and a running application comes out."""

from pathlib import Path

from tests.support.node.engine import list_engine_objects
from tests.support.node.harness import HTTP, InstalledNode, run_node
from tests.support.node.repository import repository
from tests.support.providers.docker_engine import IMAGE

DOCKERFILE = f"""FROM {IMAGE}
COPY index.html /www/
EXPOSE 8080
STOPSIGNAL KILL
CMD ["httpd", "-f", "-p", "8080", "-h", "/www"]
"""


def test_repository_is_deployed_updated_and_deleted(tmp_path: Path, docker_url: str) -> None:
    source = repository(tmp_path / "site", Dockerfile=DOCKERFILE, index_DOT_html="first")

    with run_node(tmp_path / "node", docker_url, kind=InstalledNode) as node:
        app = f"site-{node.name}"
        node.ok("deploy", source.url, "--name", app)
        assert HTTP.get(node.address(app)).text == "first"

        source.write("index.html", "second").commit()
        node.ok("deploy", app)
        assert HTTP.get(node.address(app)).text == "second"

        node.ok("apps", "rm", app, "--yes", "--delete-data")
        assert list_engine_objects(docker_url, app) == []
