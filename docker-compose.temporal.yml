# IARNet API and worker processes that share Temporal and PostgreSQL.
#
#   docker compose --file docker-compose.temporal.yml up --build --detach
#   docker compose --file docker-compose.temporal.yml up --detach --scale api=2 --scale runner=2
#
# docs/how-to/beyond-one-machine.md explains how to add workers on other hosts. Everything is published on loopback.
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

x-api-health: &api-health
  test: ["CMD", "python", "-c", "import urllib.request as u; u.urlopen('http://localhost:8083/api/health')"]
  interval: 5s
  timeout: 5s
  retries: 30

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
    # Workers, Temporal's four services and several APIs keep connections open.
    command: ["postgres", "-c", "max_connections=300"]
    ports: ["127.0.0.1:5432:5432"]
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
    # For the worker, which uses the host's network.
    ports: ["127.0.0.1:7232:7233"]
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
      TEMPORAL_ADDRESS: temporal-proxy:7233
      TEMPORAL_DISABLE_NEWS_FETCH: "true"
    depends_on:
      temporal-proxy:
        condition: service_healthy
    restart: unless-stopped

  # Serves Temporal's CLI and web UI to administrators. Every API does, but links need ports that scaling cannot change.
  temporal-proxy:
    <<: *iarnet
    command: ["node", "api"]
    environment: *shared
    ports: ["127.0.0.1:7233:7233", "127.0.0.1:8233:8233"]
    volumes: ["keys:/keys", "credentials:/credentials:ro"]
    healthcheck: *api-health
    depends_on:
      api:
        condition: service_healthy

  # Scalable: the first replica is at http://localhost:8083 and each further one a port higher. They use the worker's
  # node name to read container logs from this host's engine.
  api:
    <<: *iarnet
    command: ["node", "api"]
    environment:
      <<: *shared
      IARNET_LISTEN_ADDR: 0.0.0.0:8083
      IARNET_NODE_NAME: ${IARNET_NODE_NAME:-first}
      IARNET_DOCKER__HOST: unix:///var/run/docker.sock
    ports:
      - target: 8083
        published: 8083-8092
        host_ip: 127.0.0.1
    volumes:
      - keys:/keys
      - credentials:/credentials:ro
      - /var/run/docker.sock:/var/run/docker.sock
    healthcheck: *api-health
    depends_on:
      temporal:
        condition: service_healthy

  # One per host. It manages the host's engine, and its gateway uses host networking. Its task queue depends on its
  # name, so the name is fixed.
  worker:
    <<: *iarnet
    command: ["node", "worker"]
    network_mode: host
    environment:
      <<: *shared
      IARNET_NODE_NAME: ${IARNET_NODE_NAME:-first}
      IARNET_TEMPORAL__ADDRESS: 127.0.0.1:7232
      IARNET_DATABASE_URL: postgresql://iarnet@127.0.0.1:5432/iarnet
      IARNET_DOCKER__HOST_NETWORK: "true"
      # The image listens on all interfaces by default, which here are the host's.
      IARNET_INSECURE_LISTEN: "false"
      IARNET_DOCKER__HOST: unix:///var/run/docker.sock
    volumes:
      - keys:/keys
      - credentials:/credentials:ro
      - worker:/var/lib/iarnet
      - /var/run/docker.sock:/var/run/docker.sock
    depends_on:
      api:
        condition: service_healthy

  # Scalable workers for workflows and database activities. They have no stable names, so registered providers belong
  # to the worker above.
  runner:
    <<: *iarnet
    command: ["node", "worker"]
    environment:
      <<: *shared
      IARNET_DOCKER__HOST: none
      IARNET_GATEWAY__ENABLED: "false"
    volumes: ["keys:/keys", "credentials:/credentials:ro"]
    depends_on:
      api:
        condition: service_healthy

volumes:
  credentials:
  database:
  keys:
  worker:
