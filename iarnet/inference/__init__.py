"""Serves AI models, and routes requests to them across the network.

Covers model servers and their weights, the catalog of models, the OpenAI-compatible endpoint and token metering.
"""
