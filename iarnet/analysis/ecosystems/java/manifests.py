"""Static reading of Maven and Gradle build files."""

import re
from dataclasses import dataclass, field
from posixpath import basename, dirname
from xml.etree.ElementTree import Element

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.ecosystems.evidence import EvidenceCollector
from iarnet.analysis.ecosystems.java.gradle_catalog import resolve_gradle_catalog_references
from iarnet.analysis.ecosystems.manifests import (
    find_line_number,
    find_regex_matches,
    join_path,
    line_number_at,
    read_xml,
    strip_root_prefix,
)

VERSIONS = (8, 11, 17, 21, 25)
DEFAULT_VERSION = 17

_GRADLE_FILES = ("build.gradle", "build.gradle.kts")
_COORDINATES = re.compile(
    r"\b(?:implementation|api|compile|runtimeOnly|runtime|compileOnly)\b\s{0,40}\(?\s{0,40}(?:platform\(\s{0,40})?[\"']([\w.-]+):([\w.-]+)(?::[^\"'\n]*)?[\"']"
)
_PLUGIN = re.compile(r"\bid\s{0,40}\(?\s{0,40}[\"']([\w.-]+)[\"']|apply\s+plugin:\s*[\"']([\w.-]+)[\"']")
_GRADLE_VERSION = re.compile(
    r"(?:languageVersion[^\n]{0,80}?of\(|jvmToolchain\(|(?:source|target)Compatibility\s{0,40}=?\s{0,40}[\"']?(?:JavaVersion\.VERSION_)?)(?:1[._])?(\d+)"
)
_GRADLE_MAIN = re.compile(
    r"(?:mainClass(?:Name)?(?:\.set\(|\s*=)|[\"']Main-Class[\"']\s*(?::|to))\s*[\"']([\w.$]+)[\"']"
)


@dataclass
class JavaProject:
    """A Maven or Gradle project as its build file describes it.

    Attributes:
        context: The directory in which the build runs; above `root` in a multi-module build.
        tool: `maven` or `gradle`.
        dependencies: Each one both as `group:artifact` and as the bare artifact.
        wrapper: The repository contains the Gradle wrapper.
        executable: The build produces an executable jar.
    """

    root: str
    context: str
    tool: str
    manifest: str
    version: int = DEFAULT_VERSION
    dependencies: set[str] = field(default_factory=set)
    plugins: set[str] = field(default_factory=set)
    modules: tuple[str, ...] = ()
    main_class: str | None = None
    wrapper: bool = False
    executable: bool = False
    war: bool = False


def read_java_project(files: RepoFiles, root: str, evidence: EvidenceCollector) -> JavaProject | None:
    """Read the Maven or Gradle project in `root`, or return None if there is none."""
    name = next((name for name in _GRADLE_FILES if files.exists(join_path(root, name))), None)
    if files.exists(join_path(root, "pom.xml")):
        project = _read_pom(files, root, evidence)
        # An IDE may leave an empty POM in a Gradle project.
        if name is None or project.dependencies or project.modules:
            return project
    return _read_gradle(files, root, name, evidence) if name else None


def _read_pom(files: RepoFiles, root: str, evidence: EvidenceCollector) -> JavaProject:
    path = join_path(root, "pom.xml")
    project = JavaProject(root, _maven_context(files, root), "maven", path)
    document = read_xml(files, path, strict=True)
    if document is None:
        return project
    parent = _parent_pom(files, project)
    documents = [document, *([parent] if parent is not None else [])]
    for element in (e for d in documents for e in _find_elements(d, "dependencies/dependency")):
        _add_dependency(files, project, element, evidence)
    xml_paths = ("build/plugins/plugin", "profiles/profile/build/plugins/plugin", "parent")
    for element in (e for d in documents for xml_path in xml_paths for e in _find_elements(d, xml_path)):
        project.plugins |= {_element_text(element, "artifactId"), f"group:{_element_text(element, 'groupId')}"}
    project.modules = tuple(e.text.strip() for e in _find_elements(document, "modules/module") if e.text)
    project.version = _maven_version(documents)
    project.war = _element_text(document, "packaging") == "war"
    found = (
        _element_text(d, f"properties/{name}")
        for d in documents
        for name in ("exec.mainClass", "main.class", "mainClass", "start-class")
    )
    project.main_class = next((name for name in found if name), None) or next(
        (
            e.text.strip()
            for d in documents
            for e in d.iter()
            if _local_name(e) == "mainClass" and e.text and "$" not in e.text
        ),
        None,
    )
    project.executable = bool(project.plugins & _EXECUTABLE_JAR_PLUGINS)
    return project


