"""The catalog of backing services (databases, caches and message brokers): how to detect and how to run each.

The images are the projects' official ones. The capabilities are those that their entrypoints need to hand the data
directory to an unprivileged user.
"""

from dataclasses import dataclass

from iarnet.analysis.component_names import split_into_word_set
from iarnet.models.component import ComponentKind
from iarnet.models.postgres_command import POSTGRES_COMMAND

_PRIVILEGE_DROP_CAPABILITIES = ("CHOWN", "DAC_OVERRIDE", "FOWNER", "SETGID", "SETUID")

EMBEDDED_JAVA_DATABASES = frozenset({"h2", "hsqldb", "derby"})
"""Embedded Java databases, which a project uses until another database is configured."""


@dataclass(frozen=True)
class BackingService:
    """A database, cache or message broker that analysis can detect and provision.

    Attributes:
        image: The image to run when the service is added automatically.
        images: Image names that identify this service.
        drivers: Package names of its client libraries, in any ecosystem.
        prefixes: `|`-separated prefixes of environment variables that may point to it.
        unique_prefixes: The subset of `prefixes` that no other service shares.
        conventional_env: Environment variables to set when it is unknown which ones the code reads.
        volume: Its data directory, if it has persistent data.
        provided_command: Replaces `command` where IARNet provides the service, and no file declares its container.
    """

    key: str
    kind: ComponentKind
    image: str
    images: tuple[str, ...]
    port: int
    scheme: str
    drivers: frozenset[str]
    prefixes: str
    unique_prefixes: str
    conventional_env: tuple[str, ...]
    volume: str | None = None
    memory_mib: int = 256
    family: str = ""
    capabilities: tuple[str, ...] = _PRIVILEGE_DROP_CAPABILITIES
    command: tuple[str, ...] = ()
    provided_command: tuple[str, ...] = ()


_SQL_PREFIXES = "DATABASE|DB|SQLALCHEMY_DATABASE|SQLALCHEMY|SPRING_DATASOURCE|DATASOURCE|JDBC_DATABASE|SQL|TYPEORM"

