"""The `docker run` options that an image needs beyond its Dockerfile: data volumes, arguments and the main port."""

from iarnet.analysis.app_draft import ComponentDraft
from iarnet.analysis.base import FieldEvidence, RepoFiles
from iarnet.analysis.declarations.dockerfile.data_directories import find_data_directories
from iarnet.analysis.declarations.dockerfile.stages import read_entrypoint_and_cmd
from iarnet.analysis.readme_instructions import ReadmeRunInstructions, find_readme_port, find_readme_run_instructions
from iarnet.models.component import BuildSpec, Port, Volume


def apply_docker_run_options(
    files: RepoFiles, draft: ComponentDraft, build: BuildSpec, image_volumes: tuple[Volume, ...]
) -> None:
    """Add the volumes, arguments and port order that the Dockerfile and the README imply.

    `image_volumes` are the Dockerfile's `VOLUME` entries. Docker creates them even if a Compose file lists only other
    volumes.
    """
    if any(evidence.detector == "compose" for evidence in draft.evidence):
        _add_volumes(
            draft,
            [volume.path for volume in image_volumes],
            FieldEvidence("volumes", "VOLUME", build.dockerfile or ""),
        )
        return
    instructions = find_readme_run_instructions(files, draft.root or ".", draft.name)
    if not image_volumes:
        directories = find_data_directories(files, build, instructions.mount_paths)
        _add_volumes(
            draft,
            directories,
            FieldEvidence("volumes", " ".join(directories), instructions.file or build.dockerfile or "", None, 0.7),
        )
    _set_arguments(files, draft, build, instructions)
    _order_ports(files, draft, instructions)


def _add_volumes(draft: ComponentDraft, directories: list[str], source: FieldEvidence) -> None:
    draft.facts["has_other_volumes"] = draft.facts.get("has_other_volumes") or bool(directories)
    if [path for path in directories if draft.add_volume(path)]:
        draft.add_evidence(source, "dockerfile")


def _set_arguments(
    files: RepoFiles, draft: ComponentDraft, build: BuildSpec, instructions: ReadmeRunInstructions
) -> None:
    """Use the README's arguments for an image that has an entrypoint but no command."""
    if draft.has_procfile_command:
        return
    entrypoint, command = read_entrypoint_and_cmd(files, build.dockerfile or "", build.target)
    if instructions.arguments and entrypoint and not command and "command" not in draft.facts:
        draft.facts["command"] = instructions.arguments
        draft.add_evidence(FieldEvidence("command", " ".join(instructions.arguments), instructions.file), "readme")


def _order_ports(files: RepoFiles, draft: ComponentDraft, instructions: ReadmeRunInstructions) -> None:
    """Put the port that the README tells users to open first."""
    ports: tuple[Port, ...] = draft.facts.get("ports", ()) or tuple(
        Port(port=number) for number in instructions.ports[:1]
    )
    if len(ports) > 1:
        documented = instructions.ports[0] if instructions.ports else find_readme_port(files, draft.root or ".")
        ports = tuple(sorted(ports, key=lambda port: port.port != documented))
    if ports:
        draft.facts["ports"] = ports
