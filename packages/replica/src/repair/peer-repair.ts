/**
 * Repairs corrupt log entries and message bodies from other replicas. A request goes to all members of the group at
 * once and is repeated to those that have not responded. The first response that passes verification is used.
 */
import type { GroupId, LogIndex, MonotonicMs, NodeId, Random } from "@kqueuey/base";
import { monotonic } from "@kqueuey/base";
import { majoritySize } from "@kqueuey/raft";
import type { RepairPeers, RepairRequest, RepairSource } from "@kqueuey/storage";
import type { PeerLinks } from "../links/peer-links.ts";
import { isRepairFrame } from "../wire/frame.ts";
import type { RepairMessage } from "../wire/repair-message.ts";

/** How long to wait for a silent peer, unless the node cannot run without the data. */
const TIMEOUT_MS = 3_000;
/** A request for required data never times out. The wait is logged at growing intervals, up to this one. */
const TIMEOUT_MS_MAX = 60_000;
/** The retry interval, because a message may be lost or the peer may still be starting. */
const RETRY_MS = 500;
/** The minimum interval between log messages about repairs. */
const LOG_INTERVAL_MS = 1_000;
/** Each process starts its request serials at a random multiple of this. All serials stay below 2^53. */
const SERIALS_PER_PROCESS = 2 ** 20;

/** The collaborators of {@link PeerRepair}. */
export interface PeerRepairDeps {
  readonly random: Random;
  readonly links: Pick<PeerLinks, "isReceiving">;
  /** Returns the group's other members, or all other nodes while its members are unknown. */
  peers(group: GroupId): readonly NodeId[];
  /** Returns true if the group was abandoned before it held any queue, so that its data is not needed. */
  isAbandoned(group: GroupId): boolean;
  /** Returns true if peers can rely on this replica's claim that it lacks `entry`. See voter-readiness.ts. */
  hasIntactLog(group: GroupId, entry: LogIndex): boolean;
  send(to: NodeId, group: GroupId, message: RepairMessage): void;
  /** Schedules `task` for the engine's next run. */
  later(task: () => void): void;
  log(
    level: "info" | "warn" | "error",
    event: string,
    fields: Readonly<Record<string, string | number>>,
  ): void;
}

interface PendingRepair extends RepairRequest {
  readonly group: GroupId;
  /** The peers that have not responded yet. */
  readonly open: Set<NodeId>;
  /** The peers that lack the data and do not need it. */
  readonly notNeededBy: Set<NodeId>;
  /** The peers on which the data is also lost. */
  readonly lost: Set<NodeId>;
  readonly done: (bytes: Uint8Array | undefined) => void;
  timeoutMs: number;
  /** Set on the next tick, because the last tick may be long past if the process was paused. */
  deadlineMs: number | undefined;
  retryAtMs: number;
}

/** Sends this node's repair requests and serves those of its peers. */
export class PeerRepair {
  readonly #deps: PeerRepairDeps;
  readonly #sources = new Map<GroupId, RepairSource>();
  readonly #pending = new Map<number, PendingRepair>();
  /** For each group, the peers that let a request time out. Later requests do not wait for them. */
  readonly #silent = new Map<GroupId, Set<NodeId>>();
  /** The serial of the last request. */
  #serial: number;
  #nowMs: MonotonicMs = monotonic(0);
  #repaired = 0;
  #lost = 0;
  #where = "";
  #loggedAtMs = Number.NEGATIVE_INFINITY;

  constructor(deps: PeerRepairDeps) {
    this.#deps = deps;
    // A response to this node's previous process may still be in flight. If serials were reused, its bytes could pass
    // verification although they belong to another message.
    this.#serial = deps.random.nextU32() * SERIALS_PER_PROCESS;
  }

  /** Returns the repair interface for one group's store. */
  of(group: GroupId): RepairPeers {
    return {
      fetch: (request, done) => this.#request(group, request, done),
      serveFrom: (source) => this.#sources.set(group, source),
    };
  }

