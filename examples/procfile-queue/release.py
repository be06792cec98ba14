"""Runs once before a release: stores the stop words."""

import queue_store

WORDS = {"a", "an", "and", "in", "is", "it", "of", "the", "to"}

queue_store.ignore(WORDS)
print(f"{len(WORDS)} words will not be counted")
