"""Initialization of an added database with the credentials that the application already uses."""

from iarnet.analysis.app_draft import ComponentDraft
from iarnet.analysis.backing_services import build_service_component_fields


def set_database_credentials(database: ComponentDraft, key: str, credentials: dict[str, str]) -> None:
    """Replace a database's environment so that it accepts the given credentials.

    `key` is `mysql`, `postgres` or `mongo`. `credentials` may have the keys `user`, `password` and `database`.
    """
    user, password, name = (credentials.get(part, "") for part in ("user", "password", "database"))
    if key == "mysql" and user in ("", "root"):
        env = {"MYSQL_ROOT_PASSWORD": password} if password else {"MYSQL_ALLOW_EMPTY_PASSWORD": "yes"}
        env |= {"MYSQL_DATABASE": name or "app"}
    elif key == "mysql":
        env = {"MYSQL_USER": user, "MYSQL_PASSWORD": password, "MYSQL_DATABASE": name or "app"}
        env |= {"MYSQL_RANDOM_ROOT_PASSWORD": "yes"}
    elif key == "postgres":
        env = {"POSTGRES_USER": user or "postgres", "POSTGRES_DB": name or user or "postgres"}
        env |= {"POSTGRES_PASSWORD": password} if password else {"POSTGRES_HOST_AUTH_METHOD": "trust"}
    else:
        env = {"MONGO_INITDB_ROOT_USERNAME": user, "MONGO_INITDB_ROOT_PASSWORD": password} if password else {}
    database.env.clear()
    for variable, value in env.items():
        database.set_default_env(variable, value)
    if database.service and database.inferred:  # The health check names the user and the database.
        database.facts["health"] = build_service_component_fields(database.service, database.facts["image"], env)[
            "health"
        ]
