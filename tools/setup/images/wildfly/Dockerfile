# 30.0.1 is not among the artifacts; 30.0.0 is the nearest.
FROM maven:3-eclipse-temurin-17
ENV JBOSS_HOME=/opt/jboss/wildfly LAUNCH_JBOSS_IN_BACKGROUND=true
RUN mvn --batch-mode --no-transfer-progress org.apache.maven.plugins:maven-dependency-plugin:3.6.1:get \
      -Dartifact=org.wildfly:wildfly-dist:30.0.0.Final:zip -Dtransitive=false \
 && mkdir /opt/jboss && cd /opt/jboss \
 && jar xf /root/.m2/repository/org/wildfly/wildfly-dist/30.0.0.Final/wildfly-dist-30.0.0.Final.zip \
 && mv wildfly-30.0.0.Final wildfly && chmod +x wildfly/bin/*.sh && rm -r /root/.m2 \
 && groupadd --gid 1000 jboss && useradd --uid 1000 --gid jboss --home-dir /opt/jboss jboss && chown -R jboss:0 /opt/jboss
WORKDIR /opt/jboss
USER jboss
EXPOSE 8080
CMD ["/opt/jboss/wildfly/bin/standalone.sh", "-b", "0.0.0.0"]
