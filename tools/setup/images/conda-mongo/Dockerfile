FROM iarnet-conda
# conda-forge has no mongosh. Its native add-ons are optional.
RUN NODE_EXTRA_CA_CERTS="$SSL_CERT_FILE" npm install --global --ignore-scripts mongosh@2.12.0 && rm -rf /root/.npm
COPY docker-entrypoint.sh /usr/local/bin/
RUN chmod 755 /usr/local/bin/docker-entrypoint.sh && ln -s /opt/conda/bin/mongosh /usr/local/bin/mongo \
 && mkdir -p /data/db /data/configdb && printf 'mongosh:\n  forceDisableTelemetry: true\n' > /etc/mongosh.conf
VOLUME /data/db /data/configdb
EXPOSE 27017
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["mongod"]
