"""Deploy on push: verifying and parsing webhooks, polling repositories, and starting deployments."""
