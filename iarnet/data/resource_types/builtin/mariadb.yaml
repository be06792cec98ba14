name: mariadb
description: MariaDB, a relational database that MySQL clients can use.
extends: mysql
settings:
  version:
    default: "11"
component:
  image: "mariadb:{{version}}"
  health:
    command: [mariadb-admin, ping, -h, 127.0.0.1, --silent]
