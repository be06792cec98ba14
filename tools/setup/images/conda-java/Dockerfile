FROM iarnet-conda
ENV JAVA_HOME=/opt/conda/lib/jvm
# Java has its own trust store.
RUN for file in $(find /usr/local/share/ca-certificates -name '*.crt'); do \
      keytool -importcert -noprompt -cacerts -storepass changeit -alias "$(basename "$file")" -file "$file"; done
CMD ["jshell"]
