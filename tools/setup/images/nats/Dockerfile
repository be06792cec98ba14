FROM debian:bookworm-slim
RUN apt-get update && apt-get install -y nats-server && rm -rf /var/lib/apt/lists/* \
 && printf 'http_port: 8222\n' > /etc/nats-container.conf
EXPOSE 4222 8222 6222
ENTRYPOINT ["nats-server"]
CMD ["--config", "/etc/nats-container.conf"]
