/**
 * The thread that keeps leases while the program's own thread stands still. It is started from the text in
 * gen/lease-thread.ts, so that a client which was bundled into one file has it too: hence one file that imports Node's
 * modules alone, and calls over HTTP, which need nothing else.
 *
 * It knows every lease and when the program should renew it. One that the program has not renewed a little later is
 * renewed here, until the program is back or has been away for longer than anybody computes.
 *
 * It naps between two looks and reads then what it was told: woken by each poll it would take processor time from a
 * busy worker.
 */
import { type Agent, Agent as HttpAgent, request as httpRequest } from "node:http";
import { Agent as HttpsAgent, request as httpsRequest } from "node:https";
import { type MessagePort, receiveMessageOnPort, workerData } from "node:worker_threads";

/** Receipts of packed answers (`parts`, 8 bytes each, between `head` and `tail`), or handles. */
export type ThreadReceipts =
  | readonly string[]
  | { readonly head: Uint8Array; readonly parts: Uint8Array; readonly tail: Uint8Array };

/** In ms; points of time are those of `process.hrtime`, which all threads share. */
export interface LeaseTimes {
  readonly untilMs: number;
  readonly leaseMs: number;
  /** The program is taken for hung when it is away for longer. */
  readonly blockedMaxMs: number;
}

/** Leases that were granted together. */
export interface ThreadBatch extends LeaseTimes {
  readonly id: number;
  readonly queue: string;
  readonly receipts: ThreadReceipts;
}

/** A lease by its batch and its place there. */
export interface LeasePlace {
  readonly batch: number;
  readonly at: number;
}

/** What the program tells in a message; most of what begins stands on the board instead. */
export interface ToThread {
  readonly begun?: ThreadBatch;
  /** Nodes, the best first; absent: as before. */
  readonly urls?: readonly string[];
  readonly renewed?: readonly (LeasePlace & { readonly untilMs: number })[];
  /** Batches of which some leases have ended, and the places that are left. */
  readonly left?: readonly { readonly batch: number; readonly places: readonly number[] }[];
  /** Batches of which none is left. */
  readonly ended?: readonly number[];
  /** The process ends. */
  readonly leaving?: Leaving;
}

/** What is given back before the process ends, which waits for it. */
export interface Leaving {
  readonly releases: readonly Release[];
  /** An Int32: set to 1 and notified when all is done. */
  readonly done: SharedArrayBuffer;
}

/** A `ReleaseRequest` in JSON. */
export interface Release {
  readonly queue: string;
  readonly entries: readonly {
    readonly receiptHandle: string;
    readonly delayMs: number;
    readonly failure?: string;
  }[];
  readonly notBegun: boolean;
  readonly omitSuccesses: true;
}

/** What the thread tells of leases: until when they last, or that they are over. */
export interface FromThread {
  readonly leases: readonly LeasePlace[];
  readonly renewal: { readonly sentMs: number; readonly untilMs: number } | undefined;
  /** A node answered this thread, so it can keep leases. */
  readonly reaches?: true;
}

interface Batch {
  readonly terms: ThreadBatch;
  /** No lease of it ends before. */
  untilMs: number;
  /** By place; made when it is first needed, which is seldom. */
  leases: Map<number, Lease> | undefined;
}

interface Lease extends LeasePlace {
  readonly terms: ThreadBatch;
  untilMs: number;
  /** When the program should have renewed it. */
  dueMs: number;
  busy: boolean;
}

const ENTRIES_MAX = 1_000;
const PART_BYTES = 8;
const NONE = Buffer.alloc(0);
/** A lease with less than this part left should have been renewed by the program. */
const LEFT_MIN = 0.4;
/** How long a node may take to answer while the process waits to end. */
const LEAVE_TRY_MS = 1_500;
/** Between two tries to reach a node before any lease needs it. */
const PROBE_PAUSE_MS = 5_000;
/** Between two looks while no lease is so short that it needs more. */
const NAP_MS = 100;
/** The same while a node is asked: its answer is read by the event loop, so there is no nap. */
const ASKING_MS = 10;

/** What the thread is started with. */
export interface Given {
  readonly port: MessagePort;
  /** See lease-board.ts. */
  readonly board: SharedArrayBuffer;
  /** An Int32 that is not 0 from when the program wants to be heard at once; notified then. */
  readonly bell: SharedArrayBuffer;
  /** What shows the nodes who calls. */
  readonly authorization: string | undefined;
}

