FROM iarnet-conda
WORKDIR /home/bun/app
CMD ["bun"]
