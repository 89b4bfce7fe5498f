/** Tests `kqueuey work` with real commands. */
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { shareCluster } from "../harness/fixture.ts";
import type { Program } from "../harness/node-process.ts";
import { until } from "../harness/until.ts";
import { prepareWork, printed } from "./work-fixture.ts";

const cluster = shareCluster({ nodes: 1 });
const shell = (script: string): string[] => ["--", "sh", "-ec", script];
const TRACEPARENT = `00-${"a".repeat(32)}-${"b".repeat(16)}-01`;
/** A command that claims success on SIGTERM, with a child that ignores the signal. */
const STUBBORN = shell(
  `trap 'exit 0' TERM; sh -c 'trap "" TERM; echo child $$; exec sleep 200 2>&-' & wait`,
);
const PATIENT = ["--stop-timeout", "10m"];
const IS_LINUX = process.platform === "linux";

function childOf(worker: Program): Promise<string> {
  return until(() => /child (\d+)/.exec(worker.stdout)?.[1], { what: "the job's child to start" });
}

async function exited(pid: string): Promise<void> {
  const state = () => spawnSync("ps", ["-o", "stat=", "-p", pid], { encoding: "utf8" }).stdout;
  await until(() => /^(Z|$)/.test(state().trim()), { what: `process ${pid} to exit` });
}

test("a command gets a binary body and the metadata but no credential, and returns a result and follow-ups", async () => {
  const { client, queue, folder, work } = await prepareWork(await cluster());
  await client.createQueue("next");
  await client.createTopic("events");
  await client.topic("events").subscribe("next");
  const send = [
    { queue: "next", body: "a" },
    { topic: "events", data: { b: 1 } },
  ];
  const secret = "a-secret-of-the-worker";
  await work(shell('cat /dev/stdin >body; env >env; echo "$DOCUMENT" >"$KQUEUEY_RESULT_FILE"'), {
    DOCUMENT: JSON.stringify({ result: { pages: 3 }, send }),
    KQUEUEY_ACCESS_KEY: `worker:${secret}`,
    KQUEUEY_JOIN: "inherited-setting",
    TRACESTATE: "inherited-setting",
    AWS_SECRET_ACCESS_KEY: secret,
  });
  const body = Buffer.alloc(100_000, Buffer.from([0, 255, 10, 128]));
  const attributes = { traceparent: TRACEPARENT, note: "a\0\né😀", large: "x".repeat(130_000) };
  const { data } = await queue.call({
    body,
    groupId: "$(id) 東京",
    attributes,
  });
  const tooLarge = { body, attributes: { large: "x".repeat(140_000) } };
  await expect(queue.call(tooLarge)).rejects.toThrow("use --batch");
  expect(data).toEqual({ pages: 3 });
  expect(readFileSync(join(folder, "body")).equals(body)).toBe(true);
  const text = readFileSync(join(folder, "env"), "utf8");
  expect([text.includes(secret), text.includes("inherited-setting")]).toEqual([false, false]);
  const variables = [...text.matchAll(/^(KQUEUEY_\w+|TRACEPARENT)=(.*)$/gm)];
  const env = Object.fromEntries(variables.map(([, name = "", value = ""]) => [name, value]));
  expect(env).toMatchObject({
    KQUEUEY_QUEUE: queue.name,
    KQUEUEY_MESSAGE_ID: expect.stringMatching(/^[\da-f-]{36}$/),
    KQUEUEY_ATTEMPT: "1",
    KQUEUEY_LAST_ATTEMPT: "true",
    KQUEUEY_FENCING_TOKEN: expect.stringMatching(/^\d+$/),
    KQUEUEY_GROUP: "$(id) 東京",
    TRACEPARENT,
  });
  expect(JSON.parse(env["KQUEUEY_ATTRIBUTES"] ?? "")).toEqual(attributes);
  await until(async () => (await client.describeQueue("next")).available === 2, {
    what: "the follow-ups",
  });
  const next = await client.queue("next").receive({ maxMessages: 10 });
  expect(next.map((each) => each.text).sort()).toEqual(["a", '{"b":1}']);
  expect(next[0]?.attributes["traceparent"]).toBe(TRACEPARENT);
});

