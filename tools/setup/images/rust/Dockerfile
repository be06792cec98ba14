FROM debian:bookworm-slim
RUN apt-get update && apt-get install -y gcc libc6-dev && rm -rf /var/lib/apt/lists/*
COPY tree/ /usr/local/
RUN rustc --version || { apt-get update && apt-get install -y cargo rustc && rm -rf /var/lib/apt/lists/*; }
ENV CARGO_HOME=/usr/local/cargo CARGO_HTTP_CAINFO=/etc/ssl/certs/ca-certificates.crt
CMD ["bash"]
