"""Makes instances reachable.

Covers the gateway and its tunnels, certificates, firewall rules and the service registry.
"""
