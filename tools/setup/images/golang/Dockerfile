FROM debian:bookworm-slim
COPY tree/ /usr/local/
ENV GOPATH=/go GOTOOLCHAIN=local PATH=/go/bin:/usr/local/go/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
RUN go version || { apt-get update && apt-get install -y golang && rm -rf /var/lib/apt/lists/*; }
RUN mkdir -p /go/src /go/bin && chmod -R 1777 /go
# Precompile common standard packages, so that a build takes seconds instead of half a minute.
RUN CGO_ENABLED=0 go build -trimpath net/http database/sql encoding/json os/signal
WORKDIR /go
CMD ["bash"]
