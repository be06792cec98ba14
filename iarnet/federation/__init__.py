"""Coordinates work across owners.

Covers lending a machine to other members, groups, and adopting the applications of a lost node.
"""