test("a command and its follow-up message continue the trace in an SNS envelope after a redrive", async () => {
  const { client, queue, folder, work } = await prepareWork(await cluster());
  await client.ensureQueue(queue.name, { attributes: { attempts: 1 } });
  await client.createQueue("traced");
  await client.topic("traced").subscribe(queue.name, { envelope: true });
  const script = `echo "$TRACEPARENT $TRACESTATE" >>traces; test -e fixed
    echo '{"send":[{"queue":"traced","body":"next"}]}' >"$KQUEUEY_RESULT_FILE"`;
  await work(shell(script));
  const attributes = { traceparent: TRACEPARENT, tracestate: "shop=1" };
  await client.topic("traced").publish({ body: "first", attributes });
  const { id } = await until(
    async () => (await client.peekMessages(queue.name, { state: "dead" })).messages[0],
    { what: "the dead letter" },
  );
  writeFileSync(join(folder, "fixed"), "");
  await queue.redrive(id);
  const next = await until(async () => (await client.queue("traced").receive())[0], {
    what: "the follow-up message",
  });
  expect(next.attributes).toEqual(attributes);
  expect(readFileSync(join(folder, "traces"), "utf8")).toBe(`${TRACEPARENT} shop=1\n`.repeat(2));
});

test("the exit code decides the outcome, and the end of standard error is the reason", async () => {
  const { queue, work, deadLetters } = await prepareWork(await cluster(), { attempts: 2 });
  await queue.sendBatch(["dead", "loud", "kill", "junk", "lost", "mostly unread".repeat(20_000)]);
  await work(
    shell(`case $(head -c 4) in
      dead) echo "refused in attempt $KQUEUEY_ATTEMPT" >/dev/stderr; exit 65;;
      loud) head -c 2000000 /dev/zero | tr '\\0' x >&2; echo " token=abc attempt $KQUEUEY_ATTEMPT" >&2; exit 3;;
      kill) kill -s KILL $$;;
      junk) echo '[{"queue":"next","body":"a"}]' >"$KQUEUEY_RESULT_FILE";;
      lost) echo '{"send":[{"queue":"missing","body":"a"}]}' >"$KQUEUEY_RESULT_FILE";;
    esac`),
  );
  expect(await deadLetters()).toEqual({
    dead: "refused in attempt 1",
    loud: "exit code 3: …token=… attempt 2",
    kill: "killed by SIGKILL",
    junk: "Error: the result document is invalid: it must be a JSON object",
    lost: expect.stringContaining("QUEUE_NOT_FOUND"),
  });
});

test.each([
  ["command", "job.sh", ["./job.sh"]],
  ["script", "job.sh", ["sh", "job.sh"]],
  ["interpreter", "job-shell", ["./job.sh"]],
])("a missing %s uses no attempt and keeps the FIFO order", async (_what, file, command) => {
  const { queue, folder, work, deadLetters } = await prepareWork(await cluster(), { isFifo: true });
  symlinkSync("/bin/sh", join(folder, "job-shell"));
  writeFileSync(join(folder, "job.sh"), "#!/usr/bin/env job-shell\ncat >>done\n", { mode: 0o755 });
  const worker = await work(["--", ...command], { PATH: `${folder}:${process.env["PATH"]}` });
  renameSync(join(folder, file), join(folder, "moved"));
  await queue.sendBatch(["a", "b", "c"].map((body) => ({ body, groupId: "g", key: body })));
  await printed(worker, "is unavailable");
  renameSync(join(folder, "moved"), join(folder, file));
  expect(await deadLetters()).toEqual({});
  expect(readFileSync(join(folder, "done"), "utf8")).toBe("abc");
});

test("SIGTERM lets the running job finish, starts no other, and leaves no process or temporary file", async () => {
  const { queue, folder, work } = await prepareWork(await cluster());
  await queue.sendBatch(["a", "b"]);
  const script = "sleep 200 & echo child $!; until test -e finish; do sleep 0.05; done";
  const worker = await work(["--concurrency", "1", "--json", ...PATIENT, ...shell(script)]);
  const child = await childOf(worker);
  worker.signal("SIGTERM");
  await printed(worker, '"event":"stopping"');
  writeFileSync(join(folder, "finish"), "");
  expect((await worker.ended()).code).toBe(0);
  await exited(child);
  expect(worker.output).toContain('"completed":1');
  expect(await queue.receive({ maxMessages: 2 })).toMatchObject([{ text: "b", attempt: 1 }]);
  expect(readdirSync(folder)).toEqual(["finish"]);
});

test("a timeout kills a command that ignores SIGTERM, and fails the attempt", async () => {
  const { queue, work, deadLetters } = await prepareWork(await cluster());
  await queue.send("a");
  await work(["--job-timeout", "100ms", ...shell("trap '' TERM; sleep 200")]);
  expect(await deadLetters()).toEqual({ a: "timed out after 100ms" });
});

test("the stop timeout ends the process group, and the job returns although its command exits with 0", async () => {
  const { queue, work } = await prepareWork(await cluster(), { attempts: 2 });
  await queue.send("a");
  const worker = await work(["--stop-timeout", "500ms", "--visibility-timeout", "5s", ...STUBBORN]);
  const child = await childOf(worker);
  worker.signal("SIGTERM");
  await exited(child);
  expect(await queue.receive({ waitMs: 20_000 })).toMatchObject([{ text: "a" }]);
});

test.each(["a cancellation", "a lost lease", "SIGKILL of the worker"])(
  "%s ends the job's whole process group",
  async (cause) => {
    const { client, queue, work } = await prepareWork(await cluster());
    const { messageId } = await queue.send("a");
    const worker = await work(["--visibility-timeout", "6s", ...STUBBORN]);
    const child = await childOf(worker);
    if (cause === "a cancellation") await queue.cancel(messageId, { running: true });
    else if (cause === "a lost lease") await client.purgeQueue(queue.name);
    else worker.signal("SIGKILL");
    await expect(exited(child)).resolves.toBeUndefined();
  },
);

test("an uncaught exception is the reason, and the history keeps its redacted stack trace", async () => {
  const { client, queue, work, deadLetters } = await prepareWork(await cluster());
  await client.setQueueAttributes(queue.name, { historyMs: 3_600_000 });
  const { messageId } = await queue.send("node");
  await queue.send("php");
  await work(shell('if [ $(cat) = php ]; then echo "$PHP"; exit 255; fi; "$NODE" -e "$SCRIPT"'), {
    NODE: process.execPath,
    SCRIPT:
      '(function charge() { throw Object.assign(new RangeError("no user"), { token: "hunter2" }) })()',
    PHP: "\nFatal error: Uncaught Exception: no user in /job.php:3\nStack trace:\n#0 {main}",
  });
  expect(await deadLetters()).toEqual({ node: "RangeError: no user", php: "Exception: no user" });
  const history = JSON.stringify(await client.explainMessage(queue.name, messageId));
  expect(history).toMatch(/at charge .*token: '…'/);
});

test.runIf(IS_LINUX).each([
  ["a closed pipe and a full disk", "3<>pipe >pipe 3<&- 2>/dev/full"],
  ["a pipe without a reader", "1<>pipe 2>&1"],
])("output to %s fails no job, and loses no reason", async (_what, redirection) => {
  const { queue, work, deadLetters } = await prepareWork(await cluster());
  await queue.sendBatch(["good", "bad"]);
  const script = `yes | head -c 500000 | tee /dev/stderr >/dev/stdout; echo last words >&2; test $(cat) = good`;
  const enter = ["sh", "-c", `mkfifo pipe; echo starting; exec "$@" ${redirection}`, "sh"];
  await work(["--job-timeout", "10m", ...shell(script)], {}, enter);
  expect(await deadLetters()).toEqual({ bad: "exit code 1: last words" });
});

