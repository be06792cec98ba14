FROM iarnet-conda
ENV NODE_EXTRA_CA_CERTS=/etc/ssl/certs/ca-certificates.crt COREPACK_DEFAULT_TO_LATEST=0 npm_config_prefix=/usr/local
# Corepack installs package manager shims that the official image does not have.
RUN npm install --global corepack && rm -f /usr/local/bin/yarn* /usr/local/bin/pnp* \
 && npm install --global --force yarn@1 && npm cache clean --force \
 && groupadd --gid 1000 node && useradd --uid 1000 --gid node --shell /bin/bash --create-home node
CMD ["node"]
