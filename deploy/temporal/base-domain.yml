# Adds a base domain to docker-compose.temporal.yml. See docs/how-to/beyond-one-machine.md.
#
#   export BASE_DOMAIN=example.org ACME_AGREE=true
#   docker compose --file docker-compose.temporal.yml --file deploy/temporal/base-domain.yml up --build --detach
#
# The API and Temporal's proxies then use TLS, and are published on all interfaces.
x-domain: &domain
  IARNET_BASE_DOMAIN: ${BASE_DOMAIN:?Set BASE_DOMAIN to the domain whose subdomains point at this host.}
  IARNET_GATEWAY__ACME__AGREE: ${ACME_AGREE:-false}
  IARNET_TLS__ENABLED: "true"

services:
  api:
    environment: *domain
    ports: !override ["8083:8083", "7233:7233", "8233:8233"]
    healthcheck:
      test:
        - CMD
        - python
        - -c
        - |
          import ssl, urllib.request
          tls = ssl.create_default_context(cafile="/var/lib/iarnet/self-signed.crt")
          urllib.request.urlopen("https://localhost:8083/api/health", context=tls)

  worker:
    environment: *domain

  # A server name turns TLS on. The API's certificate for this connection is self-signed, and is not verified.
  temporal-ui:
    environment:
      TEMPORAL_TLS_SERVER_NAME: api
