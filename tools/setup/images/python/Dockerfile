FROM debian:bookworm-slim
# Debian forbids pip to touch its own Python; that protection is unnecessary in an image.
RUN apt-get update && apt-get install -y python3 python3-venv python3-pip python-is-python3 \
 && rm -rf /var/lib/apt/lists/* /usr/lib/python3*/EXTERNALLY-MANAGED
# pip, and what uses requests (Poetry), use their own CA bundles unless these variables are set.
ENV LANG=C.UTF-8 PIP_DISABLE_PIP_VERSION_CHECK=1 PIP_ROOT_USER_ACTION=ignore \
    PIP_CERT=/etc/ssl/certs/ca-certificates.crt REQUESTS_CA_BUNDLE=/etc/ssl/certs/ca-certificates.crt
CMD ["python3"]
