"""Brings running clusters into one state, with the same revision. That is much faster than starting new ones."""

from compare import own_rules
from compare.calls import OK, ROOT
from compare.session import Session
from compare.setups import Route, Target
from harness.auth import ROOT_PASSWORD
from harness.wait import wait_until


def _connect(target: Target, route: Route) -> Session | None:
    for node in target.cluster.nodes:
        session = Session(target, node, route)
        session.log_in_root()
        status = session.try_to("Maintenance/Status")
        if status.code == OK and (found := status.messages[0]).leader:
            if (found.leader != found.header.member_id) == route.to_follower:
                return session
        session.close()
    return None


def empty_session(target: Target, seed: int) -> Session:
    """Connects to a cluster, and leaves it nothing but the user root and the set-up's own rules."""
    session = wait_until(lambda: _connect(target, target.route(seed)), f"{target.describe(seed)} has a leader")
    if not target.etcd:
        _reset_rules(session)
    _reset_users(session)
    for lease in session.must("Lease/LeaseLeases").leases:
        session.try_to("Lease/LeaseRevoke", ID=lease.ID)
    session.must("KV/DeleteRange", key=b"\0", range_end=b"\0")
    return session


def _reset_rules(session: Session) -> None:
    for use in session.must("Rules/Quotas").quotas:
        session.must("Rules/Change", rule={"quota": {"prefix": use.quota.prefix}}, remove=True)
    for limit in session.must("Activity/Limits").limits:
        session.must("Rules/Change", rule={"client_limit": limit}, remove=True)
    if session.target.set_up.quotas:
        for prefix in own_rules.PREFIXES:
            session.must("Rules/Change", rule=own_rules.quota(prefix))
    if session.target.set_up.rate_limit:
        session.must("Rules/Change", rule=own_rules.rate_limit())


def _reset_users(session: Session) -> None:
    users = set(session.must("Auth/UserList").users)
    if ROOT not in users:
        session.must("Auth/UserAdd", name=ROOT, password=ROOT_PASSWORD, options={})
        session.must("Auth/RoleAdd", name=ROOT)
        session.must("Auth/UserGrantRole", user=ROOT, role=ROOT)
    for user in users - {ROOT}:
        session.must("Auth/UserDelete", name=user)
    for role in set(session.must("Auth/RoleList").roles) - {ROOT}:
        session.must("Auth/RoleDelete", role=role)
    session.set_logins(session.target.set_up.logins)


def begin_at(session: Session, revision: int) -> None:
    """Raises the revision of an empty store, by at least three, and compacts all history."""
    while session.revision < revision - 2:
        session.must("KV/Put", key=b"filler")
    session.must("KV/DeleteRange", key=b"filler")
    session.must("KV/Put", key=b"first")
    session.must("KV/Compact", revision=revision, physical=True)
    session.first_revision = session.compacted = revision
