import pytest
from harness.backups import QUICK


@pytest.fixture
def place(tmp_path):
    (tmp_path / "backup").mkdir()
    return tmp_path / "backup"


@pytest.fixture
def make(make_cluster, place):
    """Makes a cluster that is backed up to `place`."""
    return lambda size, **flags: make_cluster(size, backup_to=place, **{**QUICK, **flags})
