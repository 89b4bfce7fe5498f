/**
 * Runs collections of 300 documents on a secured cluster. A stage in Python finds the 100 chunks of each document, and
 * adds them to the collection's flow. The first collection survives the loss of processes and has a corrupt document,
 * and the second is cancelled halfway.
 */
import { join } from "node:path";
import { type ClusterClient, createClient } from "@kqueuey/client";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import { ADMIN, SECURED } from "../cluster/secured-cluster.ts";
import { browserPath, NO_BROWSER, openBrowser, visit } from "../console/browser.ts";
import type { Cluster } from "../harness/cluster.ts";
import { startCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";
import { freePorts } from "../harness/ports.ts";
import { until } from "../harness/until.ts";
import type { ClientProgram } from "../sdk/client-program.ts";
import { clientEnv, startProgram } from "../sdk/scenario.ts";
import { requireTool } from "../tools/cache.ts";
import { sourceFolder, TOOLS } from "../tools/catalogue.ts";

const DOCUMENTS = 300;
const CHUNKS_PER_DOCUMENT = 100;
const CHUNKS = DOCUMENTS * CHUNKS_PER_DOCUMENT;
const CORRUPT_DOCUMENT = 123;
/** Each document has the place of its job in `parse`, and that of the parent which this job sends. */
const PLACES = 2 * DOCUMENTS;
const QUEUES = ["collections", "parse", "documents", "chunks"];
const PATIENCE = { timeoutMs: 480_000, intervalMsMin: 200 };

test("a collection finds its chunks at run time and runs once, and no parent of a cancelled one runs", {
  timeout: 900_000,
}, async ({ skip }) => {
  if (browserPath === undefined) skip(NO_BROWSER);
  const python = join(requireTool(TOOLS.boto3, skip), "bin", "python");
  const cluster = await startCluster(SECURED);
  await using client = createClient({
    endpoints: cluster.endpoints,
    accessKey: ADMIN,
    timeoutMs: 60_000,
  });
  const attributes = {
    attempts: 100,
    visibilityTimeoutMs: 10_000,
    retry: { initialMs: 200, maxMs: 2_000 },
  };
  for (const name of QUEUES) await client.createQueue(name, { attributes });
  const collections = client.queue("collections");
  const application = new Application(cluster, python);

  // The first producer dies when some of its documents are stored, and the second one repeats its call.
  const producer = application.node("send", "first", DOCUMENTS, DOCUMENTS / 2);
  const stored = async (): Promise<number> => (await client.describeQueue("parse")).available;
  await until(async () => (await stored()) > 0, { what: "the first documents" });
  producer.kill();
  await producer.ended();
  expect(await stored()).toBeLessThan(DOCUMENTS);
  const first = await application.send("first");
  expect(await stored()).toBe(DOCUMENTS);

  application.replaceWorker();
  await application.replaceParser(CORRUPT_DOCUMENT);
  await application.awaitChunks("first", CHUNKS / 5);
  await application.replaceParser(CORRUPT_DOCUMENT);
  await application.awaitChunks("first", (2 * CHUNKS) / 5);
  application.replaceWorker();
  await application.awaitChunks("first", (3 * CHUNKS) / 5);
  const leader = await cluster.leader({ queue: "collections" });
  await cluster.kill(leader);
  await cluster.leader({ queue: "collections" });
  cluster.start(leader);
  await until(() => cluster.ready(leader), { what: "the killed node to catch up" });

  await application.awaitChunks("first", CHUNKS - CHUNKS_PER_DOCUMENT);
  await expect
    .poll(async () => (await collections.result(first)).children)
    .toEqual({
      total: PLACES - 1,
      done: PLACES - 2,
      failed: 1,
      pending: 0,
      failedIndexes: [CORRUPT_DOCUMENT],
    });
  expect(application.printed("collection")).toEqual([]);
  await application.replaceParser();
  await redriveInBrowser(cluster, first);
  await awaitEmptyQueues(client);
  expect(application.printed("collection")).toEqual([`first has ${PLACES} of ${PLACES}`]);
  expect(new Set(application.printed("chunk first")).size).toBe(CHUNKS);
  const complete = (doc: number) => `${doc} has ${CHUNKS_PER_DOCUMENT} of ${CHUNKS_PER_DOCUMENT}`;
  expect(new Set(application.printed("document first"))).toEqual(
    new Set(Array.from({ length: DOCUMENTS }, (_, doc) => complete(doc))),
  );

  // The worker postpones one chunk of each document, so every parent that runs would run on incomplete work.
  application.replaceWorker("second");
  const second = await application.send("second");
  await application.awaitChunks("second", CHUNKS / 2);
  expect(await collections.cancel(second, { descendants: true })).toBe("cancelled");
  // A chunk whose send has overlapped the cancellation may still be stored.
  application.replaceWorker();
  await awaitEmptyQueues(client);
  expect(new Set(application.printed("chunk second")).size).toBeLessThan(CHUNKS - DOCUMENTS);
  expect(application.printed("document second")).toEqual([]);
  expect(application.printed("collection")).toHaveLength(1);
});

/** Starts and kills the processes of the application, and collects what its workers print. */
class Application {
  readonly #cluster: Cluster;
  readonly #python: string;
  readonly #env: Readonly<Record<string, string>>;
  readonly #workers: ClientProgram[] = [];
  #parser: (ClientProgram | Program)[] = [];

  constructor(cluster: Cluster, python: string) {
    this.#cluster = cluster;
    this.#python = python;
    this.#env = {
      KQUEUEY_ENDPOINT: cluster.endpoints.join(),
      KQUEUEY_ACCESS_KEY: `${ADMIN.id}:${ADMIN.secret}`,
    };
  }

  node(...args: readonly (string | number)[]): ClientProgram {
    const command = [process.execPath, "flow.mjs", ...args.map(String)];
    return startProgram(command, { cwd: sourceFolder("work"), env: this.#env });
  }

  /** Sends a collection and returns its id. */
  async send(collection: string): Promise<string> {
    const producer = this.node("send", collection, DOCUMENTS);
    expect(await producer.ended()).toBe(0);
    return producer.output.trim();
  }

  replaceWorker(...heldCollection: readonly string[]): void {
    this.#workers.at(-1)?.kill();
    this.#workers.push(this.node("work", ...heldCollection));
  }

  /** Kills the Python server and its `kqueuey work`, which interrupts their joins, and starts new ones. */
  async replaceParser(...corruptDocument: readonly number[]): Promise<void> {
    for (const program of this.#parser) await program.kill();
    const [port] = await freePorts(1);
    const args = [port, this.#cluster.endpoints.join(), CHUNKS_PER_DOCUMENT, ...corruptDocument];
    const server = startProgram([this.#python, "flow.py", ...args.map(String)], {
      cwd: sourceFolder("work"),
      env: {
        ...clientEnv(this.#cluster.url(1)),
        AWS_ACCESS_KEY_ID: ADMIN.id,
        AWS_SECRET_ACCESS_KEY: ADMIN.secret,
      },
    });
    await server.waitForLine("listening");
    const flags = ["--post", `http://127.0.0.1:${port}/`, "--concurrency", "5"];
    const worker = new Program(["work", "parse", ...flags], { env: this.#env });
    onTestFailed(() => console.log(worker.output.slice(-4_000)));
    onTestFinished(() => worker.kill());
    this.#parser = [server, worker];
  }

  /** Returns the rest of each line that a worker has begun with `prefix`. */
  printed(prefix: string): string[] {
    const pattern = new RegExp(`(?<=^${prefix} ).*$`, "gm");
    return this.#workers.flatMap(({ output }) => output.match(pattern) ?? []);
  }

  async awaitChunks(collection: string, count: number): Promise<void> {
    const finished = (): number => new Set(this.printed(`chunk ${collection}`)).size;
    await until(() => finished() >= count, {
      what: () => `${count} chunks of ${collection}, of which ${finished()} have finished`,
      ...PATIENCE,
    });
  }
}

async function redriveInBrowser(cluster: Cluster, id: string): Promise<void> {
  await using browser = await openBrowser();
  const url = `${cluster.url(1)}/console/queues/collections/messages/${id}`;
  const { page, errors } = await visit(browser, url);
  await page.getByLabel("Access key id").fill(ADMIN.id);
  await page.getByLabel("Secret").fill(ADMIN.secret);
  await page.getByRole("button", { name: "Sign in", exact: true }).click();
  const panel = page.getByRole("region", { name: "Unfinished children" });
  await panel.getByText("dead letter", { exact: true }).first().waitFor();
  await panel.getByRole("button", { name: "Redrive children" }).click();
  await page.getByText("1 dead letter redriven").waitFor();
  expect(errors).toEqual([]);
}

/** A waiting parent counts as delayed, so this also waits until every parent has run or is gone. */
async function awaitEmptyQueues(client: ClusterClient): Promise<void> {
  for (const name of QUEUES) {
    await expect
      .poll(() => client.describeQueue(name), { timeout: 120_000, interval: 200 })
      .toMatchObject({ available: 0, inFlight: 0, delayed: 0 });
    expect((await client.peekMessages(name, { state: "dead" })).messages).toEqual([]);
  }
}
