"""Reclaims what projects use beyond their quotas. The ledger enforces quotas when it reserves."""
