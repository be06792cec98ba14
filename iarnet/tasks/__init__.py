"""Tasks: submission, the queue, and running attempts on providers."""