  /** Stops serving a group that was dropped from this node, and ends its requests. */
  forget(group: GroupId): void {
    this.#sources.delete(group);
    this.#silent.delete(group);
    for (const [serial, repair] of this.#pending) {
      if (repair.group !== group) continue;
      this.#pending.delete(serial);
      this.#deps.later(() => repair.done(undefined));
    }
  }

  /** Handles timeouts and retries, and logs a summary of recent repairs. */
  tick(nowMs: MonotonicMs): void {
    this.#nowMs = nowMs;
    for (const [serial, repair] of this.#pending) {
      if (this.#isResponseArriving(repair)) {
        repair.deadlineMs = undefined;
        repair.retryAtMs = nowMs + RETRY_MS;
      }
      repair.deadlineMs ??= nowMs + repair.timeoutMs;
      if (nowMs >= repair.deadlineMs) this.#onTimeout(repair);
      if (this.#failIfUnrepairable(serial, repair)) continue;
      if (nowMs >= repair.retryAtMs) this.#send(serial, repair);
    }
    if (this.#repaired + this.#lost > 0 && nowMs - this.#loggedAtMs >= LOG_INTERVAL_MS)
      this.#logSummary();
  }

  /** A peer whose response is crossing a slow link is not silent, however long the response takes. */
  #isResponseArriving({ open }: PendingRepair): boolean {
    return [...open].some((peer) => this.#deps.links.isReceiving(peer, isRepairFrame));
  }

  /** Explains to an operator which required data is also lost on other nodes, or returns undefined if none is. */
  whyStuck(): string | undefined {
    for (const repair of this.#pending.values()) {
      if (repair.isRequired && repair.lost.size > 0) return this.#describe(repair);
    }
    return undefined;
  }

  /** Retries all open requests immediately, because `peer` has become available. */
  peerAvailable(peer: NodeId): void {
    for (const silent of this.#silent.values()) silent.delete(peer);
    for (const repair of this.#pending.values()) {
      repair.retryAtMs = this.#nowMs;
      // Its disk may have been restored meanwhile.
      if (repair.lost.has(peer)) repair.open.add(peer);
    }
  }

  /** Serves a peer's repair request, or handles its response to one of this node's. */
  onMessage(from: NodeId, group: GroupId, message: RepairMessage): void {
    this.#silent.get(group)?.delete(from);
    if (message.kind === "response") {
      this.#onResponse(from, group, message);
      return;
    }
    const { serial, target } = message;
    if (this.#deps.isAbandoned(group)) {
      this.#deps.send(from, group, { kind: "response", serial, data: undefined });
      return;
    }
    // A node that has not read its log yet does not respond, and the peer retries.
    this.#sources.get(group)?.(target, (found) => {
      // A wiped node lacks all data. It must not report the data as "not needed", or the peer could discard the last
      // copy.
      const isLost = found === undefined && !this.#deps.hasIntactLog(group, target.entry);
      const data = isLost ? "lost" : found;
      this.#deps.send(from, group, { kind: "response", serial, data });
    });
  }

  #request(group: GroupId, request: RepairRequest, done: PendingRepair["done"]): void {
    this.#serial += 1;
    const serial = this.#serial;
    const repair: PendingRepair = {
      ...request,
      group,
      open: new Set(this.#deps.peers(group)),
      notNeededBy: new Set(),
      lost: new Set(),
      done,
      timeoutMs: TIMEOUT_MS,
      deadlineMs: undefined,
      retryAtMs: Number.POSITIVE_INFINITY,
    };
    this.#pending.set(serial, repair);
    this.#deps.later(() => {
      // The list of members may have been loaded from the data directory during this event-loop iteration.
      for (const peer of this.#deps.peers(group)) repair.open.add(peer);
      this.#send(serial, repair);
      // A tick may have ended the request already.
      if (this.#pending.has(serial)) this.#failIfUnrepairable(serial, repair);
    });
  }

  #send(serial: number, repair: PendingRepair): void {
    repair.retryAtMs = this.#nowMs + RETRY_MS;
    const { group, target } = repair;
    for (const to of repair.open) {
      this.#deps.send(to, group, { kind: "request", serial, target });
    }
  }

