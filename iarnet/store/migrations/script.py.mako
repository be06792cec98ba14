"""${message}

Migrations are forward only; restore a backup to go back.
"""

import sqlalchemy as sa
from alembic import op

from iarnet.store.columns import UtcDateTime

# An older program rejects this schema unless the ID names one that it knows: "1002_from_1000" only adds to 1000.
revision = ${repr(up_revision)}
down_revision = ${repr(down_revision)}


def upgrade() -> None:
    ${upgrades if upgrades else "pass"}
