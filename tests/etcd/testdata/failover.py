"""Two members of a Patroni cluster, without PostgreSQL, each begin at one of the given endpoints.

The arguments are a client folder and the two endpoints. With a user as a further argument, the
endpoints are proxies, and the variable PASSWORD takes the place of the folder's certificate.
A member reads from a cache that its watch fills, so it sees the other's writes only as events.
The script waits without a limit, because the test ends it.
"""

import os
import sys
import time

from patroni.dcs.etcd3 import Etcd3


def join(name, endpoint):
    folder = sys.argv[1]
    config = {
        "scope": "db", "name": name, "ttl": 20, "loop_wait": 1, "retry_timeout": 10,
        "cacert": folder + "/ca.pem",
    }
    if len(sys.argv) > 4:
        config.update(hosts=endpoint.removeprefix("https://"), protocol="https")  # url would drop the user
        config.update(username=sys.argv[4], password=os.environ["PASSWORD"], use_proxies=True)
    else:
        config.update(url=endpoint, cert=folder + "/cert.pem", key=folder + "/key.pem")
    return Etcd3(config)


def until(member, what, condition):
    print("waiting until", what, file=sys.stderr)
    while not condition(member.get_cluster(True)):
        member.refresh_lease()
        time.sleep(0.05)


ann, bob = join("ann", sys.argv[2]), join("bob", sys.argv[3])
for member in ann, bob:
    member.get_cluster()  # both have listed the keys before the first write
for member in ann, bob:
    assert member.touch_member({"state": "running"})

assert ann.initialize(sysid="1")
assert not bob.initialize(sysid="2")
assert ann.attempt_to_acquire_leader()
assert not bob.attempt_to_acquire_leader()
until(bob, "ann leads", lambda c: c.leader and c.leader.name == "ann" and len(c.members) == 2)

assert ann.set_config_value('{"ttl": 20}')
until(bob, "there is a configuration", lambda c: c.config)
revision = bob.get_cluster().config[0]
assert bob.set_config_value('{"ttl": 30}', revision)
assert not ann.set_config_value('{"ttl": 40}', revision)

# From here on, only bob renews his lease.
until(bob, "ann's lease has expired", lambda c: not c.leader and [m.name for m in c.members] == ["bob"])
assert bob.attempt_to_acquire_leader()
assert not ann.attempt_to_acquire_leader()
until(ann, "bob leads", lambda c: c.leader and c.leader.name == "bob")

assert bob.delete_cluster()
until(ann, "the cluster is deleted", lambda c: not c.initialize and not c.leader)
print("passed", flush=True)
