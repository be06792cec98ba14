"""Programs read files from outside their directory, and development servers are reachable."""

from pathlib import Path

import httpx
import pytest

from tests.support.node.harness import NodeProcess
from tests.support.node.repository import repository

PYTHON = """import json
from flask import Flask

model = json.load(open("weights/line.json"))
app = Flask(__name__)
app.get("/")(lambda: {"y": model["slope"] * 21})
"""
NODE = """const model = require('path').join(__dirname, '..', 'weights', 'line.json')
require('http').createServer((_, response) => response.end(`{"y":${require(model).slope * 21}}`)).listen(3000)
process.on('SIGTERM', () => process.exit())
"""
GO = """package main

import ("fmt"; "net/http"; "os")

func main() {
	model, _ := os.ReadFile("../weights/line.json")
	slope := int(model[10] - '0')
	http.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, `{"y":%d}`, slope*21) })
	http.ListenAndServe(":8080", nil)
}
"""
PROJECTS = {
    "python": {"demo/requirements.txt": "flask\n", "demo/app.py": PYTHON},
    "node": {"demo/package.json": '{"scripts": {"start": "node server.js"}}', "demo/server.js": NODE},
    "go": {"demo/go.mod": "module demo\n\ngo 1.21\n", "demo/main.go": GO},
}


@pytest.mark.parametrize("language", PROJECTS)
def test_model_beside_the_application(running: NodeProcess, repositories: Path, language: str) -> None:
    app = f"{language}-{running.name}"
    source = repository(repositories / language, **PROJECTS[language], **{"weights/line.json": '{"slope": 2}'})
    running.ok("deploy", source.url, "--name", app)
    assert httpx.get(running.address(app)).json() == {"y": 42}

    instances = running.instances(app)
    source.write("notes/plan.md", "Nothing reads this.")
    source.commit()
    running.ok("deploy", app)
    assert running.instances(app) == instances

    source.write("weights/line.json", '{"slope": 3}')
    source.commit()
    running.ok("deploy", app)
    assert httpx.get(running.address(app)).json() == {"y": 63}


def test_development_server_in_a_procfile_and_an_override(running: NodeProcess, repositories: Path) -> None:
    app = f"development-{running.name}"
    files = {
        "package.json": '{"scripts": {"dev": "vite", "build": "vite build"}, "devDependencies": {"vite": "5"}}',
        "index.html": "<title>Board</title>",
        "Procfile": "web: npm run dev\n",
    }
    running.ok("deploy", repository(repositories / "development", **files).url, "--name", app)
    assert "/@vite/client" in httpx.get(running.address(app)).text
    running.ok("deploy", app, "--set", "web.command=npm run dev -- --port 4000")
    assert "/@vite/client" in httpx.get(running.address(app)).text
