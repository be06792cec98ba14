"""Analysis passes. Each refines the draft application in place; `engine.py` defines their order."""
