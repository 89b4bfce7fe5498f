/**
 * A builder for handwritten Raft logs, for the tests of the checkers. It applies entries to real state machines and
 * notifies checkers as a cluster would. To simulate a faulty replica, the machine can be given a different entry than
 * the checkers.
 */
import {
  ByteWriter,
  clusterTime,
  encodeUtf8,
  groupId,
  incarnation,
  logIndex,
  type NodeId,
  nodeId,
  term,
  wallTime,
} from "@kqueuey/base";
import {
  type BodyRecord,
  DEFAULT_ATTRIBUTES,
  EntryBuilder,
  encodeConfirmQueue,
  encodeCreateQueue,
  encodeExtend,
  encodeReceive,
  encodeReserveQueue,
  encodeSend,
  encodeSendFifo,
  encodeSendGrouped,
  encodeStartMove,
  encodeTombstone,
  fencingToken,
  NO_REQUEST_ID,
  type QueueAttributes,
  QueueMachine,
  queueId,
  type RequestId,
  sequence,
  TASK_ID_BYTES,
  validateCommand,
} from "@kqueuey/queue";
import type { Entry, RaftStatus } from "@kqueuey/raft";
import type { Checker, Violation } from "../../src/checkers/checker.ts";
import type { NodeView } from "../../src/cluster/observer.ts";
import { crc32, digest16 } from "../../src/digests.ts";
import type { History } from "../../src/history/history.ts";
import { requestKeyOf } from "../../src/workload/request-ids.ts";

const GROUP = groupId(0);

/** Returns the bytes that `write` produces. */
export function encode(write: (writer: ByteWriter) => void): Uint8Array {
  const writer = new ByteWriter();
  write(writer);
  return writer.take();
}

/** Builds a request id and its key from a number. */
export function requestId(number: number): { readonly id: RequestId; readonly key: string } {
  const hash = new Uint8Array(16).fill(number);
  return { id: { kind: "hash", hash }, key: requestKeyOf(hash) };
}

/** Builds the commands that create queue `id`. Queues must be created in id order, starting at 1. */
export function creation(
  id: number,
  name: string,
  changes: Partial<QueueAttributes> = {},
): Uint8Array[] {
  const attributes = { ...DEFAULT_ATTRIBUTES, visibilityTimeoutMs: 1_000, ...changes };
  const fields = { name, attributes, extra: new Map(), tags: new Map() };
  const on = { requestId: NO_REQUEST_ID, queueId: queueId(id) };
  return [
    encode((to) => encodeReserveQueue(to, { requestId: NO_REQUEST_ID, group: GROUP, ...fields })),
    encode((to) => encodeCreateQueue(to, { ...on, placement: 1, ...fields })),
    encode((to) => encodeConfirmQueue(to, on)),
  ];
}

/** Builds a send of one message to queue 1. */
export function send(
  body: string,
  options: { delayMs?: number; request?: number } = {},
): Uint8Array {
  const message = { ...recordOf(body), delayMs: options.delayMs };
  const id = options.request === undefined ? NO_REQUEST_ID : requestId(options.request).id;
  const command = { requestId: id, queueId: queueId(1), messages: [message] };
  return encode((to) => encodeSend(to, command, crc32));
}

function recordOf(body: string): BodyRecord {
  return {
    sentAtMs: wallTime(1),
    bodyMd5: new Uint8Array(16),
    sender: "",
    traceHeader: undefined,
    attributes: [],
    body: encodeUtf8(body),
  };
}

/** Builds a send to FIFO queue 1. Each body is also its own deduplication id. */
export function sendFifo(bodies: readonly string[], group = "g"): Uint8Array {
  const messages = bodies.map((body) => ({
    ...recordOf(body),
    groupKey: keyOf(group),
    deduplicationKey: keyOf(body),
  }));
  const command = { requestId: NO_REQUEST_ID, queueId: queueId(1), messages };
  return encode((to) => encodeSendFifo(to, command, crc32));
}

/** Builds a send to standard queue 1 from a map of bodies to optional message groups. */
export function sendGrouped(groups: Readonly<Record<string, string | undefined>>): Uint8Array {
  const messages = Object.entries(groups).map(([body, group]) => ({
    ...recordOf(body),
    groupKey: group === undefined ? undefined : keyOf(group),
  }));
  const command = { requestId: NO_REQUEST_ID, queueId: queueId(1), messages };
  return encode((to) => encodeSendGrouped(to, command, crc32));
}

function keyOf(name: string): Uint8Array {
  return digest16(encodeUtf8(name));
}

/** Builds a receive, by default of up to ten messages from queue 1. */
export function receive(
  options: {
    queue?: number;
    request?: number;
    limit?: number;
    attempt?: string;
    inFlightMax?: number;
  } = {},
): Uint8Array {
  const id = options.request === undefined ? NO_REQUEST_ID : requestId(options.request).id;
  const command = {
    requestId: id,
    queueId: queueId(options.queue ?? 1),
    limit: options.limit ?? 10,
    maxBytes: 1_000_000,
    inFlightMax: options.inFlightMax,
    attemptKey: options.attempt === undefined ? undefined : keyOf(options.attempt),
  };
  return encode((to) => encodeReceive(to, command));
}

/** Builds a tombstone for the message of queue 1 with sequence number `at`. */
export function tombstone(at: number, token: number, request?: number): Uint8Array {
  const id = request === undefined ? NO_REQUEST_ID : requestId(request).id;
  const leases = [{ sequence: sequence(at), token: fencingToken(token) }];
  return encode((to) => encodeTombstone(to, { requestId: id, queueId: queueId(1), leases }));
}

