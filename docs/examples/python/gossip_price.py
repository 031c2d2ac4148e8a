"""Fetch, stream and verify prices from a gossip-price node. See docs/guides/clients.md.

Requires Python 3.11 or later:

    pip install ecdsa pycryptodomex    # on Debian: apt-get install python3-ecdsa python3-pycryptodome

As a script:

    python3 gossip_price.py --network devnet --roster roster.txt --max-age 60 [--stream] ETH-USD

As a module:

    verifier = Verifier("devnet", Path("roster.txt").read_text("utf-8"))
    print(Client("http://127.0.0.1:9000", verifier).latest("ETH-USD", max_age=60).price)

All durations are in seconds.
"""

import argparse
import http.client
import io
import json
import math
import random
import re
import socket
import sys
import time
from collections.abc import Callable, Generator, Iterable, Iterator
from contextlib import closing, suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from itertools import chain
from pathlib import Path
from typing import Any, Literal, TypeGuard, cast
from urllib.parse import urlsplit

import ecdsa  # type: ignore[import]
from Cryptodome.Hash import keccak

MAX_BYTES = 64 * 1024  # of a response, event or row; real ones are under 8 KiB
MAX_SIGNERS = 31
MAX_PROOF = 20
MAX_RETRY = 30.0
DIAGNOSIS_TIMEOUT = 2.0  # short, because the caller of a failed stream is waiting to switch nodes
EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
FOREVER = datetime.max.replace(tzinfo=UTC)
# Ends the message of an error that a halt explains. A halt isn't signed, so it changes nothing but the message.
HALTED = "the node reports a halt, such as a closed market, so wait for it to end"

Code = Literal["usage", "roster", "connection", "http", "malformed", "signature", "quorum", "mismatch", "stale", "future"]


class GossipPriceError(Exception):
    """A failure of the kind given by code. status is the HTTP status if code is "http", and otherwise 0."""

    def __init__(self, code: Code, message: str, status: int = 0) -> None:
        super().__init__(message)
        self.code = code
        self.status = status

    def __reduce__(self) -> tuple[Any, ...]:  # by default, pickle passes only the message to __init__
        return type(self), (self.code, str(self)), self.__dict__


@dataclass(frozen=True)
class VerifiedPrice:
    """A price that a quorum of the roster signed. It contains only signed fields."""

    id: str
    network: str
    pair: str
    price: Decimal
    price_e18: int  # the price multiplied by 10**18
    round_time: datetime
    observed_time: datetime


