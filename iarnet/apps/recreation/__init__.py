"""Creating an application that the node lacks from the manifest of a backup (decision 0262)."""
