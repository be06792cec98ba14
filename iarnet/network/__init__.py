"""The network of nodes: membership, links between members, the gossip engine and discovery."""
