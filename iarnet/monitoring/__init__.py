"""Observes providers, applications and the node.

Covers liveness, usage, logs, availability, alerts and metering.
"""
