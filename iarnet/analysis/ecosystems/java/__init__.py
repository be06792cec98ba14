"""Detection of Java and Kotlin services."""
