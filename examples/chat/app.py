"""Sends questions to a model, and streams its answers."""

import os
from functools import cache

import openai
from flask import Flask, Response, abort, request

app = Flask(__name__)
MODEL = os.environ.get("OPENAI_MODEL")


@cache
def get_client() -> openai.OpenAI:
    return openai.OpenAI()


@app.errorhandler(openai.APIError)
def unavailable(error: openai.APIError):
    return Response(error.message, 502, mimetype="text/plain")


@app.get("/")
def page():
    return app.send_static_file("index.html")


@app.get("/health")
def health():
    return {"ok": True}


@app.post("/ask")
def ask():
    if not MODEL:
        return Response("No model is bound. Run `iarnet resources bind -a APP MODEL`.", 503, mimetype="text/plain")
    question = request.get_data(as_text=True)
    if not question.strip():
        abort(400, "send a question")
    messages = [{"role": "user", "content": question}]
    stream = get_client().chat.completions.create(model=MODEL, messages=messages, stream=True)

    def generate():
        with stream:  # closing it cancels the generation when the browser leaves
            yield from (choice.delta.content or "" for chunk in stream for choice in chunk.choices)

    return Response(generate(), mimetype="text/plain")
