"""Reading of Kubernetes manifests, Kustomize bases and Helm values, and matching them to source directories."""

import base64

import pytest

from iarnet.analysis.declarations.yaml_tree import parse_yaml_documents
from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.models.analysis import Analysis, Evidence
from iarnet.models.component import Component, HealthCheck, Port

API = {
    "api/Dockerfile": "FROM python:3.12\nCOPY . .\nCMD python app.py\n",
    "api/requirements.txt": "flask\n",
    "api/app.py": "import flask\napp = flask.Flask('a')\n",
}
DEPLOYMENT = """\
apiVersion: apps/v1
kind: Deployment
metadata:
  name: orders
spec:
  replicas: 2
  selector: {matchLabels: {app: orders}}
  template:
    metadata: {labels: {app: orders, tier: back}}
    spec:
      containers:
        - name: main
          image: registry.example.org/acme/api:1.4
          args: [python, app.py, --fast]
          ports:
            - {name: http, containerPort: 7000}
          env:
            - {name: STORE, value: "redis://cache-svc.shop.svc.cluster.local/1"}
            - {name: MODE, valueFrom: {configMapKeyRef: {name: settings, key: mode}}}
            - {name: TOKEN, valueFrom: {secretKeyRef: {name: hidden, key: token}}}
            - {name: KEY, valueFrom: {secretKeyRef: {name: elsewhere, key: key}}}
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
          readinessProbe:
            httpGet: {path: /ready, port: http}
            periodSeconds: 7
          resources:
            requests: {cpu: 100m, memory: 64Mi}
            limits: {memory: 256Mi}
          volumeMounts:
            - {name: files, mountPath: /data}
            - {name: scratch, mountPath: /tmp}
      volumes:
        - {name: files, persistentVolumeClaim: {claimName: files}}
        - {name: scratch, emptyDir: {}}
"""
CACHE = """\
apiVersion: v1
kind: Service
metadata: {name: cache-svc}
spec: {selector: {app: cache}, ports: [{port: 6379}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: cache}
spec:
  template:
    metadata: {labels: {app: cache}}
    spec: {containers: [{name: redis, image: "redis:7.4"}]}
"""
CONFIG_MAP_AND_SECRET = f"""\
apiVersion: v1
kind: ConfigMap
metadata: {{name: settings}}
data: {{mode: live}}
---
apiVersion: v1
kind: Secret
metadata: {{name: hidden}}
data: {{token: {base64.b64encode(b"abc").decode()}}}
"""


def analyze_files(files: dict[str, str]) -> Analysis:
    return analyze(InMemorySourceTree(files))


def component(analysis: Analysis, name: str) -> Component:
    return next(c for c in analysis.components if c.name == name)


def evidence(analysis: Analysis, fact: str) -> Evidence:
    return next(e for e in analysis.evidence if e.fact == fact and e.detector == "kubernetes")


def analyze_sample_app() -> Analysis:
    manifests = {"k8s/api.yaml": DEPLOYMENT, "k8s/cache.yaml": CACHE, "k8s/settings.yml": CONFIG_MAP_AND_SECRET}
    return analyze_files({**API, **manifests})


def test_matches_workload_to_source_directory() -> None:
    orders = component(analyze_sample_app(), "orders")
    assert orders.build
    assert (orders.root, orders.build.dockerfile, orders.image) == ("api", "api/Dockerfile", None)
    assert (orders.language, orders.framework, orders.replicas) == ("python", "flask", 2)
    assert orders.command == ("python", "app.py", "--fast")
    assert orders.ports == (Port(port=7000, publish="auto"),)
    assert orders.health == HealthCheck(type="http", path="/ready", port=7000, interval_s=7)
    assert (orders.resources.cpu_millis, orders.resources.memory_bytes) == (100, 256 * 1024**2)
    assert [(volume.name, volume.path) for volume in orders.volumes] == [("files", "/data")]


def test_reads_backing_service_and_rewrites_its_address() -> None:
    analysis = analyze_sample_app()
    assert [c.name for c in analysis.components] == ["cache", "orders"]
    assert component(analysis, "cache").image == "redis:7.4"
    env = {variable.name: variable for variable in component(analysis, "orders").env}
    assert {name: variable.value for name, variable in env.items()} == {
        "STORE": "redis://cache/1",
        "MODE": "live",
        "TOKEN": "abc",
        "KEY": None,
    }
    assert env["KEY"].required
    assert [(edge.from_, edge.to, edge.type) for edge in analysis.edges] == [("orders", "cache", "cache")]


