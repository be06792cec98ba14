"""Installation of a node on another machine, over SSH; see decision 0281."""
