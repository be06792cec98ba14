FROM debian:bookworm-slim
# The official image's UID and GID, so that volumes can move between the two, and no database made at installation.
RUN groupadd --system --gid 999 mysql && useradd --system --uid 999 --gid mysql --home-dir /var/lib/mysql mysql \
 && apt-get update && apt-get install -y mariadb-server && rm -rf /var/lib/apt/lists/* /var/lib/mysql \
 && install -d -o mysql -g mysql /var/lib/mysql && install -d -o mysql -g mysql -m 1777 /run/mysqld \
 && mkdir /docker-entrypoint-initdb.d \
 && printf '[mysqld]\nbind-address = 0.0.0.0\nskip-name-resolve\nskip-log-error\n' > /etc/mysql/mariadb.conf.d/99-container.cnf
COPY docker-entrypoint.sh /usr/local/bin/
RUN chmod 755 /usr/local/bin/docker-entrypoint.sh
VOLUME /var/lib/mysql
EXPOSE 3306
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["mariadbd"]
