"""The repositories that `iarnet.store.base.Store` offers, as protocols without SQL."""
