FROM iarnet-conda
# The official image's UID and GID, so that volumes can move between the two.
RUN groupadd --system --gid 999 mysql && useradd --system --uid 999 --gid mysql --home-dir /var/lib/mysql mysql \
 && install -d -o mysql -g mysql /var/lib/mysql && mkdir /docker-entrypoint-initdb.d \
 && printf '[mysqld]\ndatadir = /var/lib/mysql\nskip-name-resolve\n' > /etc/my.cnf
COPY docker-entrypoint.sh /usr/local/bin/
RUN chmod 755 /usr/local/bin/docker-entrypoint.sh
VOLUME /var/lib/mysql
EXPOSE 3306
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["mysqld"]
