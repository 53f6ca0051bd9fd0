# Three nodes on one machine, which found their cluster by themselves. docs/operating/deployment.md makes the image and the secrets.
name: vivarium

x-environment: &environment
  VIVARIUM_CLUSTER_LISTEN: 0.0.0.0:4100
  VIVARIUM_JOIN: node-1:4100,node-2:4100,node-3:4100
  VIVARIUM_TOKEN_FILE: /run/secrets/token
  VIVARIUM_ADMIN_KEY_FILE: /run/secrets/admin-key
  # Plain HTTP, so the ports are published on loopback only. Other machines come through a proxy with TLS: add its name.
  VIVARIUM_BEHIND_PROXY: "1"
  VIVARIUM_HOSTS: node-1,node-2,node-3

x-node: &node
  image: vivarium:0.5.0
  pull_policy: never
  restart: unless-stopped
  # A stop drains requests for up to ten seconds, and then closes the store.
  stop_grace_period: 30s
  secrets: [token, admin-key]
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  ulimits:
    nofile: 65536

services:
  node-1:
    <<: *node
    environment:
      <<: *environment
      VIVARIUM_ADVERTISE: node-1:4100
    ports: ["127.0.0.1:4000:4000"]
    volumes: ["node-1:/data"]
  node-2:
    <<: *node
    environment:
      <<: *environment
      VIVARIUM_ADVERTISE: node-2:4100
    ports: ["127.0.0.1:4001:4000"]
    volumes: ["node-2:/data"]
  node-3:
    <<: *node
    environment:
      <<: *environment
      VIVARIUM_ADVERTISE: node-3:4100
    ports: ["127.0.0.1:4002:4000"]
    volumes: ["node-3:/data"]

volumes:
  node-1:
  node-2:
  node-3:

secrets:
  token:
    file: secrets/token
  admin-key:
    file: secrets/admin-key
