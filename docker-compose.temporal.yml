# One IARNet node as several processes on PostgreSQL and Temporal: an API, and two workers of which one leads.
#
#   docker compose --file docker-compose.temporal.yml up --build --detach
#
# See docs/how-to/beyond-one-machine.md. Everything is published on loopback.
# The host also reaches the ports that are not published, so each of them requires a credential.
name: iarnet

x-schema: &schema
  SQL_PLUGIN: postgres12
  SQL_HOST: postgresql
  SQL_PORT: 5432
  SQL_USER: iarnet

x-iarnet: &iarnet
  build: .
  image: iarnet:0.1.0
  restart: unless-stopped

x-shared: &shared
  IARNET_TEMPORAL__ADDRESS: temporal:7233
  IARNET_TEMPORAL__TLS__ENABLED: "true"
  IARNET_TEMPORAL__TLS__SERVER_NAME: temporal
  IARNET_TEMPORAL__TLS__CA_FILE: /credentials/ca.pem
  IARNET_TEMPORAL__TLS__CERT_FILE: /credentials/client.pem
  IARNET_TEMPORAL__TLS__KEY_FILE: /credentials/client.key
  IARNET_TEMPORAL__UI_UPSTREAM: http://temporal-ui:8080
  PGPASSFILE: /credentials/pgpass
  IARNET_DATABASE_URL: postgresql://iarnet@postgresql:5432/iarnet
  IARNET_SECRETS__KEY_FILE: /keys/secrets.key
  IARNET_TOKEN_FILE: /keys/token
  IARNET_TASKS__DIRECTORY: /files/tasks
  IARNET_BACKUPS__DIRECTORY: /files/backups

services:
  credentials:
    <<: *iarnet
    entrypoint: ["/bin/sh", "/scripts/create-credentials.sh", "/credentials"]
    network_mode: none
    volumes: ["./deploy/temporal:/scripts:ro", "credentials:/credentials"]
    restart: "no"

  postgresql:
    image: postgres:15
    environment:
      POSTGRES_USER: iarnet
      POSTGRES_PASSWORD_FILE: /credentials/postgres-password
      POSTGRES_DB: iarnet
    # IARNet's processes and Temporal's four services keep connections open.
    command: ["postgres", "-c", "max_connections=300"]
    volumes: ["database:/var/lib/postgresql/data", "credentials:/credentials:ro"]
    healthcheck:
      test: ["CMD", "pg_isready", "--host", "127.0.0.1", "--username", "iarnet", "--dbname", "iarnet"]
      interval: 2s
      timeout: 3s
      retries: 30
    depends_on:
      credentials:
        condition: service_completed_successfully
    restart: unless-stopped

  temporal-schema:
    image: temporalio/admin-tools:1.32.0
    environment: *schema
    entrypoint: ["/bin/sh", "-euc"]
    # Idempotent: existing schemas are kept and upgraded to this version.
    command:
      - |
        export SQL_PASSWORD="$$(cat /credentials/postgres-password)"
        for name in temporal temporal_visibility; do
          temporal-sql-tool --database $$name create-database
          temporal-sql-tool --database $$name setup-schema --version 0.0
          temporal-sql-tool --database $$name update-schema --schema-name postgresql/v12/$${name#temporal_}
        done
    volumes: ["credentials:/credentials:ro"]
    depends_on:
      postgresql:
        condition: service_healthy

  temporal:
    image: temporalio/server:1.32.0
    command: ["/bin/sh", "-euc", 'POSTGRES_PWD="$$(cat /credentials/postgres-password)" exec /etc/temporal/entrypoint.sh']
    environment:
      # This driver keeps its statements prepared; with `postgres12` the database parses each of them again.
      DB: postgres12_pgx
      POSTGRES_SEEDS: postgresql
      DB_PORT: 5432
      POSTGRES_USER: iarnet
      # Cannot be changed once workflows exist.
      NUM_HISTORY_SHARDS: 16
      BIND_ON_IP: 0.0.0.0
      DYNAMIC_CONFIG_FILE_PATH: /etc/temporal/iarnet/dynamicconfig.yaml
      LOG_LEVEL: warn
      TEMPORAL_TLS_REQUIRE_CLIENT_AUTH: "true"
      TEMPORAL_TLS_SERVER_CA_CERT: /credentials/ca.pem
      TEMPORAL_TLS_SERVER_CERT: /credentials/server.pem
      TEMPORAL_TLS_SERVER_KEY: /credentials/server.key
      TEMPORAL_TLS_INTERNODE_SERVER_NAME: temporal
      TEMPORAL_TLS_FRONTEND_CERT: /credentials/server.pem
      TEMPORAL_TLS_FRONTEND_KEY: /credentials/server.key
      TEMPORAL_TLS_FRONTEND_SERVER_NAME: temporal
      TEMPORAL_TLS_CLIENT1_CA_CERT: /credentials/ca.pem
      TEMPORAL_TLS_CLIENT2_CA_CERT: /credentials/ca.pem
    volumes: ["./deploy/temporal:/etc/temporal/iarnet:ro", "credentials:/credentials:ro"]
    healthcheck:
      test: ["CMD", "nc", "-z", "localhost", "7233"]
      interval: 2s
      timeout: 3s
      retries: 60
    depends_on:
      temporal-schema:
        condition: service_completed_successfully
    restart: unless-stopped

  # It has no credentials, and passes on the key of each request.
  temporal-ui:
    image: temporalio/ui:2.54.1
    environment:
      TEMPORAL_ADDRESS: api:7233
      TEMPORAL_DISABLE_NEWS_FETCH: "true"
    depends_on:
      api:
        condition: service_healthy
    restart: unless-stopped

  # Forwards requests to the leader, so that its ports stay the same. It also serves Temporal's CLI and web UI to
  # administrators. As the first process, it creates the keys and names the node.
  api:
    <<: *iarnet
    command: ["node", "api"]
    environment:
      <<: *shared
      IARNET_NODE_NAME: ${IARNET_NODE_NAME:-iarnet}
    ports: ["127.0.0.1:8083:8083", "127.0.0.1:7233:7233", "127.0.0.1:8233:8233"]
    volumes: ["keys:/keys", "files:/files", "credentials:/credentials:ro"]
    healthcheck:
      test: ["CMD", "python", "-c", "import urllib.request as u; u.urlopen('http://localhost:8083/api/health')"]
      interval: 5s
      timeout: 5s
      retries: 30
    depends_on:
      temporal:
        condition: service_healthy

  # Any replica can lead. The gateway is a container on the engine, so it keeps serving during a takeover.
  worker:
    <<: *iarnet
    command: ["node", "worker"]
    deploy:
      replicas: 2
    environment:
      <<: *shared
      IARNET_DOCKER__HOST: unix:///var/run/docker.sock
    volumes:
      - keys:/keys
      - files:/files
      - credentials:/credentials:ro
      - ${DOCKER_SOCKET:-/var/run/docker.sock}:/var/run/docker.sock
    stop_grace_period: 30s
    depends_on:
      api:
        condition: service_healthy

volumes:
  credentials:
  database:
  files:
  keys:
