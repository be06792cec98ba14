"""Resource types: the built-in templates, and loading and rendering templates."""