def test_generates_credentials_for_missing_secret() -> None:
    secret_ref = "valueFrom: {secretKeyRef: {name: elsewhere, key: k}}"
    database = "apiVersion: v1\nkind: Pod\nmetadata: {name: db}\nspec:\n  containers:\n  - image: mysql:8\n    env:\n"
    database += f"    - {{name: MYSQL_USER, {secret_ref}}}\n    - {{name: MYSQL_PASSWORD, {secret_ref}}}\n"
    database += f"    - {{name: MYSQL_ROOT_PASSWORD, {secret_ref}}}\n    - {{name: MYSQL_DATABASE, value: shop}}\n"
    client = DEPLOYMENT.replace("name: KEY,", "name: DB_PASSWORD,").replace(
        "redis://cache-svc.shop.svc.cluster.local/1", "db:3306"
    )
    analysis = analyze_files({**API, "k8s/db.yaml": database, "k8s/api.yaml": client})
    env = {variable.name: (variable.value, variable.secret) for variable in component(analysis, "db").env}
    assert (env["MYSQL_USER"], env["MYSQL_DATABASE"]) == (("app", None), ("shop", None))
    assert env["MYSQL_PASSWORD"] == env["MYSQL_ROOT_PASSWORD"] == ("{secret}", "db/password")
    orders = {variable.name: (variable.value, variable.secret) for variable in component(analysis, "orders").env}
    assert orders["DB_PASSWORD"] == ("{secret}", "db/password")


def test_each_fact_has_its_line() -> None:
    analysis = analyze_sample_app()
    assert (evidence(analysis, "orders").file, evidence(analysis, "orders").line) == ("k8s/api.yaml", 1)
    lines = {name: evidence(analysis, f"orders.{name}").line for name in ("ports", "env.STORE", "replicas")}
    assert lines == {"ports": 16, "env.STORE": 18, "replicas": 6}
    assert evidence(analysis, "cache").line == 6


def test_warns_about_conflicting_ports() -> None:
    files = {**API, "api/Dockerfile": API["api/Dockerfile"] + "EXPOSE 5000\n", "k8s.yaml": DEPLOYMENT}
    messages = [warning.message for warning in analyze_files(files).warnings if warning.code == "contradiction"]
    assert any("7000" in message and "5000" in message for message in messages)


def test_compose_takes_precedence() -> None:
    analysis = analyze_files({**API, "compose.yaml": "services:\n  web:\n    build: api\n", "k8s.yaml": DEPLOYMENT})
    assert [c.name for c in analysis.components] == ["web"]


def test_rewrites_service_port_to_container_port() -> None:
    service = "apiVersion: v1\nkind: Service\nmetadata: {name: back}\nspec:\n  type: LoadBalancer\n"
    service += "  selector: {app: orders}\n  ports: [{port: 80, targetPort: http}]\n---\n"
    web = (
        DEPLOYMENT.replace("orders", "front")
        .replace("acme/api", "acme/web")
        .replace("cache-svc.shop.svc.cluster.local/1", "x")
    )
    web = web.replace("redis://x", "http://back/v1")
    files = {**API, "web/Dockerfile": "FROM nginx\n", "a.yaml": service + DEPLOYMENT, "b.yaml": web}
    analysis = analyze_files(files)
    env = {variable.name: variable.value for variable in component(analysis, "front").env}
    assert env["STORE"] == "http://orders:7000/v1"
    assert component(analysis, "orders").ports[0].publish == "auto"
    assert ("front", "orders") in [(edge.from_, edge.to) for edge in analysis.edges]


def test_matches_only_image_to_only_project() -> None:
    files = {name.removeprefix("api/"): text for name, text in API.items()}
    analysis = analyze_files({**files, "deploy/app.yaml": DEPLOYMENT})
    assert [(c.name, c.root, c.image) for c in analysis.components] == [("orders", ".", None)]


def test_matches_image_to_project_without_dockerfile() -> None:
    code = {name: text for name, text in API.items() if not name.endswith("Dockerfile")}
    analysis = analyze_files({**code, "k8s/api.yaml": DEPLOYMENT})
    [orders] = analysis.components
    assert (orders.name, orders.root, orders.framework, orders.image) == ("orders", "api", "flask", None)
    assert orders.build
    assert orders.build.dockerfile_inline


