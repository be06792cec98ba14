"""The reader and the writer of `AppConfiguration` (decision 0261)."""