class Verifier:
    """Verifies a row's signed fields offline, by the four conditions of rule 8.1 in docs/internals/protocol.md.

    It doesn't validate the values of other fields, and never returns them.

    roster is the contents of roster.txt. Get it from the operators, never from the node that you are checking.
    quorum applies if the roster has no quorum= line. A price may be up to clock_skew ahead of this machine's clock.
    """

    def __init__(self, network: str, roster: str, *, quorum: int = 3, clock_skew: float = 5) -> None:
        _require(_matches(network, r"[!-~]+"), "set network to the network's name, such as devnet")
        _require(isinstance(roster, str), "set roster to the contents of roster.txt, as a string")
        _require(quorum in range(1, MAX_SIGNERS + 1), f"set quorum to 1 to {MAX_SIGNERS}")
        _require(0 <= clock_skew < math.inf, "set clock_skew to 0 or more")
        self._network = network
        self._roster = _Roster(roster, quorum)
        self._clock_skew = clock_skew
        self._domain = _hash_struct(
            "EIP712Domain(string name,string version,bytes32 salt)",
            _keccak(b"gossip-price"), _keccak(b"2"), _keccak(network.encode()),
        )

    def verify(self, row: object, pair: str, *, max_age: float) -> VerifiedPrice:
        """Return the price in a row (JSON text or a dict), or raise unless it is valid, for pair and fresh.

        The age counts from the start of the round. Pass math.inf to accept any age.
        """
        _check_request(pair, max_age)
        if isinstance(row, str | bytes):
            row = _parse_json(row)
        if not isinstance(row, dict) or not isinstance(row.get("network"), str) or not isinstance(row.get("pair"), str):
            raise _malformed("the data is not a row")
        if not all(_matches(key, r"[a-z0-9_]*") for key in row):
            raise _malformed("the row has an invalid key")
        if (row["network"], row["pair"]) != (self._network, pair):
            got, want = f"{row['pair']!r:.200} on {row['network']!r:.200}", f"{pair!r} on {self._network!r}"
            raise GossipPriceError("mismatch", f"the row is for {got}, not {want}: check the network name and the node's URL")

        price, digest = self._check_id(row)
        signed = self._typed_hash("Prices(bytes32 root)", _merkle_root(digest, row.get("proof")))
        members, quorum = self._roster.at(price.round_time)
        count = len(members.intersection(_check_signatures(row.get("sign_data"), signed)))
        if count < quorum:
            raise GossipPriceError("quorum", f"{count} of the required {quorum} members signed: check that the roster is current")

        # The round selects the members, so its age counts too. Otherwise removed members could sign a fresh
        # observed_time into a round from their term.
        age = time.time() - min(price.round_time, price.observed_time).timestamp()
        ahead = max(price.round_time, price.observed_time).timestamp() - time.time()
        if ahead > self._clock_skew:
            raise GossipPriceError("future", f"the price is dated {ahead:.1f} s in the future: check this machine's clock")
        if age > max_age:
            raise GossipPriceError(
                "stale", f"the price is {age:.1f} s old, and the maximum age is {max_age:g} s: try another node or raise it"
            )
        return price

    def _check_id(self, row: dict[str, Any]) -> tuple[VerifiedPrice, bytes]:
        """Parse the signed fields, and return them with their digest if it equals the row's ID."""
        text, proposer = row.get("price"), _parse_address(row.get("first_signer"))
        start, observed = _parse_time(row.get("round_time")), _parse_time(row.get("observed_time"))
        if not _matches(text, r"(0|[1-9]\d{0,19})(\.\d{0,17}[1-9])?") or text == "0":
            raise _malformed("price is not a canonical decimal string")
        if start is None or start.microsecond:
            raise _malformed("round_time is not a time in whole seconds")
        if observed is None:
            raise _malformed("observed_time is not a time in whole milliseconds")
        if proposer is None:
            raise _malformed("first_signer is not an address")
        whole, _, fraction = text.partition(".")
        e18 = int(whole + fraction.ljust(18, "0"))  # Decimal arithmetic would round to 28 digits
        numbers = e18, (start - EPOCH) // timedelta(seconds=1), (observed - EPOCH) // timedelta(milliseconds=1)
        digest = self._typed_hash(
            "Price(string pair,uint256 price,uint64 round,uint64 observedAt,address proposer)",
            _keccak(row["pair"].encode()), *(n.to_bytes(32, "big") for n in numbers), proposer.rjust(32, b"\0"),
        )
        if row.get("id") != "0x" + digest.hex():
            raise _malformed("id does not match the row's contents")
        return VerifiedPrice(row["id"], self._network, row["pair"], Decimal(text), e18, start, observed), digest

    def _typed_hash(self, struct: str, *words: bytes) -> bytes:
        return _keccak(b"\x19\x01" + self._domain + _hash_struct(struct, *words))  # EIP-712