def test_runs_all_images_without_source_code() -> None:
    analysis = analyze_files({"k8s/api.yaml": DEPLOYMENT, "k8s/cache.yaml": CACHE})
    images = {c.name: c.image for c in analysis.components}
    assert images == {"cache": "redis:7.4", "orders": "registry.example.org/acme/api:1.4"}


def test_skips_unmatched_image_with_warning() -> None:
    other = DEPLOYMENT.replace("orders", "billing").replace("acme/api", "acme/billing")
    analysis = analyze_files({**API, "k8s/a.yaml": DEPLOYMENT, "k8s/b.yaml": other})
    assert [c.name for c in analysis.components] == ["orders"]
    [skipped] = [warning for warning in analysis.warnings if warning.code == "left-out"]
    assert (skipped.file, skipped.line) == ("k8s/b.yaml", 1)
    assert "billing" in skipped.message


WORKLOAD_TEMPLATE = """\
apiVersion: apps/v1
kind: Deployment
metadata: {{name: {name}}}
spec: {{template: {{spec: {{containers: [{{name: a, image: '{image}', env: [{{name: A, value: '{value}'}}]}}]}}}}}}
"""


def test_runs_workload_that_a_backing_service_refers_to() -> None:
    keeper, kafka = "confluentinc/cp-zookeeper:7", "confluentinc/cp-kafka:7"
    files = API | {
        "k8s/keeper.yml": WORKLOAD_TEMPLATE.format(name="keeper", image=keeper, value=""),
        "k8s/kafka.yml": WORKLOAD_TEMPLATE.format(name="kafka", image=kafka, value="keeper:2181"),
        "k8s/other.yml": WORKLOAD_TEMPLATE.format(name="other", image="me/other:1", value=""),
    }
    components = analyze(InMemorySourceTree(files)).components
    assert {component.name for component in components} == {"api", "kafka", "keeper"}


def test_matches_projects_with_and_without_dockerfile() -> None:
    files = API | {"users/package.json": '{"scripts": {"start": "node a.js"}}', "users/a.js": "listen(1)"}
    files["k8s/users.yml"] = WORKLOAD_TEMPLATE.format(name="users", image="me/users:1", value="configured")
    components = {component.name: component for component in analyze(InMemorySourceTree(files)).components}
    assert [variable.value for variable in components["users"].env if variable.name == "A"] == ["configured"]


SERVICE = "apiVersion: v1\nkind: Service\nmetadata: {{name: {name}-svc}}\nspec: {{selector: {{app: {name}}}}}\n---\n"


def test_service_names_become_aliases() -> None:
    labeled = WORKLOAD_TEMPLATE.replace("{{template: {{", "{{template: {{metadata: {{labels: {{app: {name}}}}}, ")
    files = API | {
        f"k8s/{name}.yml": (SERVICE + labeled).format(name=name, image=image, value="")
        for name, image in (("api", "me/api"), ("mongo", "mongo"), ("users-db", "mongo"))
    }
    aliases = {component.name: component.aliases for component in analyze(InMemorySourceTree(files)).components}
    assert aliases == {"api": ("api-svc",), "mongo": ("mongo-svc", "users-db", "users-db-svc")}


def test_runs_job_and_skips_cron_job() -> None:
    pod = "spec: {containers: [{name: a, image: acme/api}]}"
    job = f"apiVersion: batch/v1\nkind: Job\nmetadata: {{name: migrate}}\nspec: {{template: {{{pod}}}}}\n"
    cron_job = (
        f"---\napiVersion: batch/v1\nkind: CronJob\nmetadata: {{name: nightly}}\nspec: {{jobTemplate: {{{pod}}}}}\n"
    )
    analysis = analyze_files({**API, "k8s/jobs.yaml": job + cron_job})
    assert [(c.name, c.kind) for c in analysis.components] == [("migrate", "job")]
    assert any("nightly" in warning.message for warning in analysis.warnings)