/** Builds an extension that ends the lease `ms` from now, even if it has already expired. */
export function extend(at: number, token: number, ms: number): Uint8Array {
  const leases = [{ sequence: sequence(at), token: fencingToken(token), ms }];
  const fields = { requestId: NO_REQUEST_ID, queueId: queueId(1) };
  return encode((to) => encodeExtend(to, { ...fields, leases, revives: true }));
}

/** Builds the start of a move task, to queue `to` or back to each message's source queue. */
export function startMove(
  from: number,
  options: { to?: number; perSecond?: number; task?: number } = {},
): Uint8Array {
  const { to, perSecond, task = 1 } = options;
  const fields = { requestId: NO_REQUEST_ID, queueId: queueId(from) };
  const destination = to === undefined ? undefined : queueId(to);
  const taskId = new Uint8Array(TASK_ID_BYTES).fill(task);
  return encode((writer) => encodeStartMove(writer, { ...fields, taskId, destination, perSecond }));
}

/** Builds a log entry of commands with cluster time `atMs`. */
export function entryAt(
  index: number,
  atMs: number,
  commands: readonly Uint8Array[],
  inTerm = 1,
): Entry {
  const builder = new EntryBuilder();
  for (const command of commands) {
    const valid = validateCommand(command);
    builder.append(command, valid.ok ? valid.operations : 1);
  }
  const stamp = { clusterTimeMs: clusterTime(atMs), wallTimeMs: wallTime(1_000) };
  const data = builder.finish(stamp);
  return { index: logIndex(index), term: term(inTerm), kind: "commands", data };
}

const STATUS: RaftStatus = {
  id: nodeId(1),
  incarnation: incarnation(1),
  probation: false,
  role: "follower",
  term: term(1),
  vote: 0,
  voteIsDurable: true,
  leader: 0,
  commit: logIndex(0),
  applied: logIndex(0),
  firstIndex: logIndex(1),
  lastIndex: logIndex(1_000_000),
  durable: logIndex(0),
  bootLastIndex: logIndex(0),
  membership: {
    members: [1, 2, 3].map((id) => ({
      id: nodeId(id),
      incarnation: incarnation(1),
      role: "voter" as const,
    })),
    outgoing: [],
    lastIncarnation: incarnation(1),
  },
  membershipCommitted: true,
  amnesiacs: [],
  transferTo: 0,
  tailBytes: 0,
  uncommittedBytes: 0,
  peers: [],
};

/** Returns the Raft status of a follower in a three-node cluster, with `changes` applied. */
export function statusOf(changes: Partial<RaftStatus> = {}): RaftStatus {
  return { ...STATUS, ...changes };
}

/** Drives a set of state machines and the checkers that observe them. */
export class LogBuilder {
  readonly #checkers: readonly Checker[];
  readonly #restarts = new Map<number, number>();
  readonly #machines = new Map<NodeId, QueueMachine>();
  #index = 0;

  constructor(checkers: readonly Checker[]) {
    this.#checkers = checkers;
  }

  /** Applies an entry on node 1 at cluster time `atMs`. */
  apply(atMs: number, ...commands: Uint8Array[]): this {
    this.#index += 1;
    return this.applyAt(1, entryAt(this.#index, atMs, commands));
  }

  /** Applies `entry` on a node and reports `reported` to the checkers. */
  applyAt(id: number, entry: Entry, reported: Entry = entry): this {
    const node = nodeId(id);
    const machine = this.machine(id);
    machine.apply(entry.index, entry.data, undefined);
    for (const checker of this.#checkers) checker.applied?.({ id: node }, reported, machine);
    return this;
  }

  /** Skips an entry that is not meant for the state machine, such as a no-op. */
  skip(id: number, entry: Entry): this {
    const machine = this.machine(id);
    machine.skip(entry.index);
    for (const checker of this.#checkers) checker.applied?.({ id: nodeId(id) }, entry, machine);
    return this;
  }

  machine(id: number): QueueMachine {
    const node = nodeId(id);
    let machine = this.#machines.get(node);
    if (machine === undefined) {
      machine = new QueueMachine({ group: GROUP });
      this.#machines.set(node, machine);
    }
    return machine;
  }

  view(id: number, changes: Partial<RaftStatus> = {}): NodeView {
    const status = statusOf({ id: nodeId(id), ...changes });
    return {
      id: nodeId(id),
      process: 1 + (this.#restarts.get(id) ?? 0),
      replica: {
        machine: this.machine(id),
        role: { role: status.role, leader: status.leader, term: status.term },
        raft: { status: () => status },
      },
    };
  }

  /** Reports a step of a node, after which its Raft status has `changes`. */
  step(id: number, nowMs: number, changes: Partial<RaftStatus> = {}): this {
    for (const checker of this.#checkers) checker.stepped?.(this.view(id, changes), nowMs);
    return this;
  }

  /** Reports a restart of the node. */
  start(id: number): this {
    this.#restarts.set(id, 1 + (this.#restarts.get(id) ?? 0));
    for (const checker of this.#checkers) checker.started?.(nodeId(id));
    return this;
  }

  /** Ends the run and returns the descriptions of all violations. */
  end(history: History): string[] {
    const nodes = [...this.#machines.keys()].map((id) => this.view(id));
    for (const checker of this.#checkers) checker.ended?.({ drained: true, nodes, history });
    return this.#checkers.flatMap((checker) => checker.violations.map(textOf));
  }
}

function textOf(violation: Violation): string {
  return violation.what;
}
