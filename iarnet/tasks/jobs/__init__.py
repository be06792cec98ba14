"""Scheduled jobs and one-off commands, which run as tasks in the container of a component."""
