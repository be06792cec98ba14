"""`iarnet-member`, the program that runs etcd and Patroni in a member of a replicated PostgreSQL resource.

It is copied into the members' image, so it uses only the standard library and imports nothing from IARNet. etcd
provides the consensus, and Patroni the elections and the replication. See docs/architecture/data.md.
"""
