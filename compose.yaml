# Three nodes on one machine, without TLS or passwords. See docs/operate/containers.md.
#
#   make image && docker load -i build/image/raftkv-0.5.0.tar
#   docker compose up --wait
name: raftkv

x-node: &node
  image: raftkv:0.5.0
  pull_policy: never
  restart: unless-stopped
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-cluster: &cluster
  ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
  ETCD_INITIAL_CLUSTER: n1=http://n1:2380,n2=http://n2:2380,n3=http://n3:2380
  ETCD_INITIAL_CLUSTER_TOKEN: raftkv-compose

services:
  n1:
    <<: *node
    environment:
      <<: *cluster
      ETCD_NAME: n1
      ETCD_ADVERTISE_CLIENT_URLS: http://n1:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://n1:2380
    ports: ["127.0.0.1:2379:2379"]
    volumes: ["n1:/var/lib/raftkv"]
  n2:
    <<: *node
    environment:
      <<: *cluster
      ETCD_NAME: n2
      ETCD_ADVERTISE_CLIENT_URLS: http://n2:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://n2:2380
    ports: ["127.0.0.1:22379:2379"]
    volumes: ["n2:/var/lib/raftkv"]
  n3:
    <<: *node
    environment:
      <<: *cluster
      ETCD_NAME: n3
      ETCD_ADVERTISE_CLIENT_URLS: http://n3:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://n3:2380
    ports: ["127.0.0.1:32379:2379"]
    volumes: ["n3:/var/lib/raftkv"]

volumes:
  n1:
  n2:
  n3:
