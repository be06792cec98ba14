FROM maven:3-eclipse-temurin-17 AS fetched
COPY pom.xml /tmp/
RUN mvn --batch-mode --no-transfer-progress --file /tmp/pom.xml \
      org.apache.maven.plugins:maven-dependency-plugin:3.6.1:copy-dependencies -DoutputDirectory=/tmp/lib

FROM eclipse-temurin:17-jdk
COPY --from=fetched /tmp/lib /var/lib/neo4j/lib
# The official image's UID and GID, so that volumes can move between the two.
RUN groupadd --gid 7474 neo4j && useradd --uid 7474 --gid neo4j --home-dir /var/lib/neo4j neo4j \
 && install -d -o neo4j -g neo4j /data /var/lib/neo4j /var/lib/neo4j/conf && ln -s /data /var/lib/neo4j/data
COPY docker-entrypoint.sh /startup/
COPY cypher-shell /usr/local/bin/
RUN chmod 755 /startup/docker-entrypoint.sh /usr/local/bin/cypher-shell
ENV NEO4J_HOME=/var/lib/neo4j
VOLUME /data
WORKDIR /var/lib/neo4j
EXPOSE 7474 7687
ENTRYPOINT ["/startup/docker-entrypoint.sh"]
CMD ["neo4j"]
