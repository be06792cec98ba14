FROM debian:bookworm-slim
# The official image's UID and GID, so that volumes can move between the two.
RUN groupadd --system --gid 999 redis && useradd --system --gid redis --uid 999 redis \
 && apt-get update && apt-get install -y redis-server && rm -rf /var/lib/apt/lists/* \
 && install -d -o redis -g redis /data
COPY docker-entrypoint.sh /usr/local/bin/
RUN chmod 755 /usr/local/bin/docker-entrypoint.sh
VOLUME /data
WORKDIR /data
EXPOSE 6379
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["redis-server"]
