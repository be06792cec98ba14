"""A client of every built-in resource type, which knows only the variables of a binding.

`client.py TYPE [WORD...]` stores the words, and then prints all stored words in sorted order.
"""

import os
import sys
from pathlib import Path
from urllib.parse import urlsplit


def store_postgres(words):
    import psycopg

    with psycopg.connect(os.environ["DATABASE_URL"]) as connection:
        connection.execute("CREATE TABLE IF NOT EXISTS words (word text)")
        connection.cursor().executemany("INSERT INTO words VALUES (%s)", [(word,) for word in words])
    with psycopg.connect() as connection:  # from the PG variables
        return [word for (word,) in connection.execute("SELECT word FROM words")]


def store_pgvector(words):
    import psycopg

    with psycopg.connect(os.environ["DATABASE_URL"]) as connection:
        connection.execute("CREATE EXTENSION IF NOT EXISTS vector")
        connection.execute("CREATE TABLE IF NOT EXISTS words (word text, embedding vector(2))")
        connection.execute("CREATE INDEX IF NOT EXISTS nearest ON words USING hnsw (embedding vector_l2_ops)")
        for word in words:
            connection.execute("INSERT INTO words VALUES (%s, %s)", (word, f"[1,{len(word)}]"))
        return [word for (word,) in connection.execute("SELECT word FROM words ORDER BY embedding <-> '[0,0]'")]


def store_mysql(words):
    import pymysql

    url = urlsplit(os.environ["DATABASE_URL"])
    login = {"host": url.hostname, "port": url.port, "user": url.username, "password": url.password}
    with pymysql.connect(**login, database=url.path[1:], autocommit=True) as connection:
        cursor = connection.cursor()
        cursor.execute("CREATE TABLE IF NOT EXISTS words (word text)")
        cursor.executemany("INSERT INTO words VALUES (%s)", words)
        cursor.execute("SELECT word FROM words")
        return [word for (word,) in cursor]


def store_redis(words):
    import redis

    client = redis.from_url(os.environ["REDIS_URL"], decode_responses=True)
    for word in words:
        client.set(word, 1)
    return client.keys()


def store_mongodb(words):
    import pymongo

    database = pymongo.MongoClient(os.environ["MONGODB_URI"]).get_default_database()
    for word in words:
        database[word].insert_one({"word": word})
    return [document["word"] for name in database.list_collection_names() for document in database[name].find()]


def store_rabbitmq(words):
    import pika

    with pika.BlockingConnection(pika.URLParameters(os.environ["AMQP_URL"])) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        channel.queue_declare("words", durable=True)
        for word in words:
            channel.basic_publish("", "words", word, pika.BasicProperties(delivery_mode=2))
        # Without an acknowledgment, the messages return to the queue.
        return [body.decode() for body in iter(lambda: channel.basic_get("words")[2], None)]


def store_neo4j(words):
    import neo4j

    login = (os.environ["NEO4J_USERNAME"], os.environ["NEO4J_PASSWORD"])
    with neo4j.GraphDatabase.driver(os.environ["NEO4J_URI"], auth=login) as driver:
        driver.execute_query("UNWIND $words AS word CREATE (:Word {text: word})", words=words)
        return [record["text"] for record in driver.execute_query("MATCH (w:Word) RETURN w.text AS text").records]


def store_s3(words):
    import boto3

    client = boto3.client("s3")
    if not client.list_buckets()["Buckets"]:
        client.create_bucket(Bucket="words")
    for word in words:
        client.put_object(Bucket="words", Key=word, Body=f"{word} ".encode() * 10_000)
    keys = [entry["Key"] for entry in client.list_objects_v2(Bucket="words").get("Contents", ())]
    return [client.get_object(Bucket="words", Key=key)["Body"].read().split()[-1].decode() for key in keys]


def store_files(words):
    directory = Path(os.environ["FILES_PATH"])
    for word in words:
        (directory / word).write_text(word)
    return [file.read_text() for file in directory.iterdir()]


def store_duckdb(words):
    import duckdb

    with duckdb.connect(os.environ["DUCKDB_PATH"]) as connection:
        connection.execute("CREATE TABLE IF NOT EXISTS words (word text)")
        for word in words:
            connection.execute("INSERT INTO words VALUES (?)", [word])
        return [word for (word,) in connection.execute("SELECT word FROM words").fetchall()]


store_mariadb = store_mysql

if __name__ == "__main__":
    print(*sorted(globals()[f"store_{sys.argv[1]}"](sys.argv[2:])))