class Client:
    """Reads prices from the node or mirror at url, and verifies every price that it returns."""

    def __init__(self, url: str, verifier: Verifier, *, timeout: float = 10) -> None:
        _require(
            _matches(url, r"https?://([\w.-]+|\[[\da-fA-F:.]+\])(:\d{1,5})?(/[\w./%~-]*)?"),
            "set the URL to the node's base URL without credentials or a query, such as http://127.0.0.1:9000",
        )
        _require(0 < timeout < 1e6, "set timeout to a positive number below 1,000,000")
        self._url = url.rstrip("/")
        self._verifier = verifier
        self._timeout = timeout

    def latest(self, pair: str, *, max_age: float) -> VerifiedPrice:
        """Fetch and verify a pair's latest price. It doesn't retry."""
        _check_request(pair, max_age)
        return self._latest(pair, max_age, self._timeout)

    def _latest(self, pair: str, max_age: float, timeout: float) -> VerifiedPrice:
        deadline = time.monotonic() + timeout
        with closing(_get(f"{self._url}/v1/prices/latest?pair={pair}", {}, lambda: deadline - time.monotonic())) as chunks:
            body = _parse_json(_read_all(chunks))
        fields = body if isinstance(body, dict) else {}
        try:
            return self._verifier.verify(fields.get("proof"), pair, max_age=max_age)
        except GossipPriceError as error:
            if fields.get("halted") is not True or error.code != "stale":
                raise
            raise GossipPriceError("stale", f"the price is more than {max_age:g} s old: {HALTED}") from None

    def stream(
        self, pair: str, *, max_age: float, idle_timeout: float = 30, retry: float = 2
    ) -> Generator[VerifiedPrice, None, None]:
        """Yield a pair's latest price and then each new one, in ascending order of round and at most once per round.

        It reconnects after an error or idle_timeout of silence, with a delay that doubles from retry up to 30 s.
        If the node has dropped events, it skips to the latest price. It raises if a row is invalid, or if no new
        price arrives for max_age.
        """
        _check_request(pair, max_age)
        _require(0 < idle_timeout < 1e6 and retry > 0, "set idle_timeout and retry to positive numbers below 1,000,000")
        headers: dict[str, str] = {}
        deadline = time.monotonic() + max_age
        last_round = EPOCH
        behind = True  # the node may have a price that the stream won't send
        delay = retry
        problem: GossipPriceError | None = None  # the first connection failure since the last price

        def remaining() -> float:
            return deadline - time.monotonic()

        def attempt(read: Callable[..., VerifiedPrice], *args: object) -> Iterator[VerifiedPrice]:
            """Read lazily, so that a price can't expire between being verified and being yielded."""
            try:
                yield read(*args, max_age=max_age)
            except GossipPriceError as error:
                # Old rows are normal after a reconnect, and a node returns 404 until it has a price for the pair.
                if error.code != "stale" and error.status != 404:
                    raise

        while remaining() > 0:
            connected = time.monotonic()
            chunks = _get(f"{self._url}/v1/stream?pair={pair}", headers, lambda: min(idle_timeout, remaining()))
            try:
                for event in _events(chunks):
                    kind, data = event.get("event"), event.get("data", "")
                    behind = behind or kind == "missed"
                    reads = [attempt(self.latest, pair)] if behind else []
                    if kind in ("certificate", "stored") and not _is_past(data, last_round):
                        reads.append(attempt(self._verifier.verify, data, pair))
                    for price in chain(*reads):
                        if price.round_time > last_round:
                            last_round = price.round_time
                            yield price
                            deadline, delay, problem = time.monotonic() + max_age, retry, None
                    behind = False
                    if _matches(event.get("id"), r"[!-~]{1,128}"):
                        headers["Last-Event-ID"] = event["id"]
            except GossipPriceError as error:
                if error.code != "connection" and not _is_temporary(error.status):
                    raise
                if remaining() > 0:  # otherwise the deadline interrupted a healthy connection
                    problem = problem or error
            finally:
                chunks.close()
            if time.monotonic() - connected > MAX_RETRY:
                delay = retry
            time.sleep(max(0, min(min(delay, MAX_RETRY) * random.uniform(0.5, 1), remaining())))
            delay = min(2 * delay, MAX_RETRY)

        try:  # the stream has no event for a halt, so only a new request shows whether there is one now
            self._latest(pair, max_age, min(self._timeout, DIAGNOSIS_TIMEOUT))
        except GossipPriceError as error:
            if not problem or str(error).endswith(HALTED):
                problem = error
        fix = problem or "check the node or raise the maximum age"
        raise GossipPriceError("stale", f"no new {pair} price for {max_age:g} s: {fix}")


