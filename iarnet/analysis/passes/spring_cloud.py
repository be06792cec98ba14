"""Spring Cloud's Eureka registry and config server, which clients look for on localhost by default."""

import json
from typing import Any

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import RepoFiles

_EUREKA_LIBRARIES = ("spring-cloud-starter-netflix-eureka-client", "spring-cloud-starter-netflix-eureka-server")
_CONFIG_LIBRARIES = ("spring-cloud-starter-config", "spring-cloud-config-server")


def configure_spring_cloud_clients(_files: RepoFiles, app: AppDraft) -> None:
    """Point Spring Cloud clients at the registry and the config server.

    Each client also gets its own host name, because others find it by the name that it registers.
    """
    for draft in app.drafts:
        registry = _find_server(app, draft, *_EUREKA_LIBRARIES)
        if registry and not any(
            name.upper().startswith(("EUREKA_CLIENT", "EUREKA_INSTANCE", "EUREKA.")) for name in draft.env
        ):
            zone = f"http://{registry.name}:{registry.port}/eureka/"
            # JSON is needed because an environment variable name cannot preserve the case of `defaultZone`.
            settings: dict[str, Any] = {"client": {"serviceUrl": {"defaultZone": zone}}}
            draft.set_default_env(
                "SPRING_APPLICATION_JSON", json.dumps({"eureka": settings | {"instance": {"hostname": draft.name}}})
            )
        if config_server := _find_server(app, draft, *_CONFIG_LIBRARIES):
            address = f"http://{config_server.name}:{config_server.port}"
            draft.set_default_env("SPRING_CLOUD_CONFIG_URI", address)
            draft.set_default_env("SPRING_CONFIG_IMPORT", f"optional:configserver:{address}")


def _find_server(app: AppDraft, draft: ComponentDraft, client: str, server: str) -> ComponentDraft | None:
    found = [other for other in app.drafts if server in other.dependencies and other.port]
    return found[0] if len(found) == 1 and found[0] is not draft and client in draft.dependencies else None
