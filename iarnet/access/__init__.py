"""Decides who may do what, and how much.

Covers users and their credentials, the audit log and quotas.
"""
