# raftkv's image: three programs, etcdctl, the libraries that they load, and no shell. See docs/operate/containers.md.
#
# Build it with `make image`, which first gathers the files in build/image/context. After that, this works too:
#
#   docker build -f Containerfile -t raftkv build/image/context
FROM scratch

ARG VERSION
LABEL org.opencontainers.image.title=raftkv \
      org.opencontainers.image.description="A replicated key-value store that speaks the etcd v3 API" \
      org.opencontainers.image.version=$VERSION

COPY --chown=65532:65532 volume/ /
COPY root/ /

# Defaults are variables and not arguments, because flags, a config file and the user's own variables all
# override those. With a config file, data goes to the working directory unless the file names another.
ENV PATH=/usr/local/bin:/usr/bin \
    ETCD_DATA_DIR=/var/lib/raftkv/data \
    ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379
WORKDIR /var/lib/raftkv
VOLUME /var/lib/raftkv
USER 65532:65532
EXPOSE 2379 2380

# For TLS, a login or another port, set RAFTKVCTL_ENDPOINTS and its like.
HEALTHCHECK --interval=10s --timeout=8s --start-period=60s --retries=3 CMD ["/usr/bin/raftkvctl", "health"]
# A command may also begin with a program's name, such as etcd, as it does for etcd's image.
ENTRYPOINT ["/usr/bin/raftkvd"]
