FROM iarnet-conda
# Reproduces from the official image: the program's path, the entrypoint and the address.
WORKDIR /app
RUN ln -s /opt/conda/bin/llama-server /app/llama-server
ENV LLAMA_ARG_HOST=0.0.0.0
ENTRYPOINT ["/app/llama-server"]
