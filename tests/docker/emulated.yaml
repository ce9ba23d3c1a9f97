# Goes on top of compose.yaml. One emulated processor needs seconds to start a program, so only the times differ.
services:
  n1: &slow
    environment: {ETCD_HEARTBEAT_INTERVAL: "1000", ETCD_ELECTION_TIMEOUT: "10000"}
    healthcheck: {interval: 20s, start_interval: 20s, timeout: 120s, start_period: 600s, retries: 1}
  n2: *slow
  n3: *slow
