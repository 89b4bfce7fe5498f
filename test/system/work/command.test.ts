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
  const attributes = { traceparent: TRACEPARENT, note: "a\0\né😀" };
  const { data } = await queue.call({
    body,
    groupId: "$(id) 東京",
    attributes: { large: "x".repeat(140_000), ...attributes },
  });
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
    KQUEUEY_ATTRIBUTES_OMITTED: "1",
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

test("the exit code decides the outcome, and the end of standard error is the reason", async () => {
  const { queue, work, deadLetters } = await prepareWork(await cluster(), { attempts: 2 });
  await queue.sendBatch(["dead", "loud", "kill", "junk", "lost", "mostly unread".repeat(20_000)]);
  await work(
    shell(`case $(head -c 4) in
      dead) echo "refused in attempt $KQUEUEY_ATTEMPT" >/dev/stderr; exit 65;;
      loud) head -c 2000000 /dev/zero | tr '\\0' x >&2; echo " token=abc attempt $KQUEUEY_ATTEMPT" >&2; exit 3;;
      kill) kill -s KILL $$;;
      junk) echo '[]' >"$KQUEUEY_RESULT_FILE";;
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
  const worker = await work(["--concurrency", "1", "--json", ...shell(script)]);
  const child = await childOf(worker);
  worker.signal("SIGTERM");
  await printed(worker, '"event":"stopping"');
  writeFileSync(join(folder, "finish"), "");
  expect((await worker.ended()).code).toBe(0);
  await exited(child);
  expect(worker.output).toContain('"completed":1');
  expect(await queue.receive({ maxMessages: 2 })).toMatchObject([{ text: "b", receiveCount: 1 }]);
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
