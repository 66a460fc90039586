"""`--http-jwt` and the Python client, with tokens that PyJWT signs. `together.py` runs this."""

import asyncio
import contextlib
import contextvars
import io
import itertools
import json
import sys
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from unittest import mock

import dhlrs
import httpx
import jwt
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "python/tests"))

from serving import WAIT_S_MAX, Node, wait_until

ISSUER = "https://login.example.org/"
SECRET = "only-for-these-tests-" * 4
OPERATOR = "the.operators.access-token"
LINES = f"""
issuer {ISSUER}
audience notes
write main/users.{{sub}}
write main/mail.{{email}}
write main/teams.{{https://example.org/teams}} main/lobby
read main/roles.{{realm_access.roles}}
write main/seats.{{seat}}
"""
STREAM = {"Accept": "text/event-stream"}


def token(key=SECRET, alg="HS256", kid=None, life_s=600, **claims):
    claims = {"iss": ISSUER, "aud": "notes", "sub": "ada", "exp": time.time() + life_s, **claims}
    given = {name: value for name, value in claims.items() if value is not None}
    return jwt.encode(given, key, alg, {"kid": kid} if kid else None)


def jwk(key, signs, **more):
    return {**jwt.get_algorithm_by_name(signs).to_jwk(key.public_key(), as_dict=True), **more}


