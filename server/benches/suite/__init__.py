"""The benchmark beside PostgreSQL, PostGraphile and etcd, and the instruction counts. Linux only.

parts, each a table of the performance page: reads, writes, scans, clusters, large
data and queries: chinook, shop
servers, all on 127.0.0.1: vivarium, postgres, peers
measuring: run, load, process, answers
output: page, plot
"""
