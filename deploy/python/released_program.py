"""Uses prices in the ways that released clients allow. scripts/clients.sh type-checks and runs it with the installed package."""

import copy
import os
import pickle
from dataclasses import asdict, astuple, dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import get_type_hints

from gossip_price import Client, VerifiedPrice, Verifier

FIELDS = ["id", "network", "pair", "price", "price_e18", "round_time", "observed_time"]

verifier = Verifier("devnet", Path(os.environ["TEST_ROSTER"]).read_text())
client = Client(os.environ["TEST_URL"], verifier)
listed = next(client.range("ETH-USD", datetime.fromtimestamp(0, UTC), datetime.now(UTC)))
price = client.at("ETH-USD", listed.round_time, max_age=60)


class Fake(Client):
    def at(self, pair: str, when: datetime, *, max_age: float) -> VerifiedPrice:
        return VerifiedPrice(*astuple(price))


@dataclass(frozen=True)
class Kept(VerifiedPrice):
    row: str


assert Kept(**asdict(price), row="mine").row == "mine"
assert list(asdict(price)) == list(vars(price)) == list(get_type_hints(VerifiedPrice)) == FIELDS, vars(price)
faked = Fake("http://127.0.0.1", verifier).at("ETH-USD", listed.round_time, max_age=60)
for same in listed, faked, replace(price), copy.deepcopy(price), pickle.loads(pickle.dumps(price)):
    assert (same, hash(same), repr(same)) == (price, hash(price), repr(price)), f"got {same}, want {price}"
