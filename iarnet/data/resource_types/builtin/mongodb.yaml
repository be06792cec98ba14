name: mongodb
description: MongoDB, a document database.
service: mongo
settings:
  database:
    description: The database in the connection URL.
    default: app
    pattern: "(?!(admin|config|local)$)[A-Za-z0-9_-]{1,63}"
    immutable: true
  # The backup tools and mongosh run next to the server.
  memory:
    default: 1Gi
component:
  env:
    MONGO_INITDB_DATABASE: "{{database}}"
  stop_grace_period: 60s
binding:
  env:
    MONGODB_URI: &url "mongodb://app:{{password}}@{{host}}:{{port}}/{{database}}?authSource=admin"
    MONGO_URL: *url
backup:
  paths: [/data/db, /data/configdb]
  # The first script defines how a tool logs in without a password in its arguments. It then runs the second one.
  dump:
    - sh
    - -ec
    - &session |
      directory=$(mktemp -d)
      trap 'rm -r "$directory"' EXIT
      printf "password: '%s'\n" "$(printf '%s' "$MONGO_INITDB_ROOT_PASSWORD" | sed "s/'/''/g")" > "$directory/login"
      tool() {
        [ -z "$MONGO_INITDB_ROOT_USERNAME" ] || set -- "$@" --config="$directory/login" \
          --username="$MONGO_INITDB_ROOT_USERNAME" --authenticationDatabase=admin
        "$@"
      }
      eval "$1"
    - sh
    - tool mongodump --archive < /dev/null
  restore:
    - sh
    - -ec
    - *session
    - sh
    - |
      dd bs=1 count=4 of="$directory/magic" 2> /dev/null
      if [ "$(od -An -tx1 "$directory/magic" | tr -d ' ')" != 6de29981 ]; then
        echo 'The input is not a MongoDB archive.' >&2
        exit 1
      fi
      HOME="$directory" mongosh --quiet admin --eval '
        const {MONGO_INITDB_ROOT_USERNAME: user, MONGO_INITDB_ROOT_PASSWORD: password} = process.env;
        if (user) db.auth(user, password);
        for (const name of db.getMongo().getDBNames())
          if (!["admin", "config", "local"].includes(name)) db.getSiblingDB(name).dropDatabase();' >&2 < /dev/null
      # The users are in `admin`, and keep their passwords.
      cat "$directory/magic" - | tool mongorestore --archive --drop --stopOnError --nsExclude='admin.*' --nsExclude='config.*'
rotate:
  - sh
  - -ec
  - |
    read -r NEW_PASSWORD || [ -n "$NEW_PASSWORD" ]
    export NEW_PASSWORD
    HOME=/tmp exec mongosh --quiet admin --eval '
      const {MONGO_INITDB_ROOT_USERNAME: user, MONGO_INITDB_ROOT_PASSWORD: old, NEW_PASSWORD: password} = process.env;
      try {
        db.auth(user, password);
      } catch {
        db.auth(user, old);
        db.changeUserPassword(user, password);
      }' >&2
shell:
  - sh
  - -ec
  - |
    HOME=/tmp exec mongosh --quiet "$MONGO_INITDB_DATABASE" --shell --eval '
      void db.getSiblingDB("admin").auth(process.env.MONGO_INITDB_ROOT_USERNAME, process.env.MONGO_INITDB_ROOT_PASSWORD)'
