FROM iarnet-conda AS programs

FROM postgres:15
COPY --from=programs /opt/conda /opt/conda
ENV PATH=/opt/conda/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
RUN sed -i "s/^#\?listen_addresses.*/listen_addresses = '*'/" $(find /opt/conda/share -name postgresql.conf.sample)
