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
  parameters:
    description: Server parameters, separated by spaces, such as max_connections=200 work_mem=16MB.
    default: ""
    # Bindings, the health check and backups depend on the excluded ones.
    pattern: '((?!(port|listen_addresses|unix_socket_directories|data_directory)=)[a-z][a-z0-9_.]*=\S*( +|$))*'
  shared_memory:
    type: size
    description: The size of /dev/shm, which parallel queries and index builds use. It counts toward the memory limit.
    default: 64Mi
component:
  resources:
    shared_memory: "{{shared_memory}}"
  env:
    POSTGRES_PARAMETERS: "{{parameters}}"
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
      # pg_dumpall omits the configuration files. As comments, they leave the dump a valid script.
      directory=$(psql --no-psqlrc --no-password -At --dbname=template1 --command='SHOW data_directory')
      cd "$directory"
      echo "-- directory $directory"
      find . -maxdepth 3 -path ./base -prune -o -type f -print | grep -E '\.(conf|crt|crl|key|pem)$' |
        while read -r file; do
          content=$(base64 < "$file")
          printf '%s\n' "-- file :$(printf %s "$content" | tr -d '\n') $file"
        done
      pg_dumpall --no-password
      # psql does not notice a truncated script, so the restore looks for the effect of this line.
      echo 'SET iarnet.complete = on;'
  restore:
    - sh
    - -ec
    - |
      export PGUSER="${POSTGRES_USER:-postgres}" PGPASSWORD="$POSTGRES_PASSWORD"
      sql() { psql --no-psqlrc --no-password --quiet --output=/dev/null --set=ON_ERROR_STOP=1 "$@"; }
      files=
      while read -r line; do
        case "$line" in
          '-- directory '*) origin=${line#-- directory } ;;
          '-- file :'*) files=$(printf '%s\n' "$files" "${line#-- file }") ;;
          *) break ;;
        esac
      done
      if ! { read -r line && [ "$line" = '-- PostgreSQL database cluster dump' ]; }; then
        echo 'The input is not a PostgreSQL dump.' >&2
        exit 1
      fi
      # Patroni connects to the database postgres as iarnet_replication, so that goes last, and the role stays.
      sql --dbname=template1 <<'SQL'
      SELECT format('ALTER DATABASE %I IS_TEMPLATE false ALLOW_CONNECTIONS false', datname),
             format('SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = %L', datname),
             format('DROP DATABASE %I', datname)
        FROM pg_database WHERE datname NOT IN ('template0', 'template1')
        ORDER BY datname = 'postgres' \gexec
      SQL
      sql --dbname=template1 --command='CREATE DATABASE postgres TEMPLATE template0'
      sql --dbname=postgres <<'SQL'
      ALTER DATABASE template1 IS_TEMPLATE false;
      DROP DATABASE template1;
      CREATE DATABASE template1 TEMPLATE template0 IS_TEMPLATE true;
      SELECT format('DROP ROLE %I', rolname) FROM pg_roles
        WHERE oid >= 16384 AND rolname NOT IN (current_user, 'iarnet_replication') \gexec
      SQL
      # The superuser exists, and keeps its password. Only the roles before the first database are filtered.
      LC_ALL=C sed -e '/^\\connect /,$b' -e "/^CREATE ROLE \"*$PGUSER\"*;/d" -e "/^ALTER ROLE \"*$PGUSER\"* WITH /d" \
        -e '/^CREATE ROLE iarnet_replication;/d' -e '/^ALTER ROLE iarnet_replication WITH /d' |
        sql --dbname=postgres --file=- --command='SHOW iarnet.complete'
      sql --dbname="${POSTGRES_DB:-$PGUSER}" --command='SELECT 1'
      [ -n "$IARNET_RESTORE_SETTINGS" ] || exit 0
      query() { psql --no-psqlrc --no-password -At --field-separator=' ' --dbname=postgres --command="$1"; }
      directory=$(query 'SHOW data_directory')
      cd "$directory"
      umask 077
      printf '%s\n' "$files" | while read -r content file; do
        [ -n "$file" ] || continue
        mkdir -p "${file%/*}"
        # The directory of a resource changes with its major version.
        printf %s "${content#:}" | base64 -d | LC_ALL=C sed "s|$origin\([/']\)|$directory\1|g" > "$file"
        top=${file#./}
        chown -R "$(stat -c %u:%g .)" "./${top%%/*}"
      done
      # The restored cluster is a new one, whose WAL files have the same names as those in the archive.
      dropped=$(query "SELECT sourceline, name, sourcefile FROM pg_file_settings
        WHERE starts_with(sourcefile, current_setting('data_directory'))
          AND (error = 'unrecognized configuration parameter' OR (name = 'archive_mode' AND setting <> 'off'))")
      printf '%s\n' "$dropped" | while read -r number name file; do
        [ -n "$file" ] || continue
        sed -i "${number}s/^/# /" "$file"
        chown "$(stat -c %u:%g .)" "$file"
        reason='this version does not have it'
        [ "$name" != archive_mode ] || reason='a restored server needs a new WAL archive'
        echo "warning: The parameter $name was not restored, because $reason."
      done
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
shell:
  - sh
  - -ec
  - |
    export PGUSER="$POSTGRES_USER" PGPASSWORD="$POSTGRES_PASSWORD" PGDATABASE="$POSTGRES_DB" PSQL_HISTORY=/dev/null
    exec psql --set=ON_ERROR_STOP=1
replication:
  # The same base image keeps the C library, and with it the collation of existing indexes.
  dockerfile: |
    FROM {{image}}
    RUN if ! command -v patroni || ! command -v etcd; then \
          apt-get update \
          && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
            patroni python3-etcd etcd-server openssl \
          && rm -rf /var/lib/apt/lists/*; \
        fi
    COPY iarnet_member /opt/iarnet/iarnet_member
    RUN mkdir /opt/iarnet/bin && cd /opt/iarnet \
      && printf '#!/bin/sh\nPYTHONPATH=/opt/iarnet exec /usr/bin/python3 -P -m iarnet_member "$@"\n' > bin/iarnet-member \
      && printf '#!/bin/sh\nexec iarnet-member postgres "$@"\n' > bin/postgres \
      && /usr/bin/python3 -m compileall -q . && chmod -R a+rX . && chmod 755 bin/* \
      && mv bin/iarnet-member /usr/local/bin/
    CMD ["iarnet-member", "run"]
  program: iarnet_member
  command: [iarnet-member, run]
  # etcd, Patroni and the supervisor.
  ports: [2380, 8008, 8009]
  health: {path: /health, port: 8009}
  memory_overhead: 192Mi
  check_port: 8008
  primary_path: /primary
  replica_path: /replica
  read_port: 5433
  read_env:
    DATABASE_READ_URL: "postgresql://{{user}}:{{password}}@{{host}}:{{port}}/{{database}}"
  status: [iarnet-member, status]
  wait: [iarnet-member, wait]
  step_down: [iarnet-member, step-down]
  leave: [iarnet-member, leave]
  promote: [iarnet-member, promote]
