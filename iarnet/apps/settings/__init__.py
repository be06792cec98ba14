"""Planning and applying the settings that `iarnet.yaml` declares (decision 0272)."""