class _Roster:
    """The standard roster format. Unknown words are rejected, because one could be meant to revoke a key."""

    def __init__(self, text: str, default_quorum: int) -> None:
        self._members: list[tuple[bytes, datetime, datetime]] = []  # address, from, until
        self._quorums: dict[datetime, int] = {}  # by start time
        for number, line in enumerate(re.split(r"\r\n?|\n", text.removeprefix("\ufeff")), 1):
            try:
                self._add(line)
            except (ValueError, OverflowError) as error:  # don't quote the line, in case the file is a private key
                hint = "" if "\n" in text else " (pass the file's contents, not its path)"
                raise GossipPriceError("roster", f"roster line {number}: {error}{hint}") from None
        if not self._members:
            raise GossipPriceError("roster", "the roster has no addresses: pass the contents of the network's roster.txt")
        if self._quorums and EPOCH not in self._quorums:
            raise GossipPriceError("roster", "every quorum in the roster has a date: add a line such as quorum=3")
        self._quorums.setdefault(EPOCH, default_quorum)

    def _add(self, line: str) -> None:
        if re.search("[\v\f\x85\u2028\u2029]", line):
            raise ValueError("replace the unusual line break with LF")
        words = re.findall(r"[^ \t,]+", line.partition("#")[0])
        if words and re.search(r"#.*\b(from|until)=\d", line, re.IGNORECASE):
            raise ValueError("a date in a comment has no effect: move it before the #")
        dates: dict[str, datetime] = {}
        while words and words[-1].startswith(("from=", "until=")):
            name, _, value = words.pop().partition("=")
            date = _parse_time(value)
            if date is None or date == EPOCH or name in dates:
                raise ValueError(f"write {name}= once, with a time such as 2026-12-24T12:00:00Z")
            dates[name] = date + timedelta(microseconds=-date.microsecond % 10**6)  # rounds start on whole seconds
        if dates and len(words) != 1:
            raise ValueError("put exactly one address or quorum=N before the dates")
        start = dates.get("from", EPOCH)

        if len(words) == 1 and _matches(words[0], r"quorum=[1-9]\d?"):
            quorum = int(words[0].removeprefix("quorum="))
            if quorum > MAX_SIGNERS or "until" in dates:
                raise ValueError(f"write a quorum from 1 to {MAX_SIGNERS}, without until=")
            if start in self._quorums:
                raise ValueError("another line sets the quorum for the same time: remove one")
            self._quorums[start] = quorum
            return
        for word in words:
            address = _parse_address(word)
            if address is None:
                raise ValueError("write quorum=N or an address with a valid checksum, and names after a #")
            self._members.append((address, start, dates.get("until", FOREVER)))

    def at(self, round_time: datetime) -> tuple[set[bytes], int]:
        """Return the members and the quorum of a round."""
        members = {address for address, start, end in self._members if start <= round_time < end}
        return members, self._quorums[max(start for start in self._quorums if start <= round_time)]


def _require(condition: bool, fix: str) -> None:
    if not condition:
        raise GossipPriceError("usage", fix)


def _check_request(pair: str, max_age: float) -> None:
    _require(_matches(pair, r"[A-Z0-9]{1,12}-[A-Z0-9]{1,12}"), "write the pair in uppercase, such as ETH-USD")
    _require(isinstance(max_age, int | float) and max_age > 0, "set the maximum age to a positive number of seconds")


def _malformed(problem: str) -> GossipPriceError:
    return GossipPriceError("malformed", f"{problem}: use an unmodified row from a node's API, or try another node")


def _matches(value: object, pattern: str) -> TypeGuard[str]:
    return isinstance(value, str) and re.fullmatch(pattern, value, re.ASCII) is not None


def _parse_json(text: str | bytes) -> object:
    """Parse JSON and reject duplicate keys, because parsers disagree on which value wins."""

    def unique(pairs: list[tuple[str, object]]) -> dict[str, object]:
        if len(dict(pairs)) != len(pairs):
            raise _malformed("the JSON has a duplicate key")
        return dict(pairs)

    if len(text) > MAX_BYTES:
        raise _malformed("the JSON is longer than 64 KiB")
    try:
        return json.loads(text, object_pairs_hook=unique)
    except (ValueError, RecursionError):
        raise _malformed("the data is not JSON") from None


def _parse_time(value: object) -> datetime | None:
    """Parse an RFC 3339 time. Return None if it is invalid, before 1970 or not a whole millisecond."""
    if _matches(value, r"\d{4}-\d\d-\d\dT([01]\d|2[0-3]):\d\d:\d\d(\.\d{1,3}0{0,6})?(Z|[+-]\d\d:[0-5]\d)"):
        with suppress(ValueError, OverflowError):
            parsed = datetime.fromisoformat(value).astimezone(UTC)
            return parsed if parsed >= EPOCH else None
    return None