def test_applies_kustomize_images_and_skips_patches() -> None:
    base = {
        "k/base/kustomization.yaml": "resources: [api.yaml]\nimages:\n- {name: placeholder, newName: acme/api}\n",
        "k/base/api.yaml": DEPLOYMENT.replace("registry.example.org/acme/api:1.4", "placeholder"),
        "k/overlays/prod/kustomization.yaml": "resources: [../../base]\npatches:\n- path: more.yaml\n",
        "k/overlays/prod/more.yaml": DEPLOYMENT.replace("replicas: 2", "replicas: 9").replace("orders", "patched"),
    }
    analysis = analyze_files({**API, **base})
    assert [(c.name, c.root, c.replicas) for c in analysis.components] == [("orders", "api", 2)]


@pytest.mark.parametrize("directory", ["examples", "kubernetes-examples", "k8s_sample"])
def test_skips_example_manifests(directory: str) -> None:
    assert [c.name for c in analyze_files({**API, f"{directory}/cache/cache.yaml": CACHE}).components] == ["api"]


def test_the_values_of_a_chart_are_read_and_its_templates_are_not() -> None:
    values = "replicaCount: 3\nimage: {repository: acme/api, tag: '1'}\nservice: {port: 80, targetPort: 7100}\n"
    values += "resources: {limits: {memory: 128Mi}}\ningress: {enabled: true}\n"
    chart = {
        "chart/Chart.yaml": "apiVersion: v2\nname: orders\n",
        "chart/values.yaml": values,
        "chart/templates/api.yaml": "apiVersion: v1\nkind: Pod\nmetadata: {name: {{ .Release.Name }}}\n",
    }
    analysis = analyze_files({**API, **chart})
    [orders] = analysis.components
    assert (orders.name, orders.root, orders.replicas) == ("orders", "api", 3)
    assert orders.ports == (Port(port=7100, publish="auto"),)
    assert orders.resources.memory_bytes == 128 * 1024**2
    assert evidence(analysis, "orders.ports").file == "chart/values.yaml"


def test_template_container_port_overrides_service_port() -> None:
    pod = "spec:\n  containers:\n    - name: {{ .Chart.Name }}\n      ports:\n        - containerPort: 7100\n"
    chart = {
        "chart/Chart.yaml": "apiVersion: v2\nname: orders-chart\n",
        "chart/values.yaml": "image: {repository: acme/api}\nservice: {port: 80}\n",
    }
    assert analyze_files({**API, **chart}).components[0].ports[0].port == 80
    [orders] = analyze_files({**API, **chart, "chart/templates/deployment.yaml": pod}).components
    assert (orders.name, orders.ports[0].port) == ("orders", 7100)


def test_skips_chart_that_duplicates_manifests() -> None:
    chart = {"c/Chart.yaml": "name: shop\n", "c/values.yaml": "api: {image: {repository: acme/api}}\n"}
    analysis = analyze_files({**API, "k8s.yaml": DEPLOYMENT, **chart})
    assert [c.name for c in analysis.components] == ["orders"]
    assert not [warning for warning in analysis.warnings if warning.code == "not-run"]


@pytest.mark.parametrize(
    "text",
    [
        "apiVersion: v1\nkind: Pod\nmetadata: [",
        "apiVersion: v1\nkind: Pod\nmetadata: {name: a}\nspec: []\n",
        "apiVersion: v1\nkind: Pod\nmetadata: {name: a}\nspec: {containers: {a: b}}\n",
        "apiVersion: v1\nkind: Pod\nmetadata: {name: a}\nspec: {containers: [7, {image: [1]}, {}]}\n",
        "apiVersion: v1\nkind: Pod\nmetadata: {name: a}\n"
        "spec: {containers: [{image: api, resources: {limits: {cpu: z}}}]}\n",
        "apiVersion: v1\nkind: List\nitems: 7\n",
        "apiVersion: v1\nkind: Service\nmetadata: {name: b}\nspec: {selector: {}, ports: [{port: {}}]}\n",
        "- apiVersion: v1\n  kind: Pod\n",
        "---\n---\napiVersion: v1\nkind: Pod\n",
    ],
)
def test_skips_invalid_manifest(text: str) -> None:
    assert [c.name for c in analyze_files({**API, "k8s/broken.yaml": text}).components] == ["api"]


def test_yaml_documents_keep_line_numbers() -> None:
    read = parse_yaml_documents("a: 1\n---\nb: 2\n...\n---\n- c\n", "f.yaml")
    assert [(type(document.value), document.line) for document in read] == [(dict, 1), (dict, 3), (list, 6)]
