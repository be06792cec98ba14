"""The scheduler's services around the store. The decisions themselves are in `iarnet.placement`."""
