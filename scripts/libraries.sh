# shellcheck shell=bash
# Chooses between the system's libraries and conda-forge's. Scripts read this file at the top of the checkout.

# Prints the program that can install from conda-forge. A shell's setup often leaves it off PATH.
conda_installer() {
  local program
  for program in micromamba "${MAMBA_EXE:-}" mamba conda "${CONDA_EXE:-}"; do
    if type -P -- "$program"; then return 0; fi
  done
  return 1
}

# Succeeds if the preset `conda` stands in for `release`. scripts/install-deps makes the link when it falls back.
uses_conda() {
  case ${RAFTKV_LIBRARIES:-} in
    conda) return 0 ;;
    system) return 1 ;;
    '') [ "$(readlink build/release)" = conda ] ;;
    *) echo "raftkv: RAFTKV_LIBRARIES is '$RAFTKV_LIBRARIES'; choose system or conda" >&2 && exit 2 ;;
  esac
}

# Puts the tools of scripts/conda-env first, and drops the flags of an environment that the user has activated.
enter_conda() {
  export PATH=$PWD/build/conda-env/bin:$PWD/build/conda-clients/bin:$PATH
  unset CFLAGS CXXFLAGS LDFLAGS CMAKE_PREFIX_PATH PKG_CONFIG_PATH
}

# choose_preset NAME: sets `preset` to the one that is built for that name, and makes its tools available.
choose_preset() {
  preset=$1
  if [ "$preset" = release ] && uses_conda; then preset=conda; fi
  if [ "$preset" = conda ]; then enter_conda; fi
}