_EXECUTABLE_JAR_PLUGINS = {
    "maven-shade-plugin",
    "maven-assembly-plugin",
    "spring-boot-maven-plugin",
    "vertx-maven-plugin",
}


def _add_dependency(files: RepoFiles, project: JavaProject, element: Element, evidence: EvidenceCollector) -> None:
    group, artifact = _element_text(element, "groupId"), _element_text(element, "artifactId")
    if not artifact or _element_text(element, "scope") in ("test", "provided"):
        return
    project.dependencies |= {artifact, f"{group}:{artifact}"}
    line = find_line_number(files.text(project.manifest), f"<artifactId>{artifact}<")
    evidence.add("dependencies", f"{group}:{artifact}", project.manifest, line)


def collect_module_dependencies(files: RepoFiles, project: JavaProject) -> set[str]:
    """Return the dependencies of all modules of the same build that the project depends on transitively."""
    found: set[str] = set()
    visited, pending = {project.root}, [project]
    while pending and len(visited) < MAX_MODULES:
        for directory in _dependency_modules(files, pending.pop()) - visited:
            visited.add(directory)
            member = read_java_project(files, directory, EvidenceCollector())
            if member:
                found |= member.dependencies
                pending.append(member)
    return found


MAX_MODULES = 60


def is_library_module(files: RepoFiles, project: JavaProject) -> bool:
    """Return whether other modules depend on this one and it builds no executable jar itself.

    A `main` method in such a module is only for experiments. A packaging plugin inherited from the parent doesn't
    count, because it applies to all modules.
    """
    text = files.text(project.manifest) or ""
    is_executable = project.executable and (
        project.tool == "gradle" or any(name in text for name in _EXECUTABLE_JAR_PLUGINS)
    )
    if is_executable or project.root == project.context:
        return False
    used = files.memoize(f"modules of {project.context}", lambda: _referenced_modules(files, project))
    return (basename(project.root) if project.tool == "maven" else project.root) in used


def _referenced_modules(files: RepoFiles, project: JavaProject) -> set[str]:
    names = ("pom.xml",) if project.tool == "maven" else _GRADLE_FILES
    directories = [dirname(path) or "." for path in files.find_by_name(names, project.context, 4)][:MAX_MODULES]
    modules = [
        found for directory in directories if (found := read_java_project(files, directory, EvidenceCollector()))
    ]
    if project.tool == "maven":
        return {name for module in modules for name in module.dependencies}
    return {directory for module in modules for directory in _dependency_modules(files, module)}


def find_bundled_frontends(files: RepoFiles, project: JavaProject) -> frozenset[str]:
    """Return the directories of the front-end modules that the build packages into the project's archive."""
    candidates = (
        directory
        for directory in _dependency_modules(files, project)
        if files.exists(join_path(directory, "package.json"))
    )
    found = ((directory, read_java_project(files, directory, EvidenceCollector())) for directory in candidates)
    return frozenset(directory for directory, member in found if member and member.plugins & _FRONTEND_PLUGINS)


_FRONTEND_PLUGINS = {
    "frontend-maven-plugin",
    "com.github.node-gradle.node",
    "com.moowork.node",
    "org.siouan.frontend-jdk17",
}


def _dependency_modules(files: RepoFiles, project: JavaProject) -> set[str]:
    """Return the directories of the modules that this one depends on: by `project(":a:b")` or by artifact ID."""
    if project.tool == "gradle":
        text = (files.text(project.manifest) or "")[:200_000]
        paths = (found[1].strip(":").replace(":", "/") for found in find_regex_matches(_GRADLE_PROJECT, text))
        return {join_path(project.context, path) for path in paths}
    if project.context == project.root:
        return set()
    modules = files.find_by_name(("pom.xml",), project.context, 4)
    return {directory for path in modules if basename(directory := dirname(path)) in project.dependencies}


_GRADLE_PROJECT = re.compile(
    r"\b(?:implementation|api|compile|runtimeOnly)\b\s{0,9}\(?\s{0,9}project\(\s{0,9}(?:path:\s{0,9})?[\"'](:[\w:.-]{1,200})[\"']"
)


def _maven_context(files: RepoFiles, root: str) -> str:
    """Return the outermost parent directory that includes `root` through `<module>` elements."""
    context, directory = root, root
    while directory not in ("", "."):
        parent = dirname(directory) or "."
        text = files.text(join_path(parent, "pom.xml")) or ""
        inside = strip_root_prefix(parent, directory)
        if f"<module>{inside}</module>" not in re.sub(r"\s", "", text):
            break
        context = directory = parent
    return context


def _parent_pom(files: RepoFiles, project: JavaProject) -> Element | None:
    if project.context == project.root:
        return None
    return read_xml(files, join_path(project.context, "pom.xml"))


