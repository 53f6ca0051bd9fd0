"""A search for requests that cost a node more than its limits allow. It needs a debug build, and Linux.

1. It sends ordinary requests through each entry point of a node that has small limits, and takes each of their parts to its extreme.
2. It keeps the inputs with the highest costs, by the count of the node's allocator.
3. It mutates those: it repeats, lengthens, nests, aliases and spreads their parts. Then it goes back to step 2.

An input that ends the node or exceeds a bound is a finding. Fix its cause, and add it to `findings.json`, which CI replays.

template      inputs in a short notation, and their parts
mutations     the changes of a template
schemas       inputs that bring their own schema, for creates, updates and backfills
entry_points  the schema, the ordinary requests, and the request that each kind becomes
clients       HTTP, WebSockets and the SQL port
target        the node, the costs of a request, and their bounds
search        which input is mutated next
"""
