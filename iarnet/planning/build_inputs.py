"""The arguments and secrets of a component's build, matched with what its Dockerfile reads (decision 0236)."""

import re
from collections.abc import Collection, Iterator

from iarnet.models.analysis import Analysis
from iarnet.models.app import AppOverrides
from iarnet.models.component import BROWSER_ENV_PREFIXES, BuildSpec, Component, EnvVar
from iarnet.models.plan import WARNING_PREFIX
from iarnet.models.variables import ALL_COMPONENTS, SECRET_REFERENCE, parse_variable_key
from iarnet.runtime.dockerfile_inputs import SHELL_VARIABLE, DockerfileInputs, read_dockerfile_inputs

_PREDEFINED_ARG = re.compile(r"(?i:(?:https?|ftp|no|all)_proxy)|BUILDKIT_\w+|SOURCE_DATE_EPOCH")
"""Arguments that need no `ARG`: https://docs.docker.com/reference/dockerfile/#predefined-args"""
_FROM = re.compile(r"^FROM .*$", re.MULTILINE)


def list_explicit_variables(component: Component, analysis: Analysis, overrides: AppOverrides) -> set[str]:
    """Return the names of the component's variables that an override or `iarnet.yaml` sets."""
    declared = (each.fact for each in analysis.evidence if each.detector == "iarnet.yaml")
    keys = filter(None, map(parse_variable_key, (*overrides.values, *overrides.secrets, *declared)))
    return {name for owner, name in keys if owner in (component.name, ALL_COMPONENTS)}


def bind_build_inputs(component: Component, dockerfile: str, explicit: Collection[str] = ()) -> Component:
    """Return the component with the arguments and secrets that its build receives.

    A plain variable becomes an argument if front-end assets embed it, or if the Dockerfile declares it and it is
    `explicit`. A generated Dockerfile also gets inferred values in place of its placeholders, and declares the
    build's own arguments and secrets in every stage. Those arguments take precedence over variables. One that holds a
    secret variable becomes a build secret, unless the builder itself has to expand it.
    """
    build = component.build
    if build is None:
        return component
    if _is_generated(build) and "\nRUN " in dockerfile:
        names = filter(SHELL_VARIABLE.fullmatch, sorted({*build.args, *(each.name for each in build.secrets)}))
        declarations = "".join(f"\nARG {name}" for name in names)
        dockerfile = _FROM.sub(lambda line: line[0] + declarations, dockerfile)
        build = build.model_copy(update={"dockerfile_inline": dockerfile})
    inputs = read_dockerfile_inputs(dockerfile) or DockerfileInputs()
    wanted = (inputs.args & {*explicit}) | (inputs.defaults if _is_generated(build) else frozenset())
    args = {
        each.name: each.value
        for each in component.env
        if each.value is not None and not _is_secret(each)
        if each.name in wanted or each.name.startswith(BROWSER_ENV_PREFIXES)
    } | build.args
    mountable = filter(SHELL_VARIABLE.fullmatch, sorted((inputs.args - inputs.expanded) & args.keys()))
    secrets = {n: EnvVar(name=n, value=args.pop(n)) for n in mountable if SECRET_REFERENCE.search(args[n])}
    secrets |= {each.name: each for each in build.secrets if each.is_set or each.name not in secrets}
    build = build.model_copy(update={"args": args, "secrets": tuple(secrets.values())})
    return component.model_copy(update={"build": build})


def describe_build_inputs(component: Component, dockerfile: str, explicit: Collection[str] = ()) -> list[str]:
    """Return the plan's warnings about the inputs that `bind_build_inputs` has given a component."""
    build, inputs = component.build, read_dockerfile_inputs(dockerfile)
    if build is None or inputs is None:
        return []
    # The placeholders of a generated Dockerfile exist so that the build needs no secret.
    secrets = {each.name for each in component.env if _is_secret(each) and each.name in explicit}
    secrets -= inputs.defaults if _is_generated(build) else frozenset()
    messages = (*_describe_args(component, build, inputs), *_describe_secrets(component.name, build, inputs, secrets))
    return [f"{WARNING_PREFIX}{message}" for message in messages]


def _is_generated(build: BuildSpec) -> bool:
    return build.dockerfile_inline is not None and not build.is_custom


def _is_secret(variable: EnvVar) -> bool:
    return bool(variable.secret or SECRET_REFERENCE.search(variable.value or ""))


def _describe_args(component: Component, build: BuildSpec, inputs: DockerfileInputs) -> Iterator[str]:
    embedded = {each.name for each in component.env if each.name.startswith(BROWSER_ENV_PREFIXES)}
    for name, value in sorted(build.args.items()):
        if name in inputs.args and SECRET_REFERENCE.search(value):
            yield (
                f"the image of {component.name} contains the secret in the build argument {name}, because the "
                f"Dockerfile uses it outside RUN. Use ${name} only in RUN instructions to keep it out of the image."
            )
        elif name not in inputs.args | embedded and not _PREDEFINED_ARG.fullmatch(name):
            yield (
                f"the build argument {name} of {component.name} is not used. Add `ARG {name}` to the Dockerfile, or "
                "remove the argument."
            )


def _describe_secrets(
    component: str, build: BuildSpec, inputs: DockerfileInputs, variables: Collection[str]
) -> Iterator[str]:
    """Describe the build's secrets, and the secret `variables` that the Dockerfile declares but does not receive."""
    provided = {each.name for each in build.secrets if each.is_set}
    declared = {*filter(SHELL_VARIABLE.fullmatch, inputs.args)}
    for name in sorted({*variables, *inputs.secrets, *(each.name for each in build.secrets)}):
        option = f"`--secret {component}.build.{name}=NAME`"
        if name in provided and name not in declared | inputs.secrets:
            yield (
                f"the build secret {name} of {component} is not used. Add `--mount=type=secret,id={name}` to a RUN "
                "instruction of the Dockerfile, or remove the secret."
            )
        elif name in provided and name in declared & inputs.expanded:
            yield (
                f"only the RUN instructions of {component} receive the build secret {name}. Other instructions that "
                f"use ${name}, such as ENV, do not, because the image would contain it."
            )
        elif name not in provided and name in inputs.secrets:
            yield f"the Dockerfile of {component} mounts the secret {name}, which is not set. Set it with {option}."
        elif name not in provided | build.args.keys() and name in declared and name in variables:
            yield (
                f"`ARG {name}` of {component} does not receive the secret variable {name}, because the image's "
                f"history would contain it. To mount the secret into the RUN instructions instead, use {option}."
            )
