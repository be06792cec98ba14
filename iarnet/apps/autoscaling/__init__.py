"""The loop that scales components by their load (decision 0210)."""
