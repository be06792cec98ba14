"""Decides where and when work runs, without I/O.

`placement` selects providers and devices. `queue` orders, admits and preempts queued work.
"""
