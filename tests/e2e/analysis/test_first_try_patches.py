"""Source rewrites are visible and optional."""

from pathlib import Path

import httpx

from tests.support.node.harness import NodeProcess
from tests.support.node.repository import repository

GO_SERVER = """\
package main

import (
	"flag"
	"log"
	"net/http"
)

func main() {
	listen := flag.String("listen", "localhost:8080", "where to listen")
	flag.Parse()
	http.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte("hi\\n")) })
	log.Fatal(http.ListenAndServe(*listen, nil))
}
"""


def test_go_flag_that_defaults_to_localhost(running: NodeProcess, repositories: Path) -> None:
    """Case go-flag-loopback."""
    app = f"flag-{running.name}"
    source = repository(
        repositories / "hi", **{"go.mod": "module example.test/hi\n\ngo 1.21\n", "main.go": GO_SERVER}
    )
    output = " ".join(running.ok("deploy", source.url, "--name", app).out.split())
    assert "main.go:10" in output
    assert '"0.0.0.0:8080"' in output
    assert httpx.get(running.address(app)).text == "hi\n"

    [name] = running.api("GET", f"/api/v1/apps/{app}").json()["addresses"]
    plan = running.ok("--json", "plan", app, "--set", f"{name}.rewrite_source=false").json
    [note] = [note for note in plan["notes"] if "rewrite_source" in note]
    assert note.startswith("warning: main.go:10")
    assert "listens on localhost only" in note
    [build] = [operation["build"] for operation in plan["operations"] if operation.get("build")]
    assert '\nRUN ["sed"' not in build["build"]["dockerfile_inline"]
