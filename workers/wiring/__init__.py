"""One function per domain, which returns what the domain adds to a node and starts nothing. See decision 0257."""
