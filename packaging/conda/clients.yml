# Python and etcd's clients, for scripts and tests. scripts/conda-env installs them into build/conda-clients.
# They have an environment of their own, because python-etcd3 needs an old protobuf.
channels:
  - conda-forge
  - nodefaults
dependencies:
  - python=3.11
  - pytest
  - etcd=3.4
  - grpcio
  - protobuf=4.21
  - six
  - tenacity
