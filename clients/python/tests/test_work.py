"""Workers, against real nodes."""

import asyncio
import collections
import contextlib
import logging
import os
import re
import subprocess
import sys
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from pathlib import Path

import httpx
from serving import WAIT_S_MAX, Node, cluster, wait_until

import dhlrs

ROOT = Path(__file__).resolve().parents[3]
JS_CLIENT = (ROOT / "clients/js/src/index.js").as_uri()
RULES = """\
fact Job(n)          at "main/jobs.{id}"
fact Done(id, value) key id

rule "run" per j when j: Job() then call run(id: j.id, n: j.n)
  into Done(id: j.id, value: answer.value)
"""
OPTIONS = ("--store", "main", "--store", "jobs=rules:jobs.rules")
JOBS = 1_200
# The first attempt of each ninth job fails, so a tenth of all attempts do.
PYTHON_WORKER = """
import asyncio, logging, os, sys, time
import dhlrs

logging.disable()
_, url, name = sys.argv

def run(call):
    if call["n"] % 9 == 0 and not os.path.exists(f"failed-{call['n']}"):
        open(f"failed-{call['n']}", "w").close()
        os.write(1, f"failed {call['n']} {call['key']}\\n".encode())
        raise OSError("not this time")
    os.write(1, f"done {call['n']} {call['key']}\\n".encode())
    if name == "victim":
        time.sleep(600)

async def run_async(call):
    run(call)

if name == "async":
    asyncio.run(dhlrs.connect_async(url).store("jobs").work("run", run_async, at_once=4))
else:
    dhlrs.connect(url).store("jobs").work("run", run, at_once=4)
"""
JS_WORKER = f"""
import {{ existsSync, writeFileSync, writeSync }} from "node:fs";
import {{ connect }} from "{JS_CLIENT}";

console.warn = () => {{}};
await connect(process.argv[1]).store("jobs").work("run", ({{ n, key }}) => {{
  const fails = n % 9 === 0 && !existsSync(`failed-${{n}}`);
  writeSync(1, `${{fails ? "failed" : "done"}} ${{n}} ${{key}}\\n`);
  if (!fails) return;
  writeFileSync(`failed-${{n}}`, "");
  throw new Error("not this time");
}}, {{ atOnce: 4 }});
"""


class Case(unittest.TestCase):
    def setUp(self):
        self.stack = contextlib.ExitStack()
        self.addCleanup(self.stack.close)
        self.keep = self.stack.enter_context
        logging.disable()
        self.addCleanup(logging.disable, logging.NOTSET)

    def serve(self, *more, **files):
        self.node = self.keep(Node(*OPTIONS, *more, files={"jobs.rules": RULES, **files}))
        self.connection = self.keep(dhlrs.connect(self.node.url))
        self.main, self.jobs = self.connection.store("main"), self.connection.store("jobs")

    def work(self, handler, **options):
        """Runs a worker until the test ends, or until the returned function is called."""
        stop = threading.Event()
        working = self.keep(ThreadPoolExecutor(1)).submit(
            self.jobs.work, "run", handler, stop=stop, **options
        )

        def end():
            stop.set()
            working.result(WAIT_S_MAX)

        self.stack.callback(end)
        return end

    def spawn(self, *command, **variables):
        """Starts a process that appends its output to the file `runs`."""
        with (self.node.folder / "runs").open("a") as runs:
            process = subprocess.Popen(
                command, cwd=self.node.folder, stdout=runs, env=os.environ | variables
            )
        self.keep(process)
        self.stack.callback(process.kill)
        return process

    def runs(self):
        return (self.node.folder / "runs").read_text().split("\n")[:-1]

    def status(self):
        (store,) = (own for own in self.connection.status()["stores"] if own["name"] == "jobs")
        return store["rules"]


