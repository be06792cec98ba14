FROM eclipse-temurin:17-jdk AS fetched
# Debian's old Maven downloads the current one.
RUN apt-get update && apt-get install -y maven \
 && mvn --batch-mode --no-transfer-progress org.apache.maven.plugins:maven-dependency-plugin:3.6.1:get \
      -Dartifact=org.apache.maven:apache-maven:3.9.11:zip:bin -Dtransitive=false \
 && cd /opt && jar xf /root/.m2/repository/org/apache/maven/apache-maven/3.9.11/apache-maven-3.9.11-bin.zip \
 && mv apache-maven-3.9.11 maven && chmod +x maven/bin/mvn

FROM eclipse-temurin:17-jdk
COPY --from=fetched /opt/maven /usr/share/maven
RUN ln -s /usr/share/maven/bin/mvn /usr/bin/mvn
ENV MAVEN_HOME=/usr/share/maven MAVEN_CONFIG=/root/.m2
CMD ["mvn", "--version"]
