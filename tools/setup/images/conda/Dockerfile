FROM debian:bookworm-slim
COPY micromamba /usr/local/bin/
ENV PATH=/opt/conda/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin LANG=C.UTF-8
# Derived images provide a package list, which is installed here.
ONBUILD COPY packages.txt /tmp/
ONBUILD RUN micromamba create --quiet --yes --prefix /opt/conda --channel conda-forge --file /tmp/packages.txt \
 && rm -rf /tmp/packages.txt /root/.local /root/micromamba /opt/conda/pkgs
