name: postgres
description: PostgreSQL, a relational database.
service: postgres
upgrade: restore
settings:
  version:
    description: The major version.
    choices: ["15", "16", "17"]
  user:
    description: The name of the superuser.
    default: app
    pattern: "(?!pg_)[a-z_][a-z0-9_]{0,62}"
    immutable: true
  database:
    description: The name of the database.
    default: app
    pattern: "[a-z_][a-z0-9_]{0,62}"
    immutable: true
component:
  env:
    # A new major version starts empty, next to the files of the old one.
    PGDATA: "/var/lib/postgresql/data/{{version}}"
    POSTGRES_USER: "{{user}}"
    POSTGRES_DB: "{{database}}"
  health:
    command: [pg_isready, -h, 127.0.0.1, -U, "{{user}}", -d, "{{database}}"]
  stop_grace_period: 60s
binding:
  env:
    DATABASE_URL: "postgresql://{{user}}:{{password}}@{{host}}:{{port}}/{{database}}"
    PGHOST: "{{host}}"
    PGPORT: "{{port}}"
    PGUSER: "{{user}}"
    PGPASSWORD: "{{password}}"
    PGDATABASE: "{{database}}"
backup:
  paths: [/var/lib/postgresql/data]
  dump:
    - sh
    - -ec
    - |
      export PGUSER="${POSTGRES_USER:-postgres}" PGPASSWORD="$POSTGRES_PASSWORD"
      pg_dumpall --no-password
      # psql does not notice a truncated script, so the restore looks for the effect of this line.
      echo 'SET iarnet.complete = on;'
  restore:
    - sh
    - -ec
    - |
      export PGUSER="${POSTGRES_USER:-postgres}" PGPASSWORD="$POSTGRES_PASSWORD"
      sql() { psql --no-psqlrc --no-password --quiet --output=/dev/null --set=ON_ERROR_STOP=1 "$@"; }
      if ! { read -r line && read -r line && [ "$line" = '-- PostgreSQL database cluster dump' ]; }; then
        echo 'The input is not a PostgreSQL dump.' >&2
        exit 1
      fi
      sql --dbname=template1 <<'SQL'
      SELECT format('ALTER DATABASE %I IS_TEMPLATE false ALLOW_CONNECTIONS false', datname),
             format('SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = %L', datname),
             format('DROP DATABASE %I', datname)
        FROM pg_database WHERE datname NOT IN ('template0', 'template1') \gexec
      SQL
      sql --dbname=template1 --command='CREATE DATABASE postgres TEMPLATE template0'
      sql --dbname=postgres <<'SQL'
      ALTER DATABASE template1 IS_TEMPLATE false;
      DROP DATABASE template1;
      CREATE DATABASE template1 TEMPLATE template0 IS_TEMPLATE true;
      SELECT format('DROP ROLE %I', rolname) FROM pg_roles WHERE oid >= 16384 AND rolname <> current_user \gexec
      SQL
      # The superuser exists, and keeps its password. Only the roles before the first database are filtered.
      LC_ALL=C sed -e '/^\\connect /,$b' -e "/^CREATE ROLE \"*$PGUSER\"*;/d" -e "/^ALTER ROLE \"*$PGUSER\"* WITH /d" |
        sql --dbname=postgres --file=- --command='SHOW iarnet.complete'
      sql --dbname="${POSTGRES_DB:-$PGUSER}" --command='SELECT 1'
rotate:
  - sh
  - -ec
  - |
    read -r NEW_PASSWORD || [ -n "$NEW_PASSWORD" ]
    export NEW_PASSWORD PGUSER="${POSTGRES_USER:-postgres}"
    psql --no-psqlrc --no-password --quiet --set=ON_ERROR_STOP=1 --dbname=postgres <<'SQL'
    \getenv password NEW_PASSWORD
    ALTER ROLE CURRENT_USER PASSWORD :'password';
    SQL
