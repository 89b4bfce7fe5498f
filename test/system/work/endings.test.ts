/** The cells of the table of endings for `kqueuey work`. Those of the client are in packages/stack/test/endings. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { shareCluster, startCluster } from "../harness/fixture.ts";
import type { Program } from "../harness/node-process.ts";
import { until } from "../harness/until.ts";
import { prepareWork, printed, type WorkFixture } from "./work-fixture.ts";

const shared = shareCluster({ nodes: 1 });

/**
 * An application of each kind. A job's body names its reaction to an interruption, which is SIGTERM or a closed
 * connection. The first run of a job waits for that, and a repeat finishes at once.
 */
const APPLICATION = `
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
const [kind, journal, outputs] = process.argv.slice(2);
const record = (line) => appendFileSync(journal, line + "\\n");
async function run(body, attempt, whenInterrupted) {
  const isRepeat = readFileSync(journal, "utf8").includes("started " + body + " ");
  const [reaction, hasOutputs] = body.split("+");
  const interrupted = new Promise((resolve) => whenInterrupted(() => reaction === "ignores" || resolve()));
  record("started " + body + " " + attempt);
  if (!isRepeat) await interrupted;
  if (isRepeat || reaction === "finishes") record("finished " + body + " ");
  const output = JSON.stringify(hasOutputs ? { send: [{ queue: outputs, body }] } : {});
  return { isOk: isRepeat || reaction !== "throws", output };
}
const onSignal = (react) => process.on("SIGTERM", react);
setInterval(() => {}, 1_000);
if (kind === "command") {
  const { isOk, output } = await run(await text(process.stdin), process.env.KQUEUEY_ATTEMPT, onSignal);
  writeFileSync(process.env.KQUEUEY_RESULT_FILE, output);
  process.exit(isOk ? 0 : 1);
} else if (kind === "post") {
  const server = createServer(async (request, response) => {
    if (request.method !== "POST") return response.end();
    const onClose = (react) => response.on("close", react);
    const { isOk, output } = await run(await text(request), request.headers["kqueuey-attempt"], onClose);
    response.writeHead(isOk ? 200 : 500).end(output);
  }).listen(0, "127.0.0.1", () => console.log(server.address().port));
} else {
  const api = "http://" + process.env.AWS_LAMBDA_RUNTIME_API + "/2018-06-01/runtime/invocation/";
  for (;;) {
    const next = await fetch(api + "next");
    const [{ body, attributes }] = (await next.json()).Records;
    const { isOk } = await run(body, attributes.ApproximateReceiveCount, onSignal);
    const path = next.headers.get("lambda-runtime-aws-request-id") + (isOk ? "/response" : "/error");
    await fetch(api + path, { method: "POST", body: "{}" });
  }
}
`;

const KINDS = ["command", "post", "lambda"] as const;
const REACTIONS = ["ignores", "returns", "throws", "finishes"];

interface Scene extends WorkFixture {
  readonly cluster: Cluster;
  readonly worker: Program;
  readonly ids: readonly string[];
  /** Starts another worker, and waits until it has repeated all jobs. */
  replace(): Promise<void>;
}

interface Row {
  readonly event: string;
  readonly flags?: readonly string[];
  act(scene: Scene): Promise<unknown>;
  /** The attempt with which each job runs again. A cancelled job does not. */
  readonly repeat: 1 | 2 | undefined;
  /** Set if the event leaves a process no time to finish its work. */
  readonly killsProcesses?: true;
}

const ROWS: readonly Row[] = [
  { event: "a timeout", flags: ["--job-timeout", "10s"], act: async () => {}, repeat: 2 },
  {
    event: "a cancellation",
    act: ({ queue, ids }) => Promise.all(ids.map((id) => queue.cancel(id, { running: true }))),
    repeat: undefined,
  },
  {
    event: "a lost lease",
    act: async ({ worker, replace }) => {
      worker.signal("SIGSTOP");
      await replace();
      worker.signal("SIGCONT");
    },
    repeat: 2,
  },
  {
    event: "an outage",
    act: async ({ cluster, worker, ids }) => {
      await cluster.kill(1);
      for (const id of ids) await printed(worker, id);
      cluster.startAll();
    },
    repeat: 1,
  },
  {
    event: "a stop",
    flags: ["--stop-timeout", "10s"],
    act: async ({ worker, replace }) => {
      worker.signal("SIGTERM");
      await worker.ended();
      await replace();
    },
    repeat: 1,
  },
  {
    event: "a kill",
    act: ({ worker, replace }) => worker.kill().then(replace),
    repeat: 2,
    killsProcesses: true,
  },
];

