/**
 * The table of what one job takes from a node's memory budget. Each row stores jobs in an in-process node with the
 * default settings, and reads the meter by which a node decides to refuse sends. The node has a seed and virtual time,
 * and the meter computes its figures from the state, so every run gives the same table.
 */
import { assert, encodeUtf8, must } from "../../packages/base/src/index.ts";
import { defaultAttempts } from "../../packages/contract/src/index.ts";
import { ATTEMPTS_MAX } from "../../packages/queue/src/format/limits.ts";
import type { CallContext, NewMessage } from "../../packages/server/src/broker/broker.ts";
import { CallAborter } from "../../packages/server/src/broker/call-signal.ts";
import { stateBudget } from "../../packages/server/src/host/memory.ts";
import { MemoryCluster } from "../../packages/server/src/testing/memory-cluster.ts";
import { testEngineConfig } from "../../packages/server/src/testing/memory-node.ts";
import { count, table } from "./markdown.ts";

/** The options of the job with this index. */
type Options = (index: number) => Partial<NewMessage>;

/** Metered memory in bytes, and the part of it that is on the JavaScript heap. */
interface Usage {
  readonly bytes: number;
  readonly heapBytes: number;
}

const GIB = 2 ** 30;
const HOUR_MS = 3_600_000;
const NODE_GIB = [1, 2, 4];
/** The part of the budget from which a single queue refuses sends. */
const USABLE_PART = 0.8;
/** The jobs of one round, which fill one page of the index. */
const JOBS = 512;
const QUEUE = "jobs";
const ATTEMPTS = must(defaultAttempts(false), "a standard queue has default attempts");

const ROWS: Readonly<Record<string, (node: MeteredNode) => Promise<unknown>>> = {
  "A waiting job": (node) => node.send(),
  "A waiting job with a time to live": (node) => node.send(() => ({ job: { ttlMs: HOUR_MS } })),
  "A waiting job with a priority": (node) => node.send(() => ({ job: { priority: "high" } })),
  "A delayed job": (node) => node.send(() => ({ delayMs: HOUR_MS })),
  "A job in a slot": (node) => node.send((at) => ({ job: { slot: `document-${at}` } })),
  "A message group with one job": (node) => node.send((at) => ({ groupId: `tenant-${at}` })),
  "A job that awaits its first retry": (node) => node.sendAndFail(1),
  [`A job that awaits a retry after ${ATTEMPTS_MAX} or more failures`]: (node) =>
    node.sendAndFail(ATTEMPTS_MAX),
  [`A dead letter after ${ATTEMPTS} attempts`]: (node) => node.sendAndFail(ATTEMPTS),
  "A parent that awaits its children": (node) => node.send(() => ({ job: { children: 10 } })),
  "A waiting child": (node) => node.sendChildren(),
};

/** Measures every row, and returns the table. */
export async function memoryTable(): Promise<string> {
  const rows: string[][] = [];
  for (const [name, store] of Object.entries(ROWS)) {
    const node = new MeteredNode();
    await node.createQueue();
    // The first round pays for the structures that a queue has only once.
    await store(node);
    const before = node.usage();
    await store(node);
    const after = node.usage();
    const each = {
      bytes: (after.bytes - before.bytes) / JOBS,
      heapBytes: Math.max(0, after.heapBytes - before.heapBytes) / JOBS,
    };
    assert(each.bytes > 0, "stored jobs take memory");
    rows.push([name, ...[each.bytes, ...NODE_GIB.map((gib) => capacity(each, gib))].map(rounded)]);
  }
  return table(["Stored item", "Bytes", ...NODE_GIB.map((gib) => `Fit in ${gib} GiB`)], rows);
}

/** One node with one queue. */
class MeteredNode {
  readonly #cluster = new MemoryCluster();
  readonly #context: CallContext = { principal: "docs", signal: new CallAborter() };
  #sent = 0;

  constructor() {
    const cluster = this.#cluster;
    // A node updates its meters only if it has a budget.
    cluster.crash(cluster.node);
    cluster.restart(cluster.node, {
      limits: { ...testEngineConfig(1, 1).limits, memoryBytesMax: GIB },
    });
    cluster.advanceUntil("the node serves calls", () => cluster.isServing);
  }

