name: mysql
description: MySQL, a relational database.
service: mysql
settings:
  user:
    description: The name of the user, who has all privileges on the database.
    default: app
    pattern: "(?!root$)[a-z_][a-z0-9_]{0,31}"
    immutable: true
  database:
    description: The name of the database.
    default: app
    pattern: "(?!(mysql|sys)$)[a-z_][a-z0-9_]{0,62}"
    immutable: true
component:
  # Restored files have an earlier password, without which no client can set the current one.
  command:
    - sh
    - -ec
    - >-
      if [ -n "$IARNET_RESTORE_FILES" ];
      then echo "ALTER USER '$MYSQL_USER'@'%' IDENTIFIED BY '$MYSQL_PASSWORD';" > /tmp/password.sql;
      set -- --init-file=/tmp/password.sql; fi;
      exec docker-entrypoint.sh --port=3306 "$@"
  env:
    MYSQL_USER: "{{user}}"
    MYSQL_DATABASE: "{{database}}"
  stop_grace_period: 60s
binding:
  env:
    DATABASE_URL: "mysql://{{user}}:{{password}}@{{host}}:{{port}}/{{database}}"
    MYSQL_HOST: "{{host}}"
    MYSQL_PORT: "{{port}}"
    MYSQL_USER: "{{user}}"
    MYSQL_PASSWORD: "{{password}}"
    MYSQL_DATABASE: "{{database}}"
backup:
  paths: [/var/lib/mysql]
  # The first script selects the programs and the account, in MySQL and in MariaDB. It then runs the second one.
  dump:
    - sh
    - -ec
    - &session |
      client=$(command -v mariadb || command -v mysql)
      root="${MARIADB_ROOT_PASSWORD:-$MYSQL_ROOT_PASSWORD}"
      empty="$MARIADB_ALLOW_EMPTY_ROOT_PASSWORD$MYSQL_ALLOW_EMPTY_PASSWORD"
      if [ -n "$root$empty" ]; then
        export MYSQL_PWD="$root" account=root
      else
        export MYSQL_PWD="${MARIADB_PASSWORD:-$MYSQL_PASSWORD}" account="${MARIADB_USER:-$MYSQL_USER}"
      fi
      sql() { "$client" --host=127.0.0.1 --user="$account" --batch --skip-column-names --max-allowed-packet=1G "$@"; }
      databases="FROM information_schema.schemata
        WHERE schema_name NOT IN ('information_schema', 'mysql', 'performance_schema', 'sys')"
      # MySQL keeps the variables of SET PERSIST in this file.
      persisted="$(sql --raw --execute='SELECT @@datadir' < /dev/null)/mysqld-auto.cnf"
      eval "$1"
    - sh
    - |
      names=$(sql --raw --execute="SELECT schema_name $databases")
      if [ -z "$names" ]; then echo 'The server has no database to back up.' >&2; exit 1; fi
      set -f
      IFS='
      '
      echo '-- SQL dump of all databases'
      settings=$([ ! -f "$persisted" ] || base64 < "$persisted")
      echo "-- settings $(printf %s "$settings" | tr -d '\n')"
      "$(command -v mariadb-dump || command -v mysqldump)" --host=127.0.0.1 --user="$account" --single-transaction \
        --no-tablespaces --routines --events --hex-blob --max-allowed-packet=1G --databases -- $names
      # The client does not notice a truncated script, so the restore looks for the output of this line.
      echo "SELECT 'complete';"
  restore:
    - sh
    - -ec
    - *session
    - sh
    - |
      if ! { read -r line && [ "$line" = '-- SQL dump of all databases' ]; }; then
        echo 'The input is not a MySQL or MariaDB dump.' >&2
        exit 1
      fi
      read -r _ label settings
      drops=$(sql --raw --execute="SELECT CONCAT('DROP DATABASE \`', REPLACE(schema_name, '\`', '\`\`'), '\`;')
        $databases" < /dev/null)
      printf '%s\n' "$drops" | sql
      output=$(sql --binary-mode)
      if [ "$output" != complete ]; then echo 'The dump is incomplete.' >&2; exit 1; fi
      if [ -n "$IARNET_RESTORE_SETTINGS" ] && [ "$label" = settings ] && [ -n "$settings" ]; then
        (umask 027 && printf %s "$settings" | base64 -d > "$persisted")
        chown "$(stat -c %u:%g "${persisted%/*}")" "$persisted"
      fi
rotate:
  - sh
  - -ec
  - |
    read -r new || [ -n "$new" ]
    sql() { "$client" --host=127.0.0.1 --user="$MYSQL_USER"; }
    client=$(command -v mariadb || command -v mysql)
    if echo 'DO 1;' | MYSQL_PWD="$new" sql 2> /dev/null; then exit 0; fi
    literal=$(printf '%s' "$new" | sed "s/[\\\\']/&&/g")
    case "$client" in *mariadb) value="PASSWORD('$literal')" ;; *) value="'$literal'" ;; esac
    printf 'SET PASSWORD = %s;\n' "$value" | MYSQL_PWD="$MYSQL_PASSWORD" sql
shell:
  - sh
  - -ec
  - |
    export MYSQL_PWD="$MYSQL_PASSWORD" MYSQL_HISTFILE=/dev/null
    exec "$(command -v mariadb || command -v mysql)" --host=127.0.0.1 --user="$MYSQL_USER" "$MYSQL_DATABASE"
