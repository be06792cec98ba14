FROM iarnet-rootfs:bookworm
# Small and quick, as the official slim image has it: no translations, no manuals, and no sync after each package.
RUN printf '%s\n' 'Acquire::Languages "none";' 'APT::Install-Recommends "false";' 'Acquire::Retries "3";' \
      > /etc/apt/apt.conf.d/90-image \
 && printf '%s\n' force-unsafe-io 'path-exclude /usr/share/doc/*' 'path-exclude /usr/share/man/*' \
      'path-exclude /usr/share/locale/*' > /etc/dpkg/dpkg.cfg.d/90-image
COPY certificates/ /usr/local/share/ca-certificates/
RUN update-ca-certificates
# One variable that OpenSSL, Python, Go and uv all honour.
ENV SSL_CERT_FILE=/etc/ssl/certs/ca-certificates.crt
CMD ["bash"]
