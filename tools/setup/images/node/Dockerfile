FROM debian:bookworm-slim
COPY tree/ /usr/local/
RUN node --version || { apt-get update && apt-get install -y nodejs npm && rm -rf /var/lib/apt/lists/*; }
RUN cd /usr/local/bin && modules=../lib/node_modules \
 && { [ ! -d $modules/npm ] || { ln -s $modules/npm/bin/npm-cli.js npm && ln -s $modules/npm/bin/npx-cli.js npx; }; } \
 && { [ ! -d $modules/corepack ] || ln -s $modules/corepack/dist/corepack.js corepack; } \
 && npm --version && groupadd --gid 1000 node && useradd --uid 1000 --gid node --shell /bin/bash --create-home node
# Node trusts the list compiled into it, and no file of the system, unless it is told. Corepack looks for the newest
# release and its signature, which mirrors of the registry don't keep; the release it knows itself has its hash built in.
ENV NODE_EXTRA_CA_CERTS=/etc/ssl/certs/ca-certificates.crt COREPACK_DEFAULT_TO_LATEST=0
RUN npm install --global --force yarn@1 && npm cache clean --force
COPY docker-entrypoint.sh /usr/local/bin/
RUN chmod 755 /usr/local/bin/docker-entrypoint.sh
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["node"]