def _maven_version(documents: list[Element]) -> int:
    names = (
        "java.version",
        "maven.compiler.release",
        "maven.compiler.target",
        "maven.compiler.source",
        "jdk.version",
    )
    candidates = [_element_text(document, f"properties/{name}") for document in documents for name in names]
    candidates += [e.text or "" for d in documents for e in d.iter() if _local_name(e) in ("release", "target")]
    return next(
        (
            _nearest_java_version(requested)
            for requested in candidates
            if re.fullmatch(r"(1\.)?\d{1,2}", requested.strip())
        ),
        DEFAULT_VERSION,
    )


def _nearest_java_version(requested: str) -> int:
    """Return the oldest supported Java version that satisfies the requested one (`1.8`, `17`)."""
    number = int(requested.strip().removeprefix("1.") or DEFAULT_VERSION)
    return next((version for version in VERSIONS if version >= number), VERSIONS[-1])


def _read_gradle(files: RepoFiles, root: str, name: str, evidence: EvidenceCollector) -> JavaProject:
    path, context = join_path(root, name), _gradle_context(files, root)
    project = JavaProject(root, context, "gradle", path)
    text = (files.text(path) or "")[:200_000]
    for found in find_regex_matches(_COORDINATES, text):
        project.dependencies |= {found[2], f"{found[1]}:{found[2]}"}
        evidence.add("dependencies", f"{found[1]}:{found[2]}", path, line_number_at(text, found.start()))
    modules, plugins = resolve_gradle_catalog_references(files, context, text)
    for module, line in modules.items():
        project.dependencies |= {module.partition(":")[2], module}
        evidence.add("dependencies", module, path, line)
    project.plugins = plugins | {first or second for first, second in _PLUGIN.findall(text)}
    version, main = _GRADLE_VERSION.search(text), _GRADLE_MAIN.search(text)
    project.main_class = main[1] if main else None
    project.wrapper = files.exists(join_path(context, "gradlew"))
    project.version = _gradle_compatible_version(
        files, project, _nearest_java_version(version[1]) if version else DEFAULT_VERSION
    )
    project.modules = (
        ("declared",) if root == context and not project.plugins and _has_subprojects(files, root) else ()
    )
    project.war = "war" in project.plugins
    project.executable = bool(
        project.plugins & {"org.springframework.boot", "com.github.johnrengelman.shadow", "com.gradleup.shadow"}
    )
    return project


_WRAPPER_VERSION = re.compile(r"/gradle-(\d{1,3})\.(\d{1,3})")
_MAX_JAVA_BY_GRADLE = (((9, 1), 25), ((8, 5), 21), ((7, 3), 17), ((5, 0), 11), ((0, 0), 8))


def _gradle_compatible_version(files: RepoFiles, project: JavaProject, version: int) -> int:
    """Return the Java version closest to `version` that the project's Gradle wrapper can run on.

    See https://docs.gradle.org/current/userguide/compatibility.html.
    """
    properties = files.text(join_path(project.context, "gradle/wrapper/gradle-wrapper.properties")) or ""
    found = _WRAPPER_VERSION.search(properties) if project.wrapper else None
    if found is None:
        return version
    gradle = int(found[1]), int(found[2])
    newest = next(java for since, java in _MAX_JAVA_BY_GRADLE if gradle >= since)
    return max(min(version, newest), 17 if gradle >= (9, 0) else 8)


def _gradle_context(files: RepoFiles, root: str) -> str:
    """Return the nearest directory with a Gradle settings file, or `root`."""
    directory = root
    while True:
        if _gradle_settings(files, directory) is not None:
            return directory
        if directory in ("", "."):
            return root
        directory = dirname(directory) or "."


def _gradle_settings(files: RepoFiles, directory: str) -> str | None:
    return files.text(join_path(directory, "settings.gradle")) or files.text(
        join_path(directory, "settings.gradle.kts")
    )


def _has_subprojects(files: RepoFiles, root: str) -> bool:
    return re.search(r"^[ \t]*include\b", _gradle_settings(files, root) or "", re.MULTILINE) is not None


def _local_name(element: Element) -> str:
    return element.tag.rpartition("}")[2] if isinstance(element.tag, str) else ""


def _find_elements(element: Element, path: str) -> list[Element]:
    """Return the descendants at `path`, ignoring XML namespaces."""
    found = [element]
    for name in path.split("/"):
        found = [child for parent in found for child in parent if _local_name(child) == name]
    return found


def _element_text(element: Element, path: str) -> str:
    return next(((e.text or "").strip() for e in _find_elements(element, path)), "")