  async createQueue(): Promise<void> {
    const options = { attributes: {}, extra: {}, tags: {}, isNative: true };
    await this.#finish(this.#cluster.broker.createQueue(this.#context, QUEUE, options));
  }

  /** Sends a batch of jobs, and returns the id of the first one. */
  async send(options: Options = () => ({}), jobs = JOBS): Promise<string> {
    const batch = Array.from({ length: jobs }, () => ({
      body: encodeUtf8("job"),
      attributes: [],
      ...options(this.#sent++),
    }));
    const results = await this.#finish(this.#cluster.broker.send(this.#context, QUEUE, batch));
    const [first] = results.map((result) => {
      if (!result.ok) throw result.error;
      return result.messageId;
    });
    return must(first, "a send has a result");
  }

  async sendChildren(): Promise<void> {
    const id = await this.send(() => ({ job: { children: JOBS } }), 1);
    const first = this.#sent;
    await this.send((at) => ({ job: { parent: { queue: QUEUE, id, index: at - first } } }));
  }

  /** Sends jobs and fails each several times. Those that have attempts left then wait for an hour. */
  async sendAndFail(failures: number): Promise<void> {
    const { broker } = this.#cluster;
    const options = { maxMessages: JOBS, waitMs: 0, visibilityTimeoutMs: HOUR_MS };
    await this.send();
    for (let attempt = 1; attempt <= failures; attempt++) {
      const delivery = await this.#finish(broker.receive(this.#context, QUEUE, options));
      const releases = delivery.messages.map(({ receiptHandle }, at) => ({
        receiptHandle,
        delayMs: attempt === failures && failures < ATTEMPTS ? HOUR_MS : 0,
        failure: apiError((this.#sent + at) * ATTEMPTS + attempt),
      }));
      delivery.written();
      assert(releases.length === JOBS, "every job is delivered");
      const results = await this.#finish(broker.release(this.#context, QUEUE, releases));
      assert(
        results.every(({ ok }) => ok),
        "every job is released",
      );
    }
  }

  /** Returns the memory of the backlog, once dead letters have arrived and the meters have been updated. */
  usage(): Usage {
    this.#cluster.advance(3_000);
    const totals = [...this.#cluster.node.engine.replicas()].map(
      ({ machine }) => machine.meter.totals,
    );
    return {
      bytes: totals.reduce((sum, { backlog }) => sum + backlog, 0),
      heapBytes: totals.reduce((sum, { heap }) => sum + heap, 0),
    };
  }

  /** Advances the time until a call completes. */
  async #finish<T>(call: Promise<T>): Promise<T> {
    const ended = Promise.allSettled([call]).then(() => true);
    const turn = (): Promise<boolean> => new Promise((resolve) => setImmediate(resolve, false));
    while (!(await Promise.race([ended, turn()]))) this.#cluster.advance(10);
    return call;
  }
}

/** Returns a typical error of an HTTP API, which has about 200 bytes and a request id that no other error has. */
function apiError(number: number): string {
  const id = (Math.imul(number, 0x9e37_79b1) >>> 0).toString(16).padStart(8, "0");
  const error = {
    type: "invalid_request_error",
    code: "resource_missing",
    message: "The customer does not exist in this account.",
    request_id: `req_${id}${id}`,
  };
  return `Request failed with status code 422: ${JSON.stringify({ error })}`;
}

/** Returns how many items fit before sends are refused. In a container, Node.js limits the heap to half the memory. */
function capacity(each: Usage, gib: number): number {
  const budget = stateBudget({ processBytes: gib * GIB, heapBytes: (gib * GIB) / 2 });
  return USABLE_PART * Math.min(budget.totalBytes / each.bytes, budget.heapBytes / each.heapBytes);
}

/** Formats a figure with two significant digits. */
function rounded(value: number): string {
  const figure = Number(value.toPrecision(2));
  return figure < 1_000_000 ? count(figure) : `${figure / 1_000_000} million`;
}
