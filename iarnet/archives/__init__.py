"""Archive formats that the node, its peers and the command line exchange."""
