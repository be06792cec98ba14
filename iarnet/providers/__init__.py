"""Builds images and runs instances.

`base` has the contract that Docker, Kubernetes, peers, processes and virtual machines implement.
"""
