"""The smoke test of a deployed application: its first pages and log lines (decision 0292)."""