  #onResponse(
    from: NodeId,
    group: GroupId,
    { serial, data }: Extract<RepairMessage, { kind: "response" }>,
  ): void {
    const repair = this.#pending.get(serial);
    if (repair?.group !== group) return;
    repair.open.delete(from);
    if (data === undefined) repair.notNeededBy.add(from);
    if (data === "lost") repair.lost.add(from);
    else repair.lost.delete(from);
    if (data instanceof Uint8Array && repair.isValid(data)) this.#end(serial, repair, data);
    else this.#failIfUnrepairable(serial, repair);
  }

  /** Handles a timeout. For required data, it logs the wait and asks every peer again that may yet have the data. */
  #onTimeout(repair: PendingRepair): void {
    const { group, open, notNeededBy, where, isRequired } = repair;
    const silent = this.#silent.get(group) ?? new Set();
    this.#silent.set(group, silent);
    for (const peer of open) {
      silent.add(peer);
    }
    if (!isRequired) return;
    repair.timeoutMs = Math.min(2 * repair.timeoutMs, TIMEOUT_MS_MAX);
    repair.deadlineMs = this.#nowMs + repair.timeoutMs;
    for (const peer of this.#deps.peers(group)) if (!notNeededBy.has(peer)) open.add(peer);
    const isLost = repair.lost.size > 0;
    const what = isLost
      ? this.#describe(repair)
      : `${entryName(repair)} is corrupt and required: waiting for another node to supply it`;
    const asked = [...open].join(", ");
    this.#deps.log(isLost ? "error" : "warn", "storage.waiting", { what, where, asked });
  }

  #describe({ group, target, lost, notNeededBy }: PendingRepair): string {
    const names = (ids: readonly NodeId[]): string =>
      `node${ids.length === 1 ? "" : "s"} ${ids.join(", ")}`;
    const others = this.#deps.peers(group);
    const corrupt = others.filter((id) => lost.has(id));
    const silent = others.filter((id) => !lost.has(id) && !notNeededBy.has(id));
    const what = `${entryName({ group, target })} is corrupt on this node and on ${names(corrupt)}`;
    if (silent.length > 0) return `${what}: start ${names(silent)}, which may have an intact copy`;
    const next =
      "restore a copy of a node's data directory that contains it, or start a new cluster";
    return `${what}: no node has an intact copy, and this node cannot run without it; ${next}`;
  }

  #failIfUnrepairable(serial: number, repair: PendingRepair): boolean {
    const { group, open, notNeededBy, isRequired } = repair;
    const others = this.#deps.peers(group);
    const majority = Math.min(others.length, majoritySize(others.length + 1));
    const silent = this.#silent.get(group);
    const isUnrepairable = isRequired
      ? others.filter((peer) => notNeededBy.has(peer)).length >= majority
      : others.every((peer) => !open.has(peer) || silent?.has(peer) === true);
    if (isUnrepairable) this.#end(serial, repair, undefined);
    return isUnrepairable;
  }

  #end(serial: number, repair: PendingRepair, bytes: Uint8Array | undefined): void {
    this.#pending.delete(serial);
    this.#where = `${repair.where}, entry ${repair.target.entry}`;
    if (bytes === undefined) this.#lost += 1;
    else this.#repaired += 1;
    repair.done(bytes);
  }

  #logSummary(): void {
    this.#loggedAtMs = this.#nowMs;
    const level = this.#lost > 0 ? "warn" : "info";
    const counts = { repaired: this.#repaired, missing: this.#lost, last: this.#where };
    this.#deps.log(level, "storage.repaired", counts);
    this.#repaired = 0;
    this.#lost = 0;
  }
}

function entryName({ group, target }: Pick<PendingRepair, "group" | "target">): string {
  return group === 0 ? `log entry ${target.entry}` : `log entry ${target.entry} of group ${group}`;
}
