"""The `tasks templates` commands."""

from typing import Annotated

import typer

from iarnet.cli.arguments import YesOption, confirm_action, is_app_name
from iarnet.cli.commands.tasks import format_workload
from iarnet.cli.session import get_session
from iarnet.errors import InvalidInput
from iarnet.models.task_template import TaskTemplate

_TemplateArgument = Annotated[str, typer.Argument(metavar="NAME", help="Template name.", show_default=False)]


def list_templates(ctx: typer.Context) -> None:
    """List templates and their parameters."""
    session = get_session(ctx)
    found = session.client.get("task-templates")
    if session.output.json or not found["templates"]:
        return session.output.print_result(found, "No templates. Add one with `iarnet tasks templates set`.")
    templates = [TaskTemplate.model_validate(each, extra="ignore") for each in found["templates"]]
    rows = ((t.name, t.spec.type, format_workload(t.spec), _format_parameters(t), t.description) for t in templates)
    columns = ("name", "type", "runs", "parameters", "description")
    return session.output.print_project_table(columns, rows, [each.project for each in templates])


def show_template(ctx: typer.Context, name: _TemplateArgument) -> None:
    """Print a template in the format that `set` reads."""
    from iarnet.cli.task_file import format_template_file

    session = get_session(ctx)
    template = TaskTemplate.model_validate(session.client.get("task-templates", _validate(name)), extra="ignore")
    session.output.print_result(template, format_template_file(template).removesuffix("\n"))


def set_template(
    ctx: typer.Context,
    name: _TemplateArgument,
    file: Annotated[str, typer.Argument(metavar="FILE", help="Template file (- for stdin).", show_default=False)],
) -> None:
    """Create or replace a template from a YAML file."""
    # Imported lazily: only this path needs the YAML parser.
    from iarnet.cli.task_file import read_template_file

    session = get_session(ctx)
    stored = session.client.put("task-templates", _validate(name), body=read_template_file(session, file))
    required = "".join(f" --param {key}=VALUE" for key, default in stored["parameters"].items() if default is None)
    text = f"Stored template {name}. Run it with `iarnet run --template {name}{required}`."
    session.output.print_result(stored, text)


def delete_template(ctx: typer.Context, name: _TemplateArgument, yes: YesOption = False) -> None:
    """Delete a template."""
    session = get_session(ctx)
    confirm_action(session, f"Delete template {_validate(name)}?", yes=yes)
    session.client.delete("task-templates", name)
    session.output.print_result({"name": name, "removed": True}, f"Deleted template {name}.")


def _validate(name: str) -> str:
    if is_app_name(name):
        return name
    hint = "Use up to 40 lowercase letters, digits and hyphens."
    raise InvalidInput(f"Invalid template name `{name}`.", where="NAME", hint=hint)


def _format_parameters(template: TaskTemplate) -> str:
    return ", ".join(name if value is None else f"{name}={value}" for name, value in template.parameters.items())
