# For test hosts, which reach no package registry: the members' Dockerfile finds these programs and installs nothing.
FROM postgres:15
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends patroni python3-etcd etcd-server openssl \
 && rm -rf /var/lib/apt/lists/*