const { port, authorization, ...given }: Given = workerData;
const bell = new Int32Array(given.bell);
const ENDS_BYTES = 8;
const ends = new Int32Array(given.board, 0, 2);
const ring = Buffer.from(given.board, ENDS_BYTES);
const batches = new Map<number, Batch>();
const agents: Record<string, Agent> = {
  "http:": new HttpAgent({ keepAlive: true, maxSockets: 4 }),
  "https:": new HttpsAgent({ keepAlive: true, maxSockets: 4 }),
};
let urls: string[] = [];
let heardMs = nowMs();
let napMs = NAP_MS;
/** Calls under way. */
let asking = 0;
/** When a node is asked again whether this thread reaches it; never once one has answered. */
let probeMs = 0;

turn();

function turn(): void {
  for (;;) {
    const received: { message: ToThread } | undefined = receiveMessageOnPort(port);
    const told = received?.message;
    urls = [...(told?.urls ?? urls)];
    // What else the message speaks of was on the board before it.
    readBoard();
    if (told === undefined) break;
    hear(told);
  }
  look();
  if (asking > 0) {
    setTimeout(turn, ASKING_MS);
    return;
  }
  Atomics.wait(bell, 0, 0, napMs);
  // The event loop sees first which connections were closed meanwhile.
  setImmediate(turn);
}

function readBoard(): void {
  for (let at = Atomics.load(ends, 0); at !== Atomics.load(ends, 1); ) {
    const length = ring.readInt32LE(at);
    if (length > 0) begin(recordAt(at));
    at = length === 0 ? 0 : (at + length) % ring.length;
    Atomics.store(ends, 0, at);
  }
}

function recordAt(at: number): ThreadBatch {
  const texts: Buffer[] = [];
  let next = at + 48;
  for (let field = 2; field <= 5; field++) {
    const end = next + ring.readInt32LE(at + field * 4);
    // Copied: the program writes there again.
    texts.push(Buffer.from(ring.subarray(next, end)));
    next = end;
  }
  const [queue = NONE, head = NONE, parts = NONE, tail = NONE] = texts;
  return {
    id: ring.readInt32LE(at + 4),
    queue: queue.toString("latin1"),
    receipts: { head, parts, tail },
    untilMs: ring.readDoubleLE(at + 24),
    leaseMs: ring.readDoubleLE(at + 32),
    blockedMaxMs: ring.readDoubleLE(at + 40),
  };
}

function begin(begun: ThreadBatch): void {
  heardMs = nowMs();
  batches.set(begun.id, { terms: begun, untilMs: begun.untilMs, leases: undefined });
  napMs = Math.min(napMs, begun.leaseMs / 20);
  if (heardMs >= probeMs) void probe();
}

function hear({ begun, renewed = [], left = [], ended = [], ...told }: ToThread): void {
  heardMs = nowMs();
  if (begun !== undefined) begin(begun);
  for (const { batch: id, at, untilMs } of renewed) {
    const batch = batches.get(id);
    const lease = batch === undefined ? undefined : leasesOf(batch).get(at);
    if (batch === undefined || lease === undefined) continue;
    // The program may have made it shorter.
    batch.untilMs = Math.min(batch.untilMs, untilMs);
    lease.untilMs = untilMs;
    lease.dueMs = untilMs - lease.terms.leaseMs / 2;
  }
  for (const { batch: id, places } of left) {
    const batch = batches.get(id);
    if (batch === undefined) continue;
    const all = leasesOf(batch);
    batch.leases = new Map();
    for (const at of places) {
      const lease = all.get(at);
      if (lease !== undefined) batch.leases.set(at, lease);
    }
  }
  for (const id of ended) batches.delete(id);
  if (told.leaving !== undefined) void leave(told.leaving);
}

async function leave({ releases, done }: Leaving): Promise<void> {
  batches.clear();
  await Promise.all(releases.map((release) => ask("Release", release, LEAVE_TRY_MS)));
  const flag = new Int32Array(done);
  Atomics.store(flag, 0, 1);
  Atomics.notify(flag, 0);
}

function leasesOf(batch: Batch): Map<number, Lease> {
  if (batch.leases !== undefined) return batch.leases;
  const { terms } = batch;
  const { receipts, leaseMs, untilMs } = terms;
  const count = "parts" in receipts ? receipts.parts.length / PART_BYTES : receipts.length;
  const dueMs = untilMs - leaseMs / 2;
  batch.leases = new Map();
  for (let at = 0; at < count; at++) {
    batch.leases.set(at, { batch: terms.id, at, terms, untilMs, dueMs, busy: false });
  }
  return batch.leases;
}

function nowMs(): number {
  const [seconds, nanoseconds] = process.hrtime();
  return seconds * 1_000 + nanoseconds / 1e6;
}

