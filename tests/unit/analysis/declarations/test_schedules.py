"""Schedules from `iarnet.yaml`, overrides and the files of other platforms."""

import json

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.analysis.overrides import apply_overrides
from iarnet.analysis.yaml_export import export_iarnet_yaml
from iarnet.errors import InvalidComponent, InvalidInput
from iarnet.models.analysis import SCHEDULE_NOT_RUN_WARNING, Analysis
from iarnet.models.app import AppOverrides
from iarnet.models.job import JobSchedule
from iarnet.tasks.job_runs import validate_schedules

CODE = {"Procfile": "web: python web.py\n", "requirements.txt": "", "web.py": "", "report.py": ""}
DECLARED = "components:\n  web:\n    image: busybox\n    schedules:\n      report:\n        {}\n"
REPORT = {"command": "python report.py", "schedule": "0 3 * * *"}
CRON_JOB = "apiVersion: batch/v1\nkind: CronJob\nmetadata: {name: nightly}\nspec: {schedule: '0 3 * * *'}\n"
PLAIN = {"iarnet.yaml": "components: {web: {root: .}}"}


def analyze_files(files: dict[str, str]) -> Analysis:
    return analyze(InMemorySourceTree(CODE | files))


def build_blueprint(schedule: str) -> dict[str, str]:
    cron = f"{{type: cron, name: nightly, runtime: python, schedule: '{schedule}', startCommand: python report.py}}"
    return {"render.yaml": f"services:\n  - {{type: web, name: web, startCommand: python web.py}}\n  - {cron}\n"}


def test_declared_schedule_is_overridden_and_exported() -> None:
    fields = "{cron: '@daily', command: a && b, timezone: Asia/Tokyo, overlap: queue, timeout: 0}"
    overrides = AppOverrides(values={"web.schedules.report.cron": "5  4 * * *"})
    analysis = apply_overrides(analyze_files({"iarnet.yaml": DECLARED.format(fields)}), overrides)
    command = ("/bin/sh", "-c", "a && b")
    expected = JobSchedule(
        name="report", cron="5 4 * * *", command=command, timezone="Asia/Tokyo", overlap="queue", timeout_s=0
    )
    assert analysis.components[0].schedules == (expected,)
    exported = analyze_files({"iarnet.yaml": export_iarnet_yaml(analysis, overrides)[0]})
    assert exported.components[0].schedules == (expected,)


@pytest.mark.parametrize(
    ("fields", "problem"),
    [
        ("cron: 0 25 * * *", "bad hour"),
        ("command: a", "needs the key `cron`"),
        ("{cron: '@daily', timezone: Berlin}", "not a time zone"),
        ("{cron: '@daily', overlap: forbid}", "not an overlap policy"),
        ("{cron: '@daily', timeout: 99999h}", "timeout_s"),
        ("{corn: '@daily'}", "unknown key"),
    ],
)
def test_invalid_declaration_names_its_line(fields: str, problem: str) -> None:
    with pytest.raises(InvalidComponent, match=problem) as caught:
        analyze_files({"iarnet.yaml": DECLARED.format(fields)})
    assert caught.value.where == "iarnet.yaml:6"


@pytest.mark.parametrize(
    ("key", "value", "problem"),
    [
        ("a.cron", "@daily", "has no command"),
        ("a.command", "true", "has no cron"),
        ("a.when", "x", "Unknown schedule"),
    ],
)
def test_incomplete_override_is_refused(key: str, value: str, problem: str) -> None:
    overrides = AppOverrides(values={f"web.schedules.{key}": value})
    with pytest.raises((InvalidComponent, InvalidInput), match=problem):
        validate_schedules(apply_overrides(analyze_files({}), overrides).components)


def test_app_json_adds_uniquely_named_schedules() -> None:
    entries = [REPORT, REPORT | {"concurrency_policy": "replace"}]
    (web,) = analyze_files({"app.json": json.dumps({"cron": entries})}).components
    assert [(each.name, each.overlap) for each in web.schedules] == [("report", "skip"), ("report-2", "replace")]
    assert (web.replicas, web.schedules[0].command) == (1, ("python", "report.py"))


@pytest.mark.parametrize(
    "files",
    [
        build_blueprint("0 3 * * *"),
        {"Procfile": "", "railway.toml": "[deploy]\nstartCommand = 'python report.py'\ncronSchedule = '0 3 * * *'\n"},
    ],
    ids=["render", "railway"],
)
def test_cron_service_runs_only_on_its_schedule(files: dict[str, str]) -> None:
    components = analyze_files(files).components
    validate_schedules(components)
    (job,) = (each for each in components if each.schedules)
    assert (job.replicas, job.ports, job.start_command) == (0, (), "python report.py")
    assert (job.schedules[0].cron, job.schedules[0].command) == ("0 3 * * *", ())


@pytest.mark.parametrize(
    ("files", "place"),
    [
        ({"app.json": json.dumps({"cron": [REPORT, REPORT | {"schedule": "@every 5m"}]}, indent=1)}, ("app.json", 9)),
        ({"app.json": json.dumps({"cron": [{"schedule": "@daily"}]})}, ("app.json", 1)),
        ({"app.json": json.dumps({"cron": [REPORT]}), **PLAIN}, ("app.json", 1)),
        ({"other/app.json": json.dumps({"cron": [REPORT]})}, ("other/app.json", 1)),
        ({"vercel.json": json.dumps({"crons": [{"path": "/a", "schedule": "0 3 * * *"}]})}, ("vercel.json", 1)),
        (build_blueprint("daily"), ("render.yaml", 3)),
        (build_blueprint("0 3 * * *") | PLAIN, ("render.yaml", 3)),
        ({"k8s/cron.yaml": CRON_JOB}, ("k8s/cron.yaml", 1)),
        ({"k8s/cron.yaml": CRON_JOB, **PLAIN}, ("k8s/cron.yaml", 1)),
    ],
)
def test_schedule_that_cannot_run_is_a_warning(files: dict[str, str], place: tuple[str, int]) -> None:
    (warning,) = (each for each in analyze_files(files).warnings if each.code == SCHEDULE_NOT_RUN_WARNING)
    assert (warning.file, warning.line, warning.severity) == (*place, "warning")
