name: redis
description: Redis, a key-value store. Its data is kept in an append-only file.
service: redis
component:
  command:
    - sh
    - -c
    - exec docker-entrypoint.sh redis-server --appendonly yes --requirepass "$REDISCLI_AUTH"
  secrets:
    REDISCLI_AUTH: password
  # redis-cli also succeeds while the server replies that it is still loading.
  health:
    command: [sh, -c, "redis-cli ping | grep -q PONG"]
  volumes:
    data: /data
  stop_grace_period: 60s
binding:
  env:
    REDIS_URL: "redis://default:{{password}}@{{host}}:{{port}}/0"
    REDIS_HOST: "{{host}}"
    REDIS_PORT: "{{port}}"
    REDIS_PASSWORD: "{{password}}"
backup:
  paths: [/data]
  dump:
    - sh
    - -ec
    - |
      # The server overwrites its arguments, but Docker's init process still has them.
      given=$(tr '\0' '\n' < /proc/1/cmdline | sed -n '/^--requirepass$/{n;p;q;}')
      password="${REDISCLI_AUTH:-${given:-$REDIS_PASSWORD}}"
      if [ -n "$password" ]; then export REDISCLI_AUTH="$password"; fi
      # On stdout, redis-cli cannot remove the end marker of the transfer, so the dump goes through a file.
      directory=$(mktemp -d)
      trap 'rm -r "$directory"' EXIT
      redis-cli --rdb "$directory/dump.rdb" >&2
      cat "$directory/dump.rdb"
  # A running server loads a dump only from its primary, so a temporary server becomes that.
  restore:
    - sh
    - -ec
    - |
      given=$(tr '\0' '\n' < /proc/1/cmdline | sed -n '/^--requirepass$/{n;p;q;}')
      password="${REDISCLI_AUTH:-${given:-$REDIS_PASSWORD}}"
      if [ -n "$password" ]; then export REDISCLI_AUTH="$password"; fi
      directory=$(mktemp -d)
      trap 'set +e; redis-cli replicaof no one > /dev/null; kill "$primary" 2> /dev/null; wait; rm -r "$directory"' EXIT
      cat > "$directory/dump.rdb"
      redis-check-rdb "$directory/dump.rdb" >&2
      redis-server --dir "$directory" --bind 127.0.0.1 --port 16379 --save '' --repl-diskless-sync no >&2 &
      primary=$!
      redis-cli replicaof 127.0.0.1 16379 | grep -q OK
      until redis-cli info replication | grep -q master_link_status:up; do kill -0 "$primary"; sleep 0.1; done
      redis-cli replicaof no one | grep -q OK
      while redis-cli info persistence | grep -Eq 'aof_rewrite_(in_progress|scheduled):1'; do sleep 0.1; done
      redis-cli info persistence | grep -q aof_last_bgrewrite_status:ok
shell: [env, REDISCLI_HISTFILE=/dev/null, redis-cli]