def _parse_address(value: object) -> bytes | None:
    """Parse an address. Return None if it is invalid. Mixed case must be an EIP-55 checksum."""
    if not _matches(value, r"0x[0-9a-fA-F]{40}"):
        return None
    lower = value[2:].lower()
    checksummed = "".join(c.upper() if h >= "8" else c for c, h in zip(lower, _keccak(lower.encode()).hex()))
    return bytes.fromhex(lower) if value[2:] in (lower, lower.upper(), checksummed) else None


def _keccak(data: bytes) -> bytes:
    return keccak.new(digest_bits=256, data=data).digest()


def _hash_struct(struct: str, *words: bytes) -> bytes:
    return _keccak(_keccak(struct.encode()) + b"".join(words))


def _merkle_root(node: bytes, proof: object) -> bytes:
    if not isinstance(proof, list) or len(proof) > MAX_PROOF or not all(_matches(h, r"0x[0-9a-f]{64}") for h in proof):
        raise _malformed(f"proof is not a list of up to {MAX_PROOF} hashes")
    for sibling in proof:
        node = _keccak(b"".join(sorted([node, bytes.fromhex(sibling[2:])])))
    return node


def _check_signatures(entries: object, digest: bytes) -> list[bytes]:
    """Return the signers in sign_data. Every signature must be valid, including those from non-members."""
    if not isinstance(entries, list) or not 1 <= len(entries) <= MAX_SIGNERS:
        raise _malformed(f"want 1 to {MAX_SIGNERS} signatures")
    signers: list[bytes] = []
    for entry in entries:
        if not isinstance(entry, dict) or entry.keys() != {"signer", "signature"}:
            raise _malformed("a sign_data entry is not a signer and a signature")
        signer = _parse_address(entry["signer"])
        if signer is None:
            raise _malformed("a signer is not an address")
        if signers and signer <= signers[-1]:
            raise _malformed("the signers are not sorted and unique")
        if _recover(digest, entry["signature"]) != signer:
            raise GossipPriceError("signature", f"the signature of 0x{signer.hex()} is invalid: try another node")
        signers.append(signer)
    return signers


