# The IARNet node. See docs/how-to/install.md.
FROM node:22-slim AS console
WORKDIR /source/web
COPY web/package.json web/package-lock.json web/.npmrc ./
RUN npm ci --ignore-scripts && npm cache clean --force
COPY web ./
RUN npm run build

FROM python:3.11-slim AS build
WORKDIR /source
# Dependencies get a layer of their own, so that a change of the source does not install them again.
COPY requirements.lock pyproject.toml ./
# The lock serves as constraints only, because it also lists the test dependencies.
# xds-protos ships outdated copies of two other packages' files, so those are installed again.
RUN python -m venv /opt/iarnet \
 && grep -oE '^[A-Za-z0-9._-]+==[^ ;]+' requirements.lock > constraints.txt \
 && python -c "import tomllib; print(*tomllib.load(open('pyproject.toml', 'rb'))['project']['dependencies'], sep='\n')" \
    > dependencies.txt \
 && /opt/iarnet/bin/pip install --no-cache-dir --constraint constraints.txt --requirement dependencies.txt \
 && /opt/iarnet/bin/pip install --no-cache-dir --constraint constraints.txt --no-deps --force-reinstall \
    googleapis-common-protos opentelemetry-proto

FROM build AS project
COPY README.md ./
COPY deploy/iarnet@.service deploy/
COPY iarnet iarnet
COPY workflows workflows
COPY activities activities
COPY workers workers
COPY api api
COPY --from=console /source/api/console/static api/console/static
RUN /opt/iarnet/bin/pip install --no-cache-dir --no-deps --ignore-installed --root /project .

FROM python:3.11-slim
# Git fetches repositories, SSH also reaches remote engines, and tini reaps orphaned processes.
RUN apt-get update \
 && apt-get install --yes --no-install-recommends ca-certificates git openssh-client restic tini \
 && rm -rf /var/lib/apt/lists/* \
 && touch /config.yaml \
 && useradd --uid 10001 --user-group --create-home --home-dir /var/lib/iarnet iarnet
COPY --from=build /opt/iarnet /opt/iarnet
COPY --from=project /project/opt/iarnet /opt/iarnet
# A published port does not reach a container's loopback interface. The API still requires its token.
ENV PATH=/opt/iarnet/bin:$PATH IARNET_DATA_DIR=/var/lib/iarnet \
    IARNET_INSECURE_LISTEN=true IARNET_DOCKER__HOST_NETWORK=false
# A process task would end with this container, and would see its capacity wrongly.
ENV IARNET_TASKS__PROCESS__ENABLED=false
# Mount a configuration over this empty file.
ENV IARNET_CONFIG=/config.yaml
WORKDIR /
VOLUME /var/lib/iarnet
# The API, gRPC, and the node's authenticating proxies for Temporal's CLI and web UI.
EXPOSE 8083 50051 7233 8233
# The default user is root because of the Docker socket. The Kubernetes manifests select the user 10001.
ENTRYPOINT ["tini", "--", "iarnet"]
CMD ["up"]
