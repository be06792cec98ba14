"""Runs queued work on providers.

Covers tasks, GPU claims, allocations and scheduled jobs. `iarnet.scheduling.queue` decides their order.
"""
