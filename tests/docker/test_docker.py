"""The image and the Compose file, run by Docker."""

from harness.wait import wait_until

CTL = "raftkvctl --command-timeout=120s"


def wait_for(guest, line, text):
    wait_until(lambda: text in guest.run(line)[1], lambda: f"{line} says {text}: {guest.run(line)[1]}", 400, 5)


def up(guest, compose):
    guest.must(f"{compose} up --wait --wait-timeout 400 || ! {compose} logs")


def test_the_compose_file(guest):
    compose = "docker compose -f /compose.yaml" + ("" if guest.uses_kvm else " -f /emulated.yaml")
    health = "docker inspect -f '<{{.State.Health.Status}}>' raftkv-n1-1 raftkv-n2-1 raftkv-n3-1"
    try:
        up(guest, compose)
        wait_for(guest, health, "<healthy>\n<healthy>\n<healthy>")
        guest.must(f"docker exec raftkv-n1-1 {CTL} put greeting hello")
        for port in (2379, 22379, 32379):
            assert "hello" in guest.must(f"wget -qO- http://127.0.0.1:{port}/v1/kv/greeting")

        guest.must("docker kill raftkv-n1-1 raftkv-n2-1")
        wait_for(guest, "docker inspect -f '{{.State.Health.Status}}' raftkv-n3-1", "unhealthy")
        assert guest.must("docker stop -t 60 raftkv-n3-1 >/dev/null && docker wait raftkv-n3-1") == "0"

        guest.must(f"{compose} down")
        up(guest, compose)
        assert guest.must(f"docker exec raftkv-n2-1 {CTL} get greeting") == "greeting\nhello"
    finally:
        guest.run(f"{compose} down --volumes")


def test_a_compose_file_for_etcd(guest):
    compose = "docker compose -f /for-etcd.yaml"
    try:
        up(guest, compose)
        assert guest.must("docker exec old-etcd-1 /usr/local/bin/etcdctl put k v") == "OK"
        assert guest.must("docker run --rm --no-healthcheck --network old_default $IMAGE "
                          "etcdctl --endpoints=etcd:2379 --command-timeout=60s get k") == "k\nv"
    finally:
        guest.run(f"{compose} down --volumes")


def test_a_directory_of_root_gets_remedies_that_work(guest):
    # Kubernetes' `command`, as in kubeadm's manifest, replaces the entry point.
    node = "--network none --no-healthcheck -v /old:/var/lib/etcd --entrypoint etcd $IMAGE --data-dir=/var/lib/etcd"

    def serves(options=""):
        guest.must(f"docker run -d --name kv {options} {node}")
        wait_for(guest, "docker logs kv", "ready to serve client requests")
        guest.must("docker rm -f kv")

    code, said = guest.run(f"mkdir -m 700 /old && docker run --rm {node}")
    assert code == 1 and "chown -R 65532:65532 /var/lib/etcd" in said and "--user 0" in said, said
    serves("--user 0")
    guest.must("chown -R 65532:65532 /old")
    serves()
