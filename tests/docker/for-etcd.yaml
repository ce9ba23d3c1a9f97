# A Compose file as people write it for etcd's image.
name: old
services:
  etcd:
    image: ${IMAGE}
    command: >
      /usr/local/bin/etcd --name s1 --data-dir /etcd-data --quota-backend-bytes 4294967296 --logger zap
      -listen-client-urls http://0.0.0.0:2379 -advertise-client-urls=http://etcd:2379
      --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls http://0.0.0.0:2380
      --initial-cluster s1=http://0.0.0.0:2380
    environment: {ETCD_AUTO_COMPACTION_RETENTION: "1", ETCDCTL_API: "3", ETCDCTL_COMMAND_TIMEOUT: 60s}
    volumes: ["data:/etcd-data"]
    healthcheck:
      test: [CMD, etcdctl, endpoint, health]
      interval: 10s
      timeout: 120s
      retries: 20
volumes:
  data:
