"""Membership of a network: node keys, certificates, join tokens, revocation and access lists."""
