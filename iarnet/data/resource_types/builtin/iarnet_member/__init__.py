"""`iarnet-member`, the program that runs etcd and Patroni in a member of a replicated PostgreSQL resource.

It is copied into the members' image, so it imports nothing from IARNet.
"""
