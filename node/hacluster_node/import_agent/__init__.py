"""The import agent: the part of `hacluster import` that runs on the primary, as the postgres user.

Data is copied into a staging database that only superusers can open. The staging database gets its
final name after its rows have been compared with the source, so applications never see a partial copy.
`requests` is the entry point.
"""