class Provider(BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.fetches += 1
        self.send_response(200 if self.server.keys else 502)
        self.end_headers()
        self.wfile.write(json.dumps({"keys": self.server.keys}).encode())

    def log_message(self, *_):
        pass


class Case(unittest.TestCase):
    def setUp(self):
        stack = contextlib.ExitStack()
        self.addCleanup(stack.close)
        self.keep = stack.enter_context

    def serve(self, keys=f"secret {SECRET}", more=("--http-tokens", "tokens"), **files):
        files |= {"jwt": f"{LINES}{keys}\n", "tokens": f"{OPERATOR} write\n"}
        self.node = self.keep(Node("--data", "data", "--http-jwt", "jwt", *more, files=files))
        self.http = self.keep(httpx.Client(trust_env=False, timeout=WAIT_S_MAX))

    def send(self, bearer, method="PUT", path="users/ada/n", headers=None):
        all_headers = {"Authorization": f"Bearer {bearer}", **(headers or {})}
        url = f"{self.node.url}/v2/stores/main/{path}"
        body = None if method == "GET" else "1"
        request = self.http.build_request(method, url, headers=all_headers, content=body)
        return self.http.send(request, stream=headers == STREAM)

    def accepts(self, bearer):
        return self.send(bearer).is_success

    def store(self, bearer, **options):
        return self.keep(dhlrs.connect(self.node.url, token=bearer, **options)).store("main")

    def places(self, **claims):
        headers = {"Authorization": f"Bearer {token(**claims)}"}
        answer = self.http.get(f"{self.node.url}/v2/stores", headers=headers)
        return sorted(place for store in answer.json()["stores"] for place in store["places"])

    def rewrite(self, name, text):
        (self.node.folder / name).write_text(text)


class Tokens(Case):
    def test_only_valid_tokens_get_in(self):
        self.serve(more=())
        soon = int(time.time()) + 30
        for valid in [token(alg="HS384"), token(alg="HS512", kid="k"), token(nbf=soon, iat=soon)]:
            self.assertTrue(self.accepts(valid))
        self.assertTrue(self.accepts(token(aud=["mail", "notes"])))
        for invalid, why in [
            (token(life_s=-1), "expired"),
            (token(life_s=-3600), "expired"),
            (token(nbf=soon + 3600), "not valid yet"),
            (token(None, "none"), "unsigned"),
            (token().rpartition(".")[0] + ".", "not signed"),
            (token(SECRET.upper()), "not signed"),
            (token(ed25519.Ed25519PrivateKey.generate(), "EdDSA"), "not signed"),
            (token(iss=ISSUER.rstrip("/")), "a different issuer"),
            (token(aud=["mail"]), "another audience"),
            (token(aud=[]), "another audience"),
            *((token(**{name: None}), f"`{name}`") for name in ("exp", "iss", "aud", "sub")),
            *((token(sub=sub), "`sub`") for sub in ("", "a\nb", "a" * 256)),
            (token(sub=["ada", "bo"]), "the JWT"),
            ("stranger", "no valid token"),
        ]:
            answer = self.send(invalid)
            self.assertEqual(answer.status_code, 401, why)
            self.assertEqual(answer.headers["Connection"], "close")
            self.assertIn(why, answer.json()["error"]["message"])
        self.assertEqual(self.http.get(f"{self.node.url}/v2/stores/main").status_code, 401)

    def test_a_check_sees_the_subject_in_each_kind_of_write(self):
        self.serve(more=("--check", 'main/users.{name}.*: $user == name and $label != "x"'))
        ada = self.store(token())
        for label, is_valid in [("y", True), ("x", False)]:
            path = f"users.ada.{label}"
            for write in [
                lambda at: ada.set(at, {"n": 1}),
                lambda at: ada.patch(at, {"n": 2}),
                lambda at: ada.add(f"{at}.n", 1),
                lambda at: ada.update(f"{at}.n", lambda _: 7),
                lambda at: ada.append(f"{at}.log", dhlrs.SERVER_TIME),
                lambda at: ada.attach(f"{at}.scan", b"text"),
                lambda at: ada.transaction([dhlrs.Step.set(f"{at}.n", 8)]),
            ]:
                refusal = self.assertRaisesRegex(dhlrs.Error, "fails the check")
                with contextlib.nullcontext() if is_valid else refusal:
                    write(path)
        with ada.lock("users.ada.door"):
            self.assertIsInstance(ada.get("users.ada.y.log")[0], dhlrs.Timestamp)

    def test_a_subject_is_one_label(self):
        self.serve()
        self.store(OPERATOR).set("users.bo", {"diary": "private"})
        odd = ["*", "**", ".", "#parent", "#0", "bo.diary", "bo?x", "bo/", "x main", "{email}"]
        subjects = [0, 42, "auth0|123", "eve@example.org", "\\", *odd]
        for sub in subjects:
            with dhlrs.connect(self.node.url, token=token(sub=sub)) as connection:
                connection.store("main").set(["users", str(sub), "n"], 1)
            for path in ["users", "users/*", "users/bo/diary", "users.%23parent", "users.%230"]:
                for method in ("GET", "PUT"):
                    self.assertEqual(self.send(token(sub=sub), method, path).status_code, 403, sub)
        expected = {"bo": {"diary": "private"}} | {str(sub): {"n": 1} for sub in subjects}
        self.assertEqual(self.store(OPERATOR).get("users"), expected)

    def test_the_tokens_of_real_providers(self):
        self.serve()
        cognito = {"aud": None, "token_use": "access"}
        self.assertTrue(self.accepts(token(client_id="notes", **cognito)))
        for other in [
            token(client_id="mail", **cognito),
            token(**cognito),
            token(aud=None, client_id="notes"),
            token(aud="mail", client_id="notes", token_use="access"),
            token(aud=7),
            token(events={"http://schemas.openid.net/event/backchannel-logout": {}}),
            jwt.encode(
                jwt.decode(token(), SECRET, ["HS256"], audience="notes"),
                SECRET,
                headers={"typ": "logout+jwt"},
            ),
        ]:
            self.assertEqual(self.send(other).status_code, 401)
        self.assertEqual(self.places(email="a@b", xms_edov=False), ["users.ada"])
        self.assertEqual(self.places(email="a@b", xms_edov=True), ["mail.a@b", "users.ada"])
        self.assertIn("`exp` in milliseconds", self.send(token(exp=int(time.time() * 1000))).text)

    def test_a_403_lists_the_scopes(self):
        self.serve()
        message = self.send(token(seat=4), path="kitchen").json()["error"]["message"]
        self.assertIn("the token has `write main/users.ada`, `write main/seats.4`", message)

    def test_a_line_needs_its_claims(self):
        self.serve()
        teams = "https://example.org/teams"
        for empty in [None, "", [], [""], [[]], {}, True, 1.5]:
            self.assertEqual(self.places(**{teams: empty}), ["users.ada"])
            self.assertEqual(self.send(token(**{teams: empty}), path="lobby").status_code, 403)
        self.assertEqual(
            self.places(**{teams: ["red", 7]}, realm_access={"roles": ["cook"]}, email="a@b"),
            ["lobby", "roles.cook", "teams.7", "teams.red", "users.ada"],
        )
        self.assertEqual(self.places(email="a@b", email_verified=False), ["users.ada"])
        cook = token(realm_access={"roles": ["cook"]})
        self.assertEqual(self.send(cook, path="roles/cook").status_code, 403)
        self.assertIn("1024 scopes", self.send(token(**{teams: list(range(1025))})).text)

    def test_a_number_names_no_item_of_a_list(self):
        self.serve()
        self.store(OPERATOR).set("seats", [{"guest": "bo"}])
        self.assertEqual(self.send(token(seat="0"), "GET", "seats/0").status_code, 403)

    def test_numbered_users_of_an_object_outlast_a_removal(self):
        self.serve()
        operator = self.store(OPERATOR)
        operator.set("users", {})
        for sub in "012":
            self.store(token(sub=sub)).set(["users", sub], sub)
        operator.remove("users.1")
        self.assertEqual(self.store(token(sub="2")).get("users.2"), "2")

    def test_keys_and_streams_belong_to_the_subject(self):
        self.serve(more=("--streams-max", "20"))

        def add(**claims):
            key = {"Idempotency-Key": "first"}
            answer = self.send(token(seat="a", **claims), "POST", "seats/a?add", key)
            return answer.json()["value"]

        self.assertEqual([add(jti="1"), add(jti="2"), add(sub="bo")], [1, 1, 2])
        self.node.kill()
        self.node.start()
        self.assertEqual([add(jti="3"), add(sub="cy")], [1, 3])
        subjects = ["ada", "ada", "ada", "bo"]
        streams = [self.send(token(sub=sub), "GET", f"users/{sub}", STREAM) for sub in subjects]
        self.assertEqual([stream.status_code for stream in streams], [200, 200, 503, 200])


class Keys(Case):
    def test_the_file_is_read_again(self):
        self.serve()
        stream = self.send(token(), "GET", headers=STREAM)
        self.rewrite("jwt", f"{LINES}secret {SECRET}\nadmin\n")
        wait_until(lambda: "a JWT cannot be an admin" in self.node.log(), "refusal")
        self.assertTrue(self.accepts(token()))
        self.rewrite("jwt", f"{LINES}secret 1{SECRET}\nsecret 2{SECRET}\n")
        self.assertRaises(httpx.RemoteProtocolError, stream.read)
        accepted = [self.accepts(token(prefix + SECRET)) for prefix in ("", "1", "2")]
        self.assertEqual(accepted, [False, True, True])
        self.rewrite("jwt", "")
        wait_until(lambda: not self.accepts(token(f"1{SECRET}")), "withdrawal")

    def test_a_key_decides_its_algorithm(self):
        large = rsa.generate_private_key(65537, 2048)
        keys = {f"{kind}{bits}": large for kind in ("RS", "PS") for bits in (256, 384, 512)}
        keys["ES256"] = ec.generate_private_key(ec.SECP256R1())
        keys["ES384"] = ec.generate_private_key(ec.SECP384R1())
        keys["EdDSA"] = ed25519.Ed25519PrivateKey.generate()
        published = [
            {"kty": "AKP", "kid": "future"},
            jwt.get_algorithm_by_name("HS256").to_jwk(SECRET, as_dict=True),
            jwk(large, "RS256", kid="encrypts", use="enc"),
            *(jwk(key, alg, kid=alg, alg=alg) for alg, key in keys.items()),
        ]
        self.serve("jwks published", published=json.dumps({"keys": published}))
        for alg, key in keys.items():
            self.assertTrue(self.accepts(token(key, alg, alg)), alg)
            self.assertTrue(self.accepts(token(key, alg)), alg)
            signed, other = token(key, alg, alg), token(key, alg, alg, sub="bo")
            self.assertFalse(self.accepts(f"{signed.rpartition('.')[0]}.{other.split('.')[2]}"))
        self.assertFalse(self.accepts(token(large, "PS256", "RS256")))
        self.assertFalse(self.accepts(token(large, "RS256", "encrypts")))
        self.assertFalse(self.accepts(token(kid="RS256")))
        self.rewrite("published", json.dumps({"keys": [jwk(large, "RS256", kid="next")]}))
        wait_until(lambda: not self.accepts(token(large, "RS256", "RS256")), "rotation")
        self.assertTrue(self.accepts(token(large, "RS256", "next")))

    def test_a_provider_starts_late_rotates_its_key_and_fails(self):
        old, new = (ec.generate_private_key(ec.SECP256R1()) for _ in range(2))
        provider = self.keep(HTTPServer(("127.0.0.1", 0), Provider))
        provider.keys, provider.fetches = None, 0
        threading.Thread(target=provider.serve_forever).start()
        self.addCleanup(provider.shutdown)
        self.serve(f"jwks http://127.0.0.1:{provider.server_port}/keys")
        operator = self.keep(dhlrs.connect(self.node.url, token=OPERATOR))

        def is_failing():
            return "jwks_failing" in [one["kind"] for one in operator.status()["problems"]]

        wait_until(is_failing, "problem")
        self.assertEqual(self.send(token(old, "ES256", "old")).status_code, 503)
        self.assertIn("502", self.node.log())
        provider.keys = [jwk(old, "ES256", kid="old")]
        wait_until(lambda: not is_failing(), "recovery")
        stream = self.send(token(old, "ES256", "old"), "GET", headers=STREAM)

        provider.keys, provider.fetches = [jwk(new, "ES256", kid="new")], 0
        tokens = [token(new, "ES256", kid) for kid in ["new", *"abcdefghi"]]
        with ThreadPoolExecutor(len(tokens)) as pool:
            self.assertEqual(list(pool.map(self.accepts, tokens)), [True] + 9 * [False])
        self.assertLessEqual(provider.fetches, 3)
        self.assertRaises(httpx.RemoteProtocolError, stream.read)

        provider.keys = ["too large" * (1 << 17)]
        provider.handle_error = lambda *_: None
        self.assertEqual(self.send(token(old, "ES256", "old")).status_code, 503)
        self.assertTrue(is_failing())
        self.assertTrue(self.accepts(tokens[0]))

    def test_a_token_takes_its_key_from_the_fetch_in_flight(self):
        key = ec.generate_private_key(ec.SECP256R1())
        provider = self.keep(HTTPServer(("127.0.0.1", 0), Provider))
        provider.keys, provider.fetches = [jwk(key, "ES256", kid="first")], 0
        self.serve(f"jwks http://127.0.0.1:{provider.server_port}/keys?client=notes")
        early = HTTPConnection(self.node.url.removeprefix("http://"), timeout=WAIT_S_MAX)
        self.addCleanup(early.close)
        bearer = token(key, "ES256", "first")
        early.request("GET", "/v2/stores", headers={"Authorization": f"Bearer {bearer}"})
        self.assertTrue(self.accepts(OPERATOR))
        provider.handle_request()
        self.assertEqual(early.getresponse().status, 200)


class Renewal(Case):
    def test_threads_and_tasks_get_a_new_token_after_a_refusal(self):
        self.serve()
        tokens = [token(life_s=-1)]

        def next_token():
            return tokens.pop() if tokens else token()

        store = self.store(next_token)
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda _: store.add("users.ada.n", 1), range(8)))
        store.attach("users.ada.photo", io.BytesIO(b"a portrait"))

        async def supply():
            return next_token()

        async def add():
            async with dhlrs.connect_async(self.node.url, token=supply) as connection:
                own = connection.store("main")
                await asyncio.gather(*(own.add("users.ada.n", 1) for _ in range(8)))

        tokens += 8 * [token(life_s=-1)]
        asyncio.run(add())
        self.assertEqual(store.get("users.ada.n"), 16)
        self.assertRaisesRegex(TypeError, "connect_async", self.store(supply).get, "users.ada")
        self.assertRaisesRegex(dhlrs.Error, "no_token", self.store(lambda: None).get, "users.ada")
        failing = self.store(tokens.pop, retry_s=0)
        self.assertRaisesRegex(dhlrs.Error, "unreachable.*IndexError", failing.set, "users.ada", 1)

    def test_a_watch_outlives_its_token_and_an_outage_of_the_login(self):
        self.serve()
        writer, seen = self.store(OPERATOR), []
        writer.set("users.ada.n", 0)

        def supply():
            if not seen:
                return token(life_s=3)
            # The login is down until the stream has failed to reopen twice.
            if len(logs.records) < 2:
                writer.set("users.ada.n", len(logs.records))
                raise OSError("the login is down")
            writer.set("users.ada.n", 2)
            return token()

        with self.assertLogs("dhlrs") as logs:
            for event in self.store(supply).watch("users.ada.n"):
                seen.append((event.kind, event.value))
                if event.value == 2:
                    break
        self.assertEqual(seen, [("state", 0), ("set", 1), ("set", 2)])


