"""A stock meshlogd node with 200 events: meshlogd_peer.py CONFIG_DIR EVENTS_FILE."""

import sys
import time

from meshlog import Node
from meshlog.rns_transport import RNSTransport

AWKWARD = [
    1e16,
    1e-7,
    -0.0,
    2**80,
    float("nan"),
    float("-inf"),
    "\ud800",
    '\x7f\u2028/"\\\n',
    {"b": 1, "\U0001f600": 2, "\ufb01": 3, "\n": 4, "A": []},
    [1, 2.0, None],
]

transport = RNSTransport(configdir=sys.argv[1], announce_interval=5)
signs = hasattr(transport, "signer")
keys = {"signer": transport.signer(), "verifier": transport.verifier()} if signs else {}
node = Node(transport.node_id, transport, persist_path=sys.argv[2], **keys)
for number, value in enumerate(AWKWARD + list(range(len(AWKWARD), 200))):
    node.emit("field.set", {"record_id": "theirs", "field": f"f{number}", "value": value})
while True:
    node.gossip_round()
    time.sleep(3)
