"""Prepares and triggers the changes of applications.

Covers revisions, rollouts, autoscaling, environments and previews, deploy on push, and retention.
"""
