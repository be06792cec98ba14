"""Backups of applications and resources, stored with restic."""
