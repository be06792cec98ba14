"""The configuration changes between two revisions, without the values of secrets."""

import json
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Literal, NamedTuple

from pydantic import Field

from iarnet.models.app import Revision
from iarnet.models.base import Value
from iarnet.models.component import Component, EnvVar
from iarnet.models.container import ContainerFile
from iarnet.models.variables import SECRET_REFERENCE, get_app_variables

_Key = tuple[str, str]


class RevisionChange(Value):
    """A difference between two revisions.

    `component` is empty for the application itself. `field` is a dotted path such as `env.PORT`, and is empty if
    the whole component was added or removed. A value is null if it is absent or involves a secret.
    """

    component: str = Field(examples=["web"])
    field: str = Field(examples=["replicas"])
    change: Literal["added", "removed", "changed"]
    before: str | None = Field(examples=["1"])
    after: str | None = Field(examples=["3"])
    secret: bool


class _Setting(NamedTuple):
    """`text` is compared, and shown unless it is `secret`."""

    text: str
    secret: bool = False


def diff_revisions(before: Revision, after: Revision) -> list[RevisionChange]:
    """Return the changes from `before` to `after`, ordered by component and field."""
    old, new = dict(_list_settings(before)), dict(_list_settings(after))
    unpaired = {c.name for c in before.components} ^ {c.name for c in after.components}
    return [
        _describe_change(key, old.get(key), new.get(key))
        for key in sorted(old.keys() | new.keys())
        if old.get(key) != new.get(key) and (key[0] in unpaired) == (key[1] == "")
    ]


def changes_builds_or_data(before: Iterable[Component], after: Iterable[Component]) -> bool:
    """Return whether the components, the contents of their images, their volumes or their mounted files differ."""

    def describe(component: Component) -> object:
        build = component.build
        lines = (build.dockerfile_inline or "").splitlines() if build else []
        # These follow the component's command and port, which take precedence anyway.
        steps = [line for line in lines if not line.startswith(("CMD ", "EXPOSE ", "ENV "))]
        inputs = build and (build.context, build.dockerfile, build.target, build.overlay)
        return inputs, steps, set(component.volumes), set(component.files)

    return {each.name: describe(each) for each in before} != {each.name: describe(each) for each in after}


def _describe_change(key: _Key, old: _Setting | None, new: _Setting | None) -> RevisionChange:
    # A value that became a secret is as confidential as the secret.
    secret = any(each.secret for each in (old, new) if each)
    return RevisionChange(
        component=key[0],
        field=key[1],
        change="added" if old is None else "removed" if new is None else "changed",
        before=old.text if old and not secret else None,
        after=new.text if new and not secret else None,
        secret=secret,
    )


def _list_settings(revision: Revision) -> Iterator[tuple[_Key, _Setting]]:
    source = {
        "commit": revision.commit,
        "subdir": revision.subdir or None,
        "high_availability": revision.high_availability or None,
    }
    for field, setting in _flatten(source | {"env": get_app_variables(revision.settings)}):
        yield ("", field), setting
    for component in revision.components:
        yield (component.name, ""), _Setting(component.kind)
        for field, setting in _list_component_settings(revision, component):
            yield (component.name, field), setting


def _list_component_settings(revision: Revision, component: Component) -> Iterator[tuple[str, _Setting]]:
    versions = revision.secret_versions.get(component.name, {})
    fields = component.model_dump(mode="json", exclude={"name", "image_volumes"})
    fields |= {
        "image": revision.images.get(component.name) or component.image,
        "ports": {f"{p.port}/{p.transport}": p.model_dump(exclude={"port"}) for p in component.ports},
        "volumes": {v.name: v.model_dump(exclude={"name"}, exclude_defaults=True) for v in component.volumes},
        "env": {variable.name: _get_content(variable, versions) for variable in component.env},
        "files": {
            file.name: file.model_dump(exclude={"name", "secret"}) | {"value": _get_content(file, versions)}
            for file in component.files
        },
        "depends_on": {e.to: f"{e.type}, {e.condition}" for e in revision.edges if e.from_ == component.name},
    }
    if build := component.build:
        fields["build"].pop("secret_versions", None)
        fields["build"]["secrets"] = {
            each.name: _Setting(
                json.dumps([each.value, each.secret, build.secret_versions.get(each.name)]), secret=True
            )
            for each in build.secrets
        }
    if component.command and component.command[-1] == component.start_command:
        del fields["command"]  # it only wraps `start_command` in a shell
    return _flatten(fields)


def _get_content(holder: EnvVar | ContainerFile, versions: Mapping[str, str]) -> _Setting | str | None:
    if holder.secret:
        return _Setting(json.dumps([holder.value, holder.secret, versions.get(holder.secret)]), secret=True)
    return holder.value


def _flatten(value: Any, path: str = "") -> Iterator[tuple[str, _Setting]]:
    if isinstance(value, _Setting):
        yield path, value
    elif isinstance(value, dict):
        for key, part in value.items():
            yield from _flatten(part, f"{path}.{key}" if path else key)
    elif value not in (None, []):
        text = value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)
        yield path, _Setting(text, secret=SECRET_REFERENCE.search(text) is not None)
