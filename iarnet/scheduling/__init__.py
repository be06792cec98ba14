"""What the scheduler reads from the store. The decisions themselves are in `iarnet.placement`."""
