# One IARNet node that manages this host's Docker engine. See docs/how-to/install.md.
#
#   LOG_LEVEL=debug docker compose up --build --detach
name: iarnet-node

services:
  iarnet:
    build: .
    image: iarnet:0.1.0
    hostname: iarnet
    environment:
      IARNET_LOGGING__LEVEL: ${LOG_LEVEL:-info}
      IARNET_TEMPORAL__PORT: ${TEMPORAL_PORT:-7233}
      IARNET_TEMPORAL__UI_PORT: ${TEMPORAL_UI_PORT:-8233}
    # The API has no TLS by default, so it is published on loopback only.
    ports:
      - 127.0.0.1:${API_PORT:-8083}:8083
      # The node's proxies for Temporal's CLI and web UI, which admit only administrators.
      - 127.0.0.1:${TEMPORAL_PORT:-7233}:${TEMPORAL_PORT:-7233}
      - 127.0.0.1:${TEMPORAL_UI_PORT:-8233}:${TEMPORAL_UI_PORT:-8233}
    volumes:
      - data:/var/lib/iarnet
      - ${DOCKER_SOCKET:-/var/run/docker.sock}:/var/run/docker.sock
    healthcheck:
      test: ["CMD", "python", "-c", "import urllib.request as u; u.urlopen('http://localhost:8083/api/health')"]
      interval: 5s
      timeout: 10s
      retries: 30
    stop_grace_period: 30s
    restart: unless-stopped

volumes:
  data:
