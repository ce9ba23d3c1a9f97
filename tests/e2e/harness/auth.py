"""etcd's Auth service, and users for tests that need some."""

from harness.client import RpcFailed
from harness.messages import messages_of
from harness.wait import wait_until

# What came of a call, as outcome() says it.
OK = "OK"
NOBODY = "3 user name is empty"
DENIED = "7 permission denied"
BAD_TOKEN = "16 invalid auth token"

ROOT_PASSWORD = "root's password"
PASSWORD = "u's password"
# conftest.py searches the nodes' logs for these after every test.
secrets = {ROOT_PASSWORD, PASSWORD, "PRIVATE KEY-----", "$2a$", "$2b$"}


def begin(channel, method, metadata=(), wait_for_ready=False, **fields):
    """Begins a call such as "Auth/UserAdd" without waiting for it. Returns its future."""
    path = f"/etcdserverpb.{method}"
    request, response = messages_of(path)
    call = channel.unary_unary(path, request.SerializeToString, response.FromString)
    return call.future(request(**fields), metadata=metadata, wait_for_ready=wait_for_ready)


def outcome(function, *args, **kwargs):
    """Returns the result of a call: "OK", or the error's number and text."""
    try:
        function(*args, **kwargs)
    except RpcFailed as error:
        return f"{error.code.value[0]} {error.text.removeprefix('etcdserver: ')}"
    return "OK"


class Auth:
    """The methods of the service as a client calls them: Auth(client).UserAdd(name="u")."""

    def __init__(self, client):
        self.client = client

    def __getattr__(self, method):
        return lambda **fields: self.client.invoke(f"Auth/{method}", **fields)

    def grant(self, role, key, range_end=b"", kind="READWRITE"):
        self.RoleGrantPermission(
            name=role, perm={"permType": kind, "key": key, "range_end": range_end})


def token_of(client, name="u", password=PASSWORD):
    # Checking a password can take seconds while other tests keep the machine busy.
    token = client.invoke("Auth/Authenticate", 6 * client.timeout_s, name=name, password=password).token
    secrets.add(token)
    return token


def log_in(client, name="u", password=PASSWORD):
    """Returns a client that uses the same connection as this user."""
    return client.with_metadata(("token", token_of(client, name, password)))


def log_in_root(client):
    return log_in(client, "root", ROOT_PASSWORD)


def add_users(client):
    """Makes root and u."""
    auth = Auth(client)
    auth.UserAdd(name="root", password=ROOT_PASSWORD)
    auth.UserGrantRole(user="root", role="root")
    _add_u(auth)


def _add_u(auth: Auth) -> None:
    """Makes u with the role r: it reads and writes [a, b), reads [b, c), and writes w."""
    auth.RoleAdd(name="r")
    auth.grant("r", b"a", b"b")
    auth.grant("r", b"b", b"c", "READ")
    auth.grant("r", b"w", kind="WRITE")
    auth.UserAdd(name="u", password=PASSWORD)
    auth.UserGrantRole(user="u", role="r")


def enable(client):
    """Makes these users and turns authentication on. Returns the clients that root and u use."""
    auth = Auth(client)
    if "root" in auth.UserList().users:  # The default set-up has done the rest.
        _add_u(auth)
    else:
        add_users(client)
        auth.AuthEnable()
    return log_in_root(client), log_in(client)


def wait_until_all_know(cluster):
    """Waits until each node knows that authentication is on. Before that it ignores tokens."""
    for node in cluster.nodes:
        stranger = node.client.with_metadata()
        wait_until(lambda: outcome(stranger.get, b"aa", serializable=True) == NOBODY,
                   f"{node} knows that authentication is on")


def secure(cluster):
    """Does the same for a running cluster, whose nodes' own clients are then logged in as root.
    Returns the metadata with the token of u."""
    root, u = enable(cluster.leader().client)
    if cluster.is_secure:
        cluster.wait_converged()
    else:
        wait_until_all_know(cluster)
    cluster.metadata = root.metadata
    return u.metadata


def remove_users(client):
    """Turns authentication off and removes all users and roles."""
    if outcome(token_of, client, "root", ROOT_PASSWORD) == "OK":
        Auth(log_in_root(client)).AuthDisable()
    auth = Auth(client)
    for user in auth.UserList().users:
        auth.UserDelete(name=user)
    for role in auth.RoleList().roles:
        auth.RoleDelete(role=role)
