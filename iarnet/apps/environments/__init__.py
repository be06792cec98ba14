"""Environments, promotions and previews."""