class PresentUser(Case):
    def setUp(self):
        super().setUp()
        self.serve()
        self.operator, self.user = self.store(OPERATOR), "ada"
        self.operator.set("users", {"ada": {"pin": 1}, "bo": {"pin": 2}})
        self.operator.set("lobby", {"door": "shut"})

    def supply(self):
        return self.user and token(sub=self.user, **{"https://example.org/teams": "red"})

    def present_store(self, supply=None):
        return self.store(supply or self.supply)

    def sign_in_slowly(self, user):
        """An operation trusts its token for a second."""
        self.user = user
        time.sleep(1)

    def refuses(self, kind, call, *arguments):
        self.assertRaisesRegex(dhlrs.Error, f"^{kind}", call, *arguments)

    def test_each_request_is_sent_as_the_present_user(self):
        store = self.present_store()
        self.assertEqual(store.get("users.ada.pin"), 1)
        self.user = None
        self.refuses("no_token", store.set, "users.ada.pin", 0)
        self.user = "bo"
        self.refuses("denied", store.get, "users.ada.pin")
        self.assertEqual(store.get("users.bo.pin"), 2)
        self.assertEqual(self.store(OPERATOR, present_user=True).get("users.ada.pin"), 1)

    def test_an_operation_asks_once_and_keeps_its_token(self):
        opaque = [f"the.ticket.of.guest-{number}" for number in range(5)]
        self.serve(more=("--http-tokens", "own"), own="".join(f"{one} write\n" for one in opaque))
        store = self.store(opaque.pop)

        async def write():
            async with dhlrs.connect_async(self.node.url, token=opaque.pop) as own:
                await asyncio.gather(*(own.store("main").add("n", 1) for _ in range(3)))

        with mock.patch("dhlrs._bearer.POLL_S", WAIT_S_MAX):
            asyncio.run(write())
            self.assertEqual(store.update("n", lambda n: n + 1), 4)
            self.assertEqual((store.get("n"), opaque), (4, []))

    def test_tasks_with_users_of_their_own_share_no_batch(self):
        name = contextvars.ContextVar("name")
        tokens = {user: token(sub=user) for user in ("ada", "bo")}

        async def read(store, user):
            name.set(user)
            pins = (store.get(f"users.{owner}.pin") for owner in tokens)
            return [
                getattr(pin, "kind", pin)
                for pin in await asyncio.gather(*pins, return_exceptions=True)
            ]

        async def read_all():
            async with dhlrs.connect_async(self.node.url, token=lambda: tokens[name.get()]) as own:
                return await asyncio.gather(*(read(own.store("main"), user) for user in tokens))

        self.assertEqual(asyncio.run(read_all()), [[1, "denied"], ["denied", 2]])

    def test_a_refused_write_is_not_retried_as_the_next_user(self):
        tokens = [token(sub="bo"), token(life_s=-1)]
        self.refuses("user_changed", self.store(tokens.pop).set, "lobby.door", "open")

    def test_the_pages_of_a_query_stay_with_their_user(self):
        self.operator.set("lobby", {"red": {"size": 5}, "blue": {"size": 6}})
        rows = self.present_store().query_all("lobby.*", limit=1)
        next(rows)
        self.sign_in_slowly("bo")
        self.refuses("user_changed", next, rows)

    def test_a_watch_fails_if_each_call_gives_another_user(self):
        numbers = itertools.count()
        store = self.store(lambda: token(sub=f"guest{next(numbers)}"))
        self.assertRaisesRegex(dhlrs.Error, "user_changed.*caches", next, store.watch("lobby"))

    def test_the_function_learns_that_a_node_has_refused_its_cached_token(self):
        def supply(refused=None):
            self.cached = token() if refused == self.cached else self.cached
            return self.cached

        store = self.present_store(supply)
        self.cached = token(SECRET.upper())
        self.assertEqual(store.get("users.ada.pin"), 1)

    def test_an_update_and_a_lock_stay_with_their_user(self):
        def change(_):
            self.sign_in_slowly("bo")
            return "open"

        store = self.present_store()
        self.refuses("user_changed", store.update, "lobby.door", change)
        self.user = "ada"
        with self.assertLogs("dhlrs"), store.lock("lobby.key"):
            self.sign_in_slowly("bo")
        self.assertEqual(self.operator.get("lobby.door"), "shut")
        self.assertIsNotNone(self.operator.get("lobby.key"))

    def test_no_waiting_write_is_sent_as_the_next_user(self):
        async def write():
            async with dhlrs.connect_async(self.node.url, token=self.supply) as own:
                store = own.store("main")
                former = [store.set("lobby.a", 1), store.set("lobby.a", 2), store.add("lobby.b", 1)]
                self.user = "bo"
                writes = [*former, store.set("lobby.c", 1), store.set("lobby.d", 1)]
                return await asyncio.gather(*writes, return_exceptions=True)

        kinds = [getattr(outcome, "kind", None) for outcome in asyncio.run(write())]
        self.assertEqual(kinds, 3 * ["user_changed"] + 2 * [None])
        self.assertEqual(self.operator.get("lobby"), {"door": "shut", "c": 1, "d": 1})

    def test_an_async_function_does_not_give_a_write_to_the_next_user(self):
        async def supply():
            return self.supply()

        async def write():
            async with dhlrs.connect_async(self.node.url, token=supply) as own:
                await own.store("main").get("lobby")
                former = asyncio.ensure_future(own.store("main").set("lobby.a", 1))
                self.user = "bo"
                await own.store("main").set("users.bo.pin", 3)
                await former

        self.refuses("user_changed", asyncio.run, write())
        self.assertEqual(self.operator.get("users.bo.pin"), 3)

    def test_a_watch_shows_the_next_user_no_event_of_the_former(self):
        store = self.present_store()
        watch = store.watch("users.ada.pin")
        next(watch)
        self.operator.add("users.ada.pin", 1)
        self.user = "bo"
        self.refuses("denied", next, watch)

    def test_a_quiet_watch_reopens_for_the_next_user_and_ends_without_one(self):
        async def supply():
            return self.supply()

        async def watch():
            async with dhlrs.connect_async(self.node.url, token=supply) as own:
                events = own.store("main").watch("lobby.door")
                await anext(events)
                self.user = "bo"
                self.assertEqual((await anext(events)).kind, "state")
                self.user = None
                await anext(events)

        self.refuses("no_token", asyncio.run, asyncio.wait_for(watch(), WAIT_S_MAX))

    def test_a_watch_waits_for_the_renewal_of_an_expired_token(self):
        lives = iter(7 * [-5])
        store = self.present_store(lambda: token(life_s=next(lives, 600)))
        with self.assertLogs("dhlrs"):
            self.assertEqual(next(store.watch("users.ada.pin")).value, 1)
            store = self.present_store(lambda: token(SECRET.upper()))
            self.refuses("no_token", next, store.watch("users.ada.pin"))


if __name__ == "__main__":
    unittest.main()
