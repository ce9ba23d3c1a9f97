# The basic commands of the root in which make test-dist runs the archive. Unlike the system's, they run on glibc 2.34.
channels:
  - conda-forge
  - nodefaults
dependencies:
  - sysroot_linux-64=2.34
  - bash
  - coreutils
  - sed
  - util-linux