class Jobs(Case):
    def test_four_workers_do_each_job_while_a_worker_and_the_node_are_killed(self):
        self.serve("--data", "data")
        self.main.set("jobs", {f"j{n}": {"n": n} for n in range(JOBS)})
        url = self.node.url
        victim = self.spawn(sys.executable, "-c", PYTHON_WORKER, url, "victim")
        wait_until(lambda: sum(run.startswith("done") for run in self.runs()) == 4, "busy worker")
        interrupted = {run.split()[1] for run in self.runs() if run.startswith("done")}
        for name in ("blocking", "async"):
            self.spawn(sys.executable, "-c", PYTHON_WORKER, url, name)
        self.spawn("node", "--input-type=module", "-e", JS_WORKER, url)
        wait_until(lambda: len(self.runs()) > JOBS / 4, "quarter of the jobs")
        victim.kill()
        wait_until(lambda: len(self.runs()) > JOBS / 2, "half of the jobs")
        self.node.kill()
        self.node.start()
        wait_until(lambda: len(self.jobs.get("fired.run") or ()) == JOBS, "end of the jobs")

        keys, outcomes = collections.defaultdict(set), collections.defaultdict(list)
        for outcome, job, key in map(str.split, self.runs()):
            keys[job].add(key)
            outcomes[outcome].append(job)
        self.assertEqual(set(outcomes["done"]), set(map(str, range(JOBS))))
        self.assertEqual(set(outcomes["failed"]), set(map(str, range(0, JOBS, 9))))
        self.assertEqual({len(own) for own in keys.values()}, {1})
        self.assertEqual(len(set.union(*keys.values())), JOBS)
        self.assertTrue(all(outcomes["done"].count(job) > 1 for job in interrupted))
        self.assertLess(len(outcomes["done"]), JOBS * 1.1)
        self.assertEqual(self.status()["health"], "healthy")

    def test_a_call_waits_for_its_worker_without_an_attempt_and_degrades_the_status(self):
        self.serve("--function-options", "run:tries=1")
        self.assertEqual(self.status()["health"], "healthy")
        self.main.set("jobs.a.n", Decimal("1.5"))
        wait_until(lambda: self.status()["health"] == "degraded", "problem")
        self.assertIn("function run has no worker", self.status()["problems"][0])
        self.work(lambda call: str(2 * call["n"]))
        wait_until(lambda: self.jobs.get("Done.a.value") == "3.0", "answer")
        status = self.status()
        self.assertEqual(status["health"], "healthy")
        counts = [status["functions"]["run"][name] for name in ("workers", "calls", "failures")]
        self.assertEqual(counts, [1, 1, 0])
        self.assertIn("function run: 1 worker, 1 call,", self.node.run("rules", "status", "//jobs"))

    def test_give_up_abandons_a_call_and_any_return_acknowledges(self):
        def run(call):
            if call["id"] == "bad":
                raise dhlrs.GiveUp("no such address")
            return {"object": object(), "huge": "x" * 3_000_000}[call["id"]]

        self.serve()
        self.work(run)
        logging.disable(logging.NOTSET)
        with self.assertLogs("dhlrs") as logs:
            self.main.set("jobs", {name: {"n": 1} for name in ("bad", "object", "huge")})
            wait_until(lambda: len(self.jobs.get("fired.run") or ()) == 2, "acknowledgements")
        self.assertEqual(sum("the response is null" in line for line in logs.output), 2)
        wait_until(lambda: "no such address" in str(self.jobs.get("failed.run")), "dead letter")
        self.assertEqual(self.status()["functions"]["run"]["calls"], 3)

    def test_a_stopped_worker_finishes_its_job_and_takes_no_other(self):
        began = threading.Event()

        def run(_):
            began.set()
            # Longer than two polls, which must keep the attempt alive.
            time.sleep(5)

        self.serve("--function-options", "run:tries=1")
        end = self.work(run)
        self.main.set("jobs", {"a": {"n": 1}, "b": {"n": 2}})
        self.assertTrue(began.wait(WAIT_S_MAX))
        end()
        status = self.status()
        counts = [status["functions"]["run"][name] for name in ("workers", "calls", "failures")]
        self.assertEqual((counts, status["rules"]["run"]["pending"]), ([0, 1, 0], 1))

    def test_a_cancelled_worker_leaves_its_job_to_another(self):
        keys = []

        async def cancel():
            began = asyncio.Event()

            async def hang(call):
                keys.append(call["key"])
                began.set()
                await asyncio.Event().wait()

            async with dhlrs.connect_async(self.node.url) as connection:
                working = asyncio.create_task(connection.store("jobs").work("run", hang))
                await asyncio.wait_for(began.wait(), WAIT_S_MAX)
                await asyncio.sleep(0.5)
                working.cancel()
                with self.assertRaises(asyncio.CancelledError):
                    await working

        self.serve()
        self.main.set("jobs.a.n", 1)
        asyncio.run(cancel())
        self.work(lambda call: keys.append(call["key"]))
        wait_until(lambda: len(keys) == 2, "second attempt")
        self.assertEqual(keys[0], keys[1])

    def test_a_heartbeat_needs_no_free_stream(self):
        self.serve("--streams-max", "1")
        watch = self.main.watch("jobs")
        next(watch)
        for running, status in ([], 503), (["attempt"], 200):
            poll = {"worker": "w", "at_once": 1, "running": running}
            answer = httpx.post(
                f"{self.node.url}/v2/rules/jobs/workers/run", json=poll, trust_env=False
            )
            self.assertEqual(answer.status_code, status)

    def test_a_worker_outlasts_a_node_that_lacks_its_store_for_a_while(self):
        self.serve()
        self.work(lambda _: "done")
        self.main.set("jobs.first.n", 1)
        wait_until(lambda: self.jobs.get("Done.first"), "first answer")
        self.node.kill()
        with Node() as other:
            other.kill()
            other.url = self.node.url
            other.start()
            time.sleep(1.5)
        self.node.start()
        self.main.set("jobs.a.n", 1)
        wait_until(lambda: self.jobs.get("Done.a.value") == "done", "answer")

    def test_a_refusal_ends_the_worker(self):
        self.serve("--function", "run=true")
        for store, kind in ((self.main, "no_store"), (self.jobs, "invalid")):
            with self.assertRaises(dhlrs.Error) as caught:
                store.work("run", print)
            self.assertEqual(caught.exception.kind, kind)

    def test_a_worker_follows_the_leader_of_a_cluster(self):
        folder = self.keep(Node(files={"jobs.rules": RULES})).folder
        members = cluster(self.stack, "--store", f"jobs=rules:{folder / 'jobs.rules'}")
        connection = self.keep(dhlrs.connect([member.url for member in members]))
        main, self.jobs, done = connection.store("main"), connection.store("jobs"), set()

        def reacts(member):
            with dhlrs.connect(member.url) as self.connection:
                return self.status()["reacts"]

        wait_until(lambda: any(map(reacts, members)), "leader")
        follower = next(member for member in members if not reacts(member))
        poll = {"worker": "w", "at_once": 1, "running": []}
        refusal = httpx.post(f"{follower.url}/v2/rules/jobs/workers/run", json=poll, trust_env=False)
        self.assertEqual(refusal.status_code, 503)
        self.work(lambda call: done.add(call["id"]), at_once=2)
        main.set("jobs.before.n", 1)
        wait_until(lambda: "before" in done, "first job")
        next(filter(reacts, members)).kill()
        main.set("jobs.after.n", 2)
        wait_until(lambda: "after" in done, "job after the change of leader")


