"""Starts and stops the servers of the repository's scripts: tests, the manual's check and the benchmark. Linux only.

process   any program in a folder of its own, waiting for it, and what it uses of the machine
vivarium  nodes and clusters
postgres  PostgreSQL, and psql for any SQL port
graphql   single requests over HTTP

It needs only Python's standard library. A script imports it after adding `tools/` to `sys.path`.
"""
