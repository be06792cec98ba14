FROM debian:bookworm-slim
RUN apt-get update && apt-get install -y apache2 libapache2-mod-php composer php-cli php-curl php-mbstring php-sqlite3 php-xml \
 && rm -rf /var/lib/apt/lists/* /var/www/html/index.html
# As the official image has it: logs to the container's own, and folders that whoever runs it may write to.
RUN . /etc/apache2/envvars && for folder in "$APACHE_LOCK_DIR" "$APACHE_RUN_DIR" "$APACHE_LOG_DIR"; \
    do install -d -m 1777 "$folder"; done \
 && ln -sf /dev/stderr /var/log/apache2/error.log && ln -sf /dev/stdout /var/log/apache2/access.log \
 && ln -sf /dev/stdout /var/log/apache2/other_vhosts_access.log \
 && printf '%s\n' '<Directory /var/www/>' 'Options -Indexes' 'AllowOverride All' '</Directory>' \
      'DirectoryIndex disabled' 'DirectoryIndex index.php index.html' > /etc/apache2/conf-available/docker-php.conf \
 && a2enconf docker-php
COPY apache2-foreground docker-php-ext-configure docker-php-ext-install /usr/local/bin/
RUN chmod 755 /usr/local/bin/*
STOPSIGNAL SIGWINCH
WORKDIR /var/www/html
EXPOSE 80
CMD ["apache2-foreground"]
