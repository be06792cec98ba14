FROM python:3.11-slim
RUN pip install --no-cache-dir --no-compile boto3 cryptography duckdb neo4j pika "psycopg[binary]" pymongo pymysql redis
COPY client.py /
USER 4321
CMD ["sleep", "infinity"]