/** Runs a program in a terminal, presses Ctrl-S, and closes the terminal on SIGUSR1. */
const TERMINAL = `import os, pty, signal, sys
pid, terminal = pty.fork()
if pid == 0: os.execv(sys.argv[1], sys.argv[1:])
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
os.write(terminal, bytes([19]))
print("starting", flush=True)
signal.sigwait([signal.SIGUSR1])
os.close(terminal)
print("wait status", os.waitpid(pid, 0)[1])`;

test.runIf(IS_LINUX)(
  "Ctrl-S disables no timeout, and closing the terminal stops the worker gracefully",
  async () => {
    const { queue, work, deadLetters } = await prepareWork(await cluster());
    await queue.send("a");
    const args = ["--job-timeout", "200ms", ...shell("echo waiting >&2; exec sleep 200")];
    const terminal = await work(args, {}, ["python3", "-c", TERMINAL]);
    expect(await deadLetters()).toEqual({ a: expect.stringContaining("timed out after 200ms") });
    terminal.signal("SIGUSR1");
    await terminal.ended();
    expect(terminal.stdout).toContain("wait status 0");
  },
);

test("Ctrl-Z is ignored, and two signals that arrive together let the running job finish", async () => {
  const { queue, folder, work } = await prepareWork(await cluster());
  await queue.send("a");
  const script = "echo child $$; until test -e finish; do sleep 0.05; done";
  const worker = await work([...PATIENT, ...shell(script)]);
  await childOf(worker);
  worker.signal("SIGTSTP");
  await printed(worker, "Ctrl-Z is ignored");
  for (const signal of ["SIGSTOP", "SIGINT", "SIGQUIT", "SIGCONT"] as const) worker.signal(signal);
  await printed(worker, "stopping");
  writeFileSync(join(folder, "finish"), "");
  expect((await worker.ended()).code).toBe(0);
  expect(worker.output).toContain("1 completed");
});

test("a later Ctrl-C ends the running job, and returns it without using an attempt", async () => {
  const { queue, work } = await prepareWork(await cluster(), { attempts: 2 });
  await queue.send("a");
  const worker = await work([...PATIENT, ...STUBBORN]);
  const child = await childOf(worker);
  const hasStopped = (): boolean => {
    worker.signal("SIGINT");
    return !worker.running;
  };
  await until(hasStopped, { what: "the worker to exit" });
  await exited(child);
  expect(await queue.receive({ waitMs: 20_000 })).toMatchObject([{ text: "a", attempt: 1 }]);
});

test("a SIGTERM to every process of the service uses no attempt, whatever the command's exit code", async () => {
  const { queue, work } = await prepareWork(await cluster(), { attempts: 2 });
  await queue.send("a");
  const script = "trap 'exit 1' TERM; echo child $$; while :; do sleep 0.05; done";
  const worker = await work([...PATIENT, ...shell(script)]);
  const child = await childOf(worker);
  worker.signal("SIGTERM");
  await printed(worker, "stopping");
  process.kill(Number(child), "SIGTERM");
  expect((await worker.ended()).code).toBe(0);
  expect(await queue.receive({ waitMs: 20_000 })).toMatchObject([{ text: "a", attempt: 1 }]);
});

test("a batch command fails single jobs, and a job that crashes it costs the others no attempt", async () => {
  const { queue, folder, work, deadLetters } = await prepareWork(await cluster());
  await queue.sendBatch(["a", "refuse", "b", "crash"]);
  const script = `const jobs = JSON.parse(fs.readFileSync(0));
    fs.appendFileSync("runs", jobs.map((job) => job.body) + "\\n");
    if (jobs.some((job) => job.body === "crash")) throw new RangeError("no user");
    const refused = jobs.filter((job) => job.body === "refuse");
    const outcomes = refused.map(({ messageId }) => ({ messageId, error: "refused" }));
    fs.writeFileSync(process.env.KQUEUEY_RESULT_FILE, JSON.stringify({ outcomes }));`;
  await work(["--batch", "4", "--batch-wait", "5s", "--", process.execPath, "-e", script]);
  expect(await deadLetters()).toEqual({ refuse: "failed: refused", crash: "RangeError: no user" });
  expect(readFileSync(join(folder, "runs"), "utf8")).toMatch(/^a,refuse,b,crash\n/);
});
