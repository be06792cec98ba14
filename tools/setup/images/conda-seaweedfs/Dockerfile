FROM iarnet-conda
# The official image's UID and GID, so that volumes can move between the two.
RUN groupadd --gid 1000 seaweed && useradd --uid 1000 --gid seaweed seaweed && install -d -o seaweed -g seaweed /data
COPY entrypoint.sh /
RUN chmod 755 /entrypoint.sh
VOLUME /data
WORKDIR /data
EXPOSE 8333
ENTRYPOINT ["/entrypoint.sh"]
