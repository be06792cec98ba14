"""Connects nodes to each other.

Covers membership, discovery, transport and gossip.
"""