BACKING_SERVICES = (
    BackingService(
        key="postgres",
        kind="database",
        image="postgres:15",
        images=("postgres", "postgis", "pgvector", "timescaledb", "timescaledb-ha", "postgresql"),
        port=5432,
        scheme="postgresql",
        drivers=split_into_word_set(
            "psycopg2 psycopg2-binary psycopg psycopg-binary psycopg-c asyncpg pg8000 aiopg pg pg-promise postgres "
            "pg-native slonik @vercel/postgres github.com/lib/pq github.com/jackc/pgx gorm.io/driver/postgres "
            "github.com/go-pg/pg org.postgresql:postgresql postgresql r2dbc-postgresql quarkus-jdbc-postgresql "
            "quarkus-reactive-pg-client vertx-pg-client "
            "tokio-postgres npgsql npgsql.entityframeworkcore.postgresql marten postgrex ext-pgsql ext-pdo_pgsql"
        ),
        prefixes=f"POSTGRES|POSTGRESQL|PG|{_SQL_PREFIXES}",
        unique_prefixes="POSTGRES|POSTGRESQL|PG",
        conventional_env=("DATABASE_URL",),
        volume="/var/lib/postgresql/data",
        family="sql",
        provided_command=POSTGRES_COMMAND,
    ),
    BackingService(
        key="mysql",
        kind="database",
        image="mysql:8",
        images=("mysql", "mariadb", "percona", "mysql-server"),
        port=3306,
        scheme="mysql",
        drivers=split_into_word_set(
            "mysql mysql2 mysqlclient pymysql aiomysql asyncmy mysql-connector-python mariadb "
            "flask-mysql flask-mysqldb "
            "github.com/go-sql-driver/mysql gorm.io/driver/mysql mysql-connector-java mysql-connector-j "
            "mariadb-java-client quarkus-jdbc-mysql quarkus-jdbc-mariadb quarkus-reactive-mysql-client "
            "vertx-mysql-client r2dbc-mysql r2dbc-mariadb mysql-connector mysql.data mysqlconnector mysql_async "
            "myxql pomelo.entityframeworkcore.mysql mysql.entityframeworkcore ext-mysqli ext-pdo_mysql trilogy"
        ),
        prefixes=f"MYSQL|MARIADB|{_SQL_PREFIXES}",
        unique_prefixes="MYSQL|MARIADB",
        conventional_env=("DATABASE_URL",),
        volume="/var/lib/mysql",
        memory_mib=768,
        family="sql",
    ),
    BackingService(
        key="redis",
        kind="cache",
        image="redis:7",
        images=("redis", "valkey", "redis-stack", "redis-stack-server", "redismod", "keydb", "dragonfly"),
        port=6379,
        scheme="redis",
        drivers=split_into_word_set(
            "redis ioredis hiredis aioredis connect-redis django-redis rq bull bullmq bee-queue flask-redis arq "
            "channels-redis "
            "@redis/client github.com/redis/go-redis github.com/go-redis/redis github.com/gomodule/redigo "
            "github.com/hibiken/asynq spring-boot-starter-data-redis spring-boot-starter-data-redis-reactive jedis "
            "lettuce-core redisson quarkus-redis-client valkey iovalkey sidekiq celery[redis] fastapi-cache2[redis] "
            "stackexchange.redis microsoft.extensions.caching.stackexchangeredis predis/predis ext-redis "
            "redix exq laravel/horizon resque deadpool-redis stackexchange.redis.distributedcaching "
            "stackexchange.redis.outputcaching"
        ),
        prefixes="REDIS|REDISCLOUD|VALKEY|CACHE|CELERY_BROKER|CELERY_RESULT|BROKER|SPRING_DATA_REDIS|SPRING_REDIS",
        unique_prefixes="REDIS|REDISCLOUD|VALKEY|SPRING_DATA_REDIS|SPRING_REDIS",
        conventional_env=("REDIS_URL",),
        memory_mib=128,
    ),
    BackingService(
        key="rabbitmq",
        kind="queue",
        image="rabbitmq:3",
        images=("rabbitmq",),
        port=5672,
        scheme="amqp",
        drivers=split_into_word_set(
            "pika aio-pika amqplib amqp-connection-manager github.com/rabbitmq/amqp091-go github.com/streadway/amqp "
            "spring-boot-starter-amqp spring-rabbit amqp-client bunny celery[rabbitmq] lapin rabbitmq.client "
            "masstransit.rabbitmq php-amqplib/php-amqplib ext-amqp broadway_rabbitmq sneakers "
            "spring-cloud-starter-bus-amqp spring-cloud-starter-stream-rabbit spring-cloud-stream-binder-rabbit rhea "
            "rabbitmq-amqp-js-client github.com/azure/go-amqp"
        ),
        prefixes="AMQP|RABBITMQ_DEFAULT|RABBITMQ|RABBIT|CLOUDAMQP|BROKER|CELERY_BROKER|SPRING_RABBITMQ",
        unique_prefixes="AMQP|RABBITMQ_DEFAULT|RABBITMQ|RABBIT|CLOUDAMQP|SPRING_RABBITMQ",
        conventional_env=("AMQP_URL", "RABBITMQ_URL"),
        volume="/var/lib/rabbitmq",
        memory_mib=512,
    ),
    BackingService(
        key="mongo",
        kind="database",
        image="mongo:7",
        images=("mongo", "mongodb", "mongodb-community-server"),
        port=27017,
        scheme="mongodb",
        drivers=split_into_word_set(
            "pymongo motor mongoengine beanie mongodb mongoose go.mongodb.org/mongo-driver mongodb-driver-sync "
            "spring-boot-starter-data-mongodb spring-boot-starter-data-mongodb-reactive quarkus-mongodb-client "
            "micronaut-mongo-reactive micronaut-mongo-sync flask-pymongo flask-mongoengine "
            "mongodb.driver mongodb/mongodb mongodb/laravel-mongodb ext-mongodb mongoid mongo mongodb_driver"
        ),
        prefixes="MONGO|MONGODB|SPRING_DATA_MONGODB|DATABASE|DB",
        unique_prefixes="MONGO|MONGODB|SPRING_DATA_MONGODB",
        conventional_env=("MONGODB_URI", "MONGO_URL"),
        volume="/data/db",
        memory_mib=512,
    ),
    BackingService(
        key="nats",
        kind="queue",
        image="nats:2",
        images=("nats",),
        port=4222,
        scheme="nats",
        drivers=split_into_word_set("nats-py nats github.com/nats-io/nats.go jnats"),
        prefixes="NATS",
        unique_prefixes="NATS",
        conventional_env=("NATS_URL",),
        memory_mib=64,
        capabilities=(),
    ),
    BackingService(
        key="memcached",
        kind="cache",
        image="memcached:1",
        images=("memcached",),
        port=11211,
        scheme="memcached",
        drivers=split_into_word_set(
            "pymemcache python-memcached pylibmc memjs memcached github.com/bradfitz/gomemcache dalli "
            "enyimmemcachedcore ext-memcached"
        ),
        prefixes="MEMCACHED|MEMCACHE|MEMCACHIER",
        unique_prefixes="MEMCACHED|MEMCACHE|MEMCACHIER",
        conventional_env=("MEMCACHED_URL", "MEMCACHE_SERVERS"),
        memory_mib=128,
        capabilities=(),
    ),
    BackingService(
        key="mssql",
        kind="database",
        image="mcr.microsoft.com/mssql/server:2022-latest",
        images=("mssql", "mssql/server", "mssql-server", "mssql-server-linux", "azure-sql-edge"),
        port=1433,
        scheme="sqlserver",
        drivers=split_into_word_set(
            "mssql tedious pymssql mssql-django mssql-jdbc spring-boot-starter-jdbc-mssql quarkus-jdbc-mssql "
            "r2dbc-mssql microsoft.data.sqlclient system.data.sqlclient microsoft.entityframeworkcore.sqlserver "
            "github.com/microsoft/go-mssqldb github.com/denisenkom/go-mssqldb gorm.io/driver/sqlserver tiberius "
            "tiny_tds activerecord-sqlserver-adapter ext-sqlsrv ext-pdo_sqlsrv tds"
        ),
        prefixes=f"MSSQL|SQLSERVER|{_SQL_PREFIXES}",
        unique_prefixes="MSSQL|SQLSERVER",
        conventional_env=("DATABASE_URL",),
        volume="/var/opt/mssql",
        memory_mib=2048,
        family="sql",
        capabilities=(),
    ),
    BackingService(
        key="kafka",
        kind="queue",
        image="apache/kafka:3.9.1",
        images=("kafka", "cp-kafka", "kafka-native", "redpanda"),
        port=9092,
        scheme="kafka",
        drivers=split_into_word_set(
            "kafkajs node-rdkafka kafka-node @confluentinc/kafka-javascript kafka-python kafka-python-ng aiokafka "
            "confluent-kafka faust faust-streaming github.com/segmentio/kafka-go github.com/ibm/sarama "
            "github.com/shopify/sarama github.com/confluentinc/confluent-kafka-go github.com/twmb/franz-go "
            "spring-kafka kafka-clients kafka-streams spring-cloud-starter-stream-kafka "
            "spring-cloud-stream-binder-kafka quarkus-kafka-client quarkus-messaging-kafka "
            "quarkus-smallrye-reactive-messaging-kafka confluent.kafka masstransit.kafka rdkafka ext-rdkafka "
            "ruby-kafka karafka racecar brod kaffe broadway_kafka"
        ),
        prefixes="KAFKA|SPRING_KAFKA",
        unique_prefixes="KAFKA|SPRING_KAFKA",
        conventional_env=("KAFKA_BROKERS", "KAFKA_BOOTSTRAP_SERVERS"),
        memory_mib=1024,
        capabilities=(),
    ),
    BackingService(
        key="elasticsearch",
        kind="database",
        image="elasticsearch:8.17.4",
        images=("elasticsearch",),
        port=9200,
        scheme="http",
        drivers=split_into_word_set(
            "elasticsearch elasticsearch-dsl elasticsearch7 elasticsearch8 django-elasticsearch-dsl "
            "@elastic/elasticsearch @nestjs/elasticsearch github.com/elastic/go-elasticsearch "
            "github.com/olivere/elastic spring-boot-starter-data-elasticsearch elasticsearch-java "
            "elasticsearch-rest-client elasticsearch-rest-high-level-client quarkus-elasticsearch-rest-client "
            "quarkus-elasticsearch-java-client elastic.clients.elasticsearch nest elasticsearch/elasticsearch "
            "elasticsearch-rails elasticsearch-model chewy"
        ),
        prefixes="ELASTICSEARCH|ELASTIC|ES|SPRING_ELASTICSEARCH",
        unique_prefixes="ELASTICSEARCH|SPRING_ELASTICSEARCH",
        conventional_env=("ELASTICSEARCH_URL",),
        volume="/usr/share/elasticsearch/data",
        memory_mib=1536,
        capabilities=(),
    ),
    BackingService(
        key="opensearch",
        kind="database",
        image="opensearchproject/opensearch:2",
        images=("opensearch",),
        port=9200,
        scheme="http",
        drivers=split_into_word_set(
            "opensearch-py opensearch-dsl @opensearch-project/opensearch opensearch-java opensearch-rest-client "
            "github.com/opensearch-project/opensearch-go opensearch.client opensearch-project/opensearch-php "
            "opensearch-ruby opensearch"
        ),
        prefixes="OPENSEARCH",
        unique_prefixes="OPENSEARCH",
        conventional_env=("OPENSEARCH_URL",),
        volume="/usr/share/opensearch/data",
        memory_mib=1536,
        capabilities=(),
    ),
    BackingService(
        key="minio",
        kind="database",
        image="minio/minio:latest",
        images=("minio",),
        port=9000,
        scheme="http",
        drivers=split_into_word_set(
            "minio github.com/minio/minio-go nestjs-minio-client quarkus-minio django-minio-storage"
        ),
        prefixes="MINIO|S3",
        unique_prefixes="MINIO",
        conventional_env=("MINIO_ENDPOINT", "MINIO_ACCESS_KEY", "MINIO_SECRET_KEY"),
        volume="/data",
        capabilities=(),
        command=("server", "/data"),
    ),
)
