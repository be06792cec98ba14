FROM iarnet-conda
# Reproduces from the official image: the program's path, the entrypoint and the address.
RUN ln -s /opt/conda/bin/ollama /bin/ollama
ENV OLLAMA_HOST=0.0.0.0:11434
EXPOSE 11434
ENTRYPOINT ["/bin/ollama"]
CMD ["serve"]
