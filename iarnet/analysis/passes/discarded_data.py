"""Warnings about development settings that empty the database at each start."""

import re
from shlex import quote

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import RepoFiles
from iarnet.analysis.component_defaults import SERVER_KINDS
from iarnet.analysis.ecosystems.manifests import join_path
from iarnet.analysis.java_connection_env import SpringSetting, read_spring_settings

_URL, _DDL = "SPRING_DATASOURCE_URL", "SPRING_JPA_HIBERNATE_DDL_AUTO"
_FORCED_SYNC = r"^[^/*]{0,200}\.sync\(\{ ?force: ?true\b"
_NOT_THE_SERVER = re.compile(r"(?i)seed|test|spec|script|reset|setup|init")
_DATA_ACCESS = re.compile(r"spring-boot-starter-(?:data-jpa|data-jdbc|jdbc|jooq)|mybatis.*starter")


def warn_about_discarded_data(files: RepoFiles, app: AppDraft) -> None:
    """Warn about an in-memory H2 database, and about a schema that Hibernate or Sequelize creates anew."""
    for draft in (each for each in app.drafts if "sequelize" in each.dependencies and each.kind in SERVER_KINDS):
        calls = files.grep(_FORCED_SYNC, draft.root or ".", (".js", ".mjs", ".cjs", ".ts"), literals=("force",))
        if call := next((each for each in calls if not _NOT_THE_SERVER.search(each.path)), None):
            message = f"{draft.name} drops its tables, so every start deletes its records. Remove `force: true`."
            draft.warn("discarded-data", message, call.path, call.line)
    for draft in (each for each in app.drafts if each.facts.get("framework") == "spring-boot"):
        settings = read_spring_settings(files, draft)
        url, ddl = settings.get(_URL), settings.get(_DDL)
        is_dropped = ddl is not None and ddl.value in ("create", "create-drop")
        is_default = "h2" in draft.dependencies and any(map(_DATA_ACCESS.fullmatch, draft.dependencies))
        if url is None and is_default and not any(name.endswith("URL") and "DATASOURCE" in name for name in settings):
            found = files.grep(r"\bcom\.h2database\b", draft.root or ".", ("pom.xml", ".gradle", ".gradle.kts"))
            url = next((SpringSetting("jdbc:h2:mem:", each.path, each.line) for each in found), None)
        if url and url.value.startswith("jdbc:h2:mem:"):
            # Spring Boot creates the schema by default only in a database that is in memory.
            has_schema_tool = any(name.startswith(("flyway", "liquibase")) for name in draft.dependencies)
            is_implicit = not (ddl or has_schema_tool) and "spring-boot-starter-data-jpa" in draft.dependencies
            options = [
                *_list_file_options(files, draft, url.value),
                *[f"env.{_DDL}=update"] * (is_dropped or is_implicit),
            ]
            _warn(draft, url, "keeps its H2 database in memory", options)
        elif ddl and is_dropped:
            # With `create-drop`, an old instance that stops last would drop the tables of its successor.
            options = [f"env.{_DDL}=update", *["singleton=true"] * (ddl.value == "create-drop")]
            _warn(draft, ddl, f"has `ddl-auto: {ddl.value}`", options)


def _list_file_options(files: RepoFiles, draft: ComponentDraft, url: str) -> list[str]:
    kept = (each for each in url.split(";")[1:] if each and not each.upper().startswith("DB_CLOSE_DELAY"))
    options = ["volumes.h2=/var/lib/h2", f"env.{_URL}={quote(';'.join(('jdbc:h2:file:/var/lib/h2/data', *kept)))}"]
    if any(
        files.exists(join_path(draft.root or ".", f"src/main/resources/{name}.sql")) for name in ("schema", "data")
    ):
        options += ["env.SPRING_SQL_INIT_MODE=always", "env.SPRING_SQL_INIT_CONTINUE_ON_ERROR=true"]
    return options


def _warn(draft: ComponentDraft, setting: SpringSetting, cause: str, options: list[str]) -> None:
    remedy = " ".join(f"--set {draft.name}.{option}" for option in options)
    message = f"{draft.name} {cause}, so every start deletes its records. To keep them, pass: {remedy}"
    draft.warn("discarded-data", message, setting.file, setting.line)