for (const row of ROWS) {
  test.each(KINDS)(`after ${row.event}, no unfinished job is acknowledged (%s)`, async (kind) => {
    const cluster = await (row.event === "an outage" ? startCluster({ nodes: 1 }) : shared());
    const fixture = await prepareWork(cluster, { attempts: 3 });
    const { client, queue, folder } = fixture;
    const [journal, outputs] = [join(folder, "journal"), `${queue.name}-outputs`];
    await client.createQueue(outputs);
    writeFileSync(journal, "");
    const linesOf = (prefix: string): string[] =>
      readFileSync(journal, "utf8")
        .split("\n")
        .filter((line) => line.startsWith(prefix));
    // A Lambda handler has no outputs.
    const withOutputs = kind === "lambda" ? [] : REACTIONS.map((each) => `${each}+outputs`);
    const bodies = [...REACTIONS, ...withOutputs];
    const untilStarts = (count: number) =>
      until(() => linesOf("started").length >= count, { what: `${count} starts` });
    const target = await deploy(kind, folder, [journal, outputs]);
    // A frozen worker with a free handler would receive the expired jobs again through its open poll.
    const flags = [
      "--concurrency",
      `${bodies.length}`,
      "--visibility-timeout",
      "6s",
      ...(row.flags ?? []),
    ];
    const ids = await Promise.all(bodies.map(async (body) => (await queue.send(body)).messageId));
    const worker = await fixture.work([...flags, ...target]);
    await untilStarts(bodies.length);
    const replace = async (): Promise<void> => {
      await fixture.work([...flags, ...target]);
      await untilStarts(2 * bodies.length);
    };

    await row.act({ ...fixture, cluster, worker, ids, replace });

    expect(await fixture.deadLetters()).toEqual({});
    const repeats = row.repeat === undefined ? [] : [row.repeat];
    const finishesAnyway = kind === "post" || row.killsProcesses !== true;
    for (const body of bodies) {
      const starts = [1, ...repeats].map((attempt) => `started ${body} ${attempt}`);
      expect(linesOf(`started ${body} `)).toEqual(starts);
      const finishes = repeats.length + Number(finishesAnyway && body.startsWith("finishes"));
      await expect.poll(() => linesOf(`finished ${body} `)).toHaveLength(finishes);
    }
    const sent = await client.queue(outputs).receive({ maxMessages: 100 });
    expect(sent.map(({ text }) => text).sort()).toEqual(
      repeats.flatMap(() => withOutputs.toSorted()),
    );
  });
}

test("a command that has succeeded is acknowledged, although the stop aborts its handler", async () => {
  const { queue, client, work } = await prepareWork(await shared());
  await queue.send("job");
  // The worker waits a second for the output of the process that the command leaves behind.
  const script =
    '(while kill -0 $$; do sleep 0.02; done; echo "has exited"; sleep 60) 2>/dev/null &';
  const worker = await work(["--stop-timeout", "500ms", "--", "sh", "-c", script]);
  await printed(worker, "has exited");
  worker.signal("SIGTERM");
  await worker.ended();
  expect(await client.describeQueue(queue.name)).toMatchObject({
    available: 0,
    delayed: 0,
    inFlight: 0,
  });
});

/** Returns the arguments of `kqueuey work` that name the application. */
async function deploy(
  kind: (typeof KINDS)[number],
  folder: string,
  words: readonly string[],
): Promise<string[]> {
  const file = join(folder, "application.mjs");
  writeFileSync(file, APPLICATION);
  const command = [file, kind, ...words];
  if (kind === "command") return ["--", process.execPath, ...command];
  if (kind === "lambda") return ["--lambda", "--batch", "1", "--", process.execPath, ...command];
  const server = spawn(process.execPath, command, { stdio: ["ignore", "pipe", "inherit"] });
  onTestFinished(() => void server.kill("SIGKILL"));
  const [port] = await once(server.stdout, "data");
  return ["--post", `http://127.0.0.1:${Number(String(port))}/`];
}