def _recover(digest: bytes, signature: object) -> bytes | None:
    """Return the address that signed a digest, or None unless the signature has a low s and a v of 27 or 28."""
    if not _matches(signature, r"0x[0-9a-f]{128}1[bc]"):
        return None
    raw = bytes.fromhex(signature[2:])
    r, s, order = int.from_bytes(raw[:32], "big"), int.from_bytes(raw[32:64], "big"), ecdsa.SECP256k1.order
    if not (0 < r < order and 0 < s <= order // 2):
        return None
    try:
        keys = ecdsa.VerifyingKey.from_public_key_recovery_with_digest(raw[:64], digest, ecdsa.SECP256k1)
    except Exception:  # ecdsa's errors for invalid points have no common base class
        return None
    return _keccak(keys[raw[64] - 27].to_string())[12:]  # the keys are in order of recovery ID


class _TimedSocket(io.RawIOBase):
    """Sets a new timeout for each read. With a fixed timeout, a server could stall us by sending single bytes."""

    def __init__(self, sock: socket.socket, timeout: Callable[[], float]) -> None:
        self._sock = sock
        self._timeout = timeout

    def makefile(self, mode: str) -> io.BufferedReader:
        return io.BufferedReader(self)

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        seconds = self._timeout()
        if seconds <= 0:
            raise TimeoutError("timed out")
        self._sock.settimeout(seconds)
        return self._sock.recv_into(buffer)


def _get(url: str, headers: dict[str, str], timeout: Callable[[], float]) -> Generator[bytes, None, None]:
    """Yield a response body in chunks. timeout returns the time allowed for the next wait."""
    try:
        parts = urlsplit(url)
        connect = http.client.HTTPSConnection if parts.scheme == "https" else http.client.HTTPConnection
        with closing(connect(parts.netloc, timeout=max(timeout(), 0.001))) as connection:
            connection.request("GET", f"{parts.path}?{parts.query}", headers={"User-Agent": "gossip-price-python", **headers})
            with http.client.HTTPResponse(cast(socket.socket, _TimedSocket(connection.sock, timeout))) as response:
                response.begin()
                chunks = iter(lambda: response.read1(MAX_BYTES), b"")
                if response.status != 200:
                    detail = response.reason
                    with suppress(GossipPriceError):
                        body = _parse_json(_read_all(chunks))
                        detail = body.get("detail", detail) if isinstance(body, dict) else detail
                    fix = "retry or use another node" if _is_temporary(response.status) else "check the URL and the pair"
                    if response.status == 404 and " is halted" in str(detail):
                        fix = HALTED
                    raise GossipPriceError("http", f"{url} returned {response.status} {detail!r:.200}: {fix}", response.status)
                yield from chunks
                if response.length:  # read1 doesn't report a truncated body
                    raise http.client.IncompleteRead(b"", response.length)
    except (OSError, ValueError, OverflowError, http.client.HTTPException) as error:
        message = f"the request to {url} failed ({error!r:.200}): check the URL and the node"
        raise GossipPriceError("connection", message) from error


def _is_past(data: str, last_round: datetime) -> bool:
    """Report whether an unverified row can be discarded. Verifying the thousands that a node replays would stall the stream."""
    row = _parse_json(data)
    start = _parse_time(row.get("round_time")) if isinstance(row, dict) else None
    return start is not None and start <= last_round


def _is_temporary(status: int) -> bool:
    return status >= 500 or status in (408, 429)


def _read_all(chunks: Iterable[bytes]) -> bytes:
    body = b""
    for chunk in chunks:
        body += chunk
        if len(body) > MAX_BYTES:
            raise _malformed("the response is longer than 64 KiB")
    return body


def _events(chunks: Iterable[bytes]) -> Iterator[dict[str, str]]:
    """Parse Server-Sent Events with LF or CRLF line endings. A keepalive is an event with only an ID."""
    rest = b""
    for chunk in chunks:
        *blocks, rest = re.split(rb"\r?\n\r?\n", rest + chunk)
        if any(len(block) > MAX_BYTES for block in (*blocks, rest)):
            raise _malformed("an event is longer than 64 KiB")
        for block in blocks:
            event: dict[str, str] = {}
            for name, value in re.findall(r"^(id|event|data): ?([^\r\n]*)", block.decode(errors="replace"), re.MULTILINE):
                event[name] = f"{event[name]}\n{value}" if name == "data" and name in event else value
            yield event


def main() -> int:
    parser = argparse.ArgumentParser(description="Print verified prices from a gossip-price node.")
    parser.add_argument("pair", help="such as ETH-USD")
    parser.add_argument("--url", default="http://127.0.0.1:9000", help="base URL of a node or mirror (default: %(default)s)")
    parser.add_argument("--network", required=True, help="the network's name")
    parser.add_argument("--roster", required=True, type=Path, metavar="FILE", help="the network's roster.txt")
    parser.add_argument("--quorum", type=int, default=3, help="used if the roster has no quorum= line (default: %(default)s)")
    parser.add_argument("--max-age", required=True, type=float, metavar="SECONDS", help="reject older prices")
    parser.add_argument("--stream", action="store_true", help="keep printing new prices")
    args = parser.parse_args()
    try:
        roster = args.roster.read_text("utf-8")
    except (OSError, UnicodeError) as error:
        parser.error(f"--roster must be a readable UTF-8 file: {error}")
    try:
        client = Client(args.url, Verifier(args.network, roster, quorum=args.quorum))
        pair, max_age = args.pair, args.max_age
        for price in client.stream(pair, max_age=max_age) if args.stream else [client.latest(pair, max_age=max_age)]:
            print(f"{price.round_time:%Y-%m-%dT%H:%M:%SZ} {price.pair} {price.price:f}", flush=True)
    except GossipPriceError as error:
        print(f"{parser.prog}: {error}", file=sys.stderr)
        return 2 if error.code == "usage" else 1
    except KeyboardInterrupt:
        return 130
    return 0


if __name__ == "__main__":
    sys.exit(main())
