"""Allow a domain without an application: that of the console."""

from alembic import op

revision = "0155_from_0154"
down_revision = "0154_from_0153"

_SUBJECTS = {
    "domains": ("{row}.app", ("INSERT", "UPDATE", "DELETE")),
    "certificates": ("(SELECT app FROM domains WHERE host = {row}.host)", ("INSERT", "UPDATE")),
}
_CHILDREN = ("certificates", "challenges")


def upgrade() -> None:
    """Make `domains.app` nullable, and announce only the changes that concern an application."""
    if op.get_bind().dialect.name == "sqlite":
        _upgrade_sqlite()
        return
    op.alter_column("domains", "app", nullable=True)
    for table, (subject, _) in _SUBJECTS.items():
        op.execute(
            f"CREATE OR REPLACE FUNCTION announce_{table}() RETURNS trigger LANGUAGE plpgsql AS $$"
            f" DECLARE subject text := coalesce({subject.format(row='NEW')}, {subject.format(row='OLD')}); BEGIN"
            " IF subject IS NOT NULL THEN PERFORM pg_notify('iarnet_changes', 'app ' || left(subject, 255));"
            " END IF; RETURN NULL; END $$"
        )


def _upgrade_sqlite() -> None:
    triggers = [(table, subject, each) for table, (subject, operations) in _SUBJECTS.items() for each in operations]
    for table, _, operation in triggers:
        op.execute(f"DROP TRIGGER announce_{table}_{operation.lower()}")
    # Recreating the table cascades to these.
    for table in _CHILDREN:
        op.execute(f"CREATE TABLE saved_{table} AS SELECT * FROM {table}")
    with op.batch_alter_table("domains") as batch:
        batch.alter_column("app", nullable=True)
    for table in _CHILDREN:
        op.execute(f"INSERT OR IGNORE INTO {table} SELECT * FROM saved_{table}")
        op.execute(f"DROP TABLE saved_{table}")
    for table, subject, operation in triggers:
        app = subject.format(row="OLD" if operation == "DELETE" else "NEW")
        op.execute(
            f"CREATE TRIGGER announce_{table}_{operation.lower()} AFTER {operation} ON {table} FOR EACH ROW"
            f" WHEN ({app} IS NOT NULL) BEGIN INSERT INTO change_log (kind, name) VALUES ('app', {app}); END"
        )
