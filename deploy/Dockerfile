# IARNet itself: `docker build --file deploy/Dockerfile --tag iarnet .`, in the root of the repository.
FROM python:3.11-slim AS build
WORKDIR /source
COPY requirements.lock pyproject.toml README.md ./
# Use the lock as constraints only, because it also lists the test dependencies.
RUN python -m venv /opt/iarnet \
 && grep -oE '^[A-Za-z0-9._-]+==[^ ;]+' requirements.lock > /tmp/constraints.txt
COPY iarnet iarnet
COPY workflows workflows
COPY activities activities
COPY workers workers
COPY api api
# xds-protos ships outdated copies of these two packages' files, so reinstall them last.
RUN /opt/iarnet/bin/pip install --no-cache-dir --constraint /tmp/constraints.txt . \
 && /opt/iarnet/bin/pip install --no-cache-dir --constraint /tmp/constraints.txt --no-deps --force-reinstall \
    googleapis-common-protos opentelemetry-proto

FROM python:3.11-slim
# Git fetches repositories; SSH also reaches remote engines.
RUN apt-get update \
 && apt-get install --yes --no-install-recommends ca-certificates git openssh-client \
 && rm -rf /var/lib/apt/lists/*
COPY --from=build /opt/iarnet /opt/iarnet
ENV PATH=/opt/iarnet/bin:$PATH IARNET_DATA_DIR=/var/lib/iarnet
VOLUME /var/lib/iarnet
ENTRYPOINT ["iarnet"]
CMD ["up"]