function look(): void {
  if (batches.size === 0) {
    napMs = NAP_MS;
    return;
  }
  const now = nowMs();
  const byQueue = new Map<string, Lease[]>();
  for (const batch of batches.values()) {
    const { queue, leaseMs, blockedMaxMs } = batch.terms;
    if (now < batch.untilMs - leaseMs * LEFT_MIN) continue;
    const key = `${leaseMs} ${queue}`;
    const due = byQueue.get(key) ?? [];
    byQueue.set(key, due);
    for (const lease of leasesOf(batch).values()) {
      if (lease.busy || now < lease.untilMs - leaseMs * LEFT_MIN || now >= lease.untilMs) continue;
      if (now - Math.max(heardMs, lease.dueMs) <= blockedMaxMs) due.push(lease);
    }
  }
  for (const due of byQueue.values()) {
    for (let at = 0; at < due.length; at += ENTRIES_MAX)
      void renew(due.slice(at, at + ENTRIES_MAX));
  }
}

async function renew(due: readonly Lease[]): Promise<void> {
  const terms = due[0]?.terms;
  if (terms === undefined) return;
  const { queue, leaseMs } = terms;
  for (const lease of due) lease.busy = true;
  const sentMs = nowMs();
  const entries = due.map((lease) => {
    return { receiptHandle: handleOf(lease), visibilityTimeoutMs: leaseMs };
  });
  const answer = await ask("Extend", { queue, entries, omitSuccesses: true }, leaseMs / 5);
  for (const lease of due) lease.busy = false;
  if (answer === undefined) return;
  const others = new Map(answer.map(({ index = 0, outcome }) => [index, outcome]));
  const over = due.filter((_, at) => ["gone", "stale"].includes(others.get(at) ?? ""));
  const renewed = due.filter((_, at) => !others.has(at));
  const untilMs = sentMs + leaseMs;
  for (const lease of renewed) lease.untilMs = Math.max(lease.untilMs, untilMs);
  for (const { batch, at } of over) batches.get(batch)?.leases?.delete(at);
  tell(over, undefined);
  tell(renewed, { sentMs, untilMs });
}

function tell(leases: readonly Lease[], renewal: FromThread["renewal"]): void {
  if (leases.length === 0) return;
  const told: FromThread = { leases: leases.map(({ batch, at }) => ({ batch, at })), renewal };
  port.postMessage(told);
}

function handleOf({ at, terms }: Lease): string {
  const { receipts } = terms;
  if (!("parts" in receipts)) return receipts[at] ?? "";
  const { head, parts, tail } = receipts;
  const part = parts.subarray(at * PART_BYTES, (at + 1) * PART_BYTES);
  return Buffer.concat([head, part, tail]).toString("base64url");
}

/** What did not simply succeed; in JSON a 0 is left out. */
type Exceptions = readonly { readonly index?: number; readonly outcome?: string }[];

/** The program's own connections may go where HTTP doesn't, as through some proxies. */
async function probe(): Promise<void> {
  probeMs = heardMs + PROBE_PAUSE_MS;
  if ((await ask("ListQueues", { limit: 1 }, PROBE_PAUSE_MS)) === undefined) return;
  probeMs = Number.POSITIVE_INFINITY;
  const told: FromThread = { leases: [], renewal: undefined, reaches: true };
  port.postMessage(told);
}

/** Asks node after node; undefined when none answered. Who failed is asked last from then on. */
async function ask(
  method: "Extend" | "Release" | "ListQueues",
  body: unknown,
  patienceMs: number,
): Promise<Exceptions | undefined> {
  const timeoutMs = Math.ceil(Math.min(5_000, Math.max(250, patienceMs)));
  for (const url of [...urls]) {
    asking += 1;
    const answer = await post(
      `${url}/kqueuey.v1.QueueService/${method}`,
      JSON.stringify(body),
      timeoutMs,
    ).finally(() => {
      asking -= 1;
    });
    if (answer !== undefined) return answer;
    urls = [...urls.filter((other) => other !== url), url];
  }
  return undefined;
}

function post(url: string, body: string, timeoutMs: number): Promise<Exceptions | undefined> {
  return new Promise((resolve) => {
    const { protocol } = new URL(url);
    const request = protocol === "https:" ? httpsRequest : httpRequest;
    const call = request(url, {
      method: "POST",
      agent: agents[protocol],
      headers: {
        "content-type": "application/json",
        "content-length": Buffer.byteLength(body),
        ...(authorization === undefined ? {} : { authorization }),
      },
      signal: AbortSignal.timeout(timeoutMs),
    });
    call.on("error", () => resolve(undefined));
    call.on("response", (response) => {
      const chunks: Buffer[] = [];
      response.on("error", () => resolve(undefined));
      response.on("data", (chunk: Buffer) => chunks.push(chunk));
      response.on("end", () => {
        try {
          const { results = [] } = JSON.parse(Buffer.concat(chunks).toString());
          resolve(response.statusCode === 200 ? results : undefined);
        } catch {
          resolve(undefined);
        }
      });
    });
    call.end(body);
  });
}