class Recipe(Case):
    def test_each_worker_of_background_jobs_reminds_of_open_tasks_only(self):
        page = (ROOT / "docs/guides/recipes.md").read_text()
        section = page.split("## Background jobs")[1].split("\n## ")[0]
        files = dict(re.findall(r"^```\w+ (\S+)\n(.*?)^```", section, re.MULTILINE | re.DOTALL))
        token, owner = "the.workers.access-token", "the.owners.access-token"
        rights = re.findall(r'"\$WORKER_TOKEN (.+?)"', section)
        files["tokens"] = "".join(f"{token} {right}\n" for right in rights) + f"{owner} write\n"
        self.node = self.keep(Node(*OPTIONS, "--http-tokens", "tokens", files=files))
        connection = self.keep(dhlrs.connect(self.node.url, token=owner))
        main, jobs = connection.store("main"), connection.store("jobs")
        for name, command in [
            ("worker.py", [sys.executable, "-uc"]),
            ("worker.mjs", ["node", "--input-type=module", "-e"]),
        ]:
            due = {"title": name, "due": "2026-01-31T09:00:00Z"}
            main.set("tasks", {f"open-{name[-2:]}": due, "finished": due})
            wait_until(lambda: len(jobs.get("pending.remind") or ()) == 2, "calls")
            main.set("tasks.finished.done", True)
            code = files[name].replace("http://127.0.0.1:7480", self.node.url)
            code = code.replace('from "dhlrs"', f'from "{JS_CLIENT}"')
            worker = self.spawn(*command, code, WORKER_TOKEN=token)
            wait_until(lambda: not jobs.get("pending.remind"), "end of the calls")
            worker.kill()
            self.assertEqual(sum(name in run for run in self.runs()), 1)
            # Calls must not go to the killed worker.
            self.node.kill()
            self.node.start()
