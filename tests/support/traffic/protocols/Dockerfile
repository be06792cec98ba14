ARG PYTHON
FROM python:$PYTHON-slim
COPY packages /packages
COPY server.py client.py /
ENV PYTHONPATH=/packages PYTHONUNBUFFERED=1
