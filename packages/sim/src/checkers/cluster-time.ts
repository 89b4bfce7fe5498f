/**
 * Checks cluster time, the replicated clock that leaders stamp on log entries. It must never run ahead of true time by
 * more than clock drift, despite failovers, pauses and wrong wall clocks. Otherwise leases would expire early without
 * their holders knowing. It must not fall behind permanently either, even across an outage of all nodes, or timeouts
 * and delays would fire late.
 */
import type { NodeId } from "@kqueuey/base";
import { readEntryHeader } from "@kqueuey/queue";
import type { Entry } from "@kqueuey/raft";
import type { NodeView } from "../cluster/observer.ts";
import { type Checker, type RunEnd, unfinished, type Violation } from "./checker.ts";
import { ViolationList } from "./violation-list.ts";

/** The maximum difference between the clock rates of two machines. */
const DRIFT = 0.001;
/** An entry is observed when it is applied, some time after it was timestamped. This allows for that variable lag. */
const TOLERANCE_MS = 250;
/** How far cluster time may lag after the cluster has healed. */
const BEHIND_MS = 1_500;
/** A new cluster has persisted its cluster time at the latest this long after its first entry. */
const KNOWN_AFTER_MS = 4_000;
/** A gap between entries of this length may have been an outage of all nodes. */
const SILENCE_MS = 200;

/** Compares the timestamp of each entry with true virtual time. */
export class ClusterTime implements Checker {
  readonly name = "cluster-time";
  readonly promise = "a lease expires early by at most the drift between two clocks";
  readonly #violations = new ViolationList(this.name, this.promise);
  #nowMs = 0;
  #index = 0;
  /** The largest `cluster time - true time` so far, and when it was observed. */
  #offset: { readonly ms: number; readonly atMs: number } | undefined;
  /** The same offset for the newest entry. */
  #last: { readonly ms: number; readonly atMs: number } | undefined;
  #keepsTime: boolean;
  /**
   * Reads the leader's clock. A data group may be founded during a fault, which delays its first entry. That entry's
   * timestamp is then too old to be the reference for later ones, so the leader's clock is used instead.
   */
  readonly #leaderTime: (() => number | undefined) | undefined;
  /** When the first entry of the run was applied. */
  #beganMs: number | undefined;

  /** `keepsTime` is true if no fault touches the wall clocks or disks, which carry cluster time across an outage. */
  constructor(keepsTime: boolean, leaderTime?: () => number | undefined) {
    this.#keepsTime = keepsTime;
    this.#leaderTime = leaderTime;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  /** Ageing sets cluster time, so the comparison starts again as in a new cluster. */
  aged(): void {
    this.#offset = undefined;
    this.#last = undefined;
    this.#beganMs = undefined;
  }

  stepped(_node: NodeView, nowMs: number): void {
    this.#nowMs = nowMs;
  }

  applied(node: { readonly id: NodeId }, entry: Entry): void {
    if (entry.index <= this.#index) return;
    this.#index = entry.index;
    const header = entry.kind === "commands" ? readEntryHeader(entry.data) : undefined;
    if (header === undefined) return;
    const startMs = this.#offset === undefined ? this.#leaderTime?.() : undefined;
    const ms = (startMs ?? header.clusterTimeMs) - this.#nowMs;
    this.#detectOutage();
    this.#last = { ms, atMs: this.#nowMs };
    const known = this.#offset;
    if (known !== undefined) {
      const aheadMs = ms - known.ms - (this.#nowMs - known.atMs) * DRIFT;
      if (aheadMs > TOLERANCE_MS) {
        this.#violations.report(
          `the timestamp of entry ${entry.index}, applied on node ${node.id}, is ${Math.round(aheadMs)} ms ahead of true time`,
        );
      }
    }
    if (known === undefined || ms > known.ms) this.#offset = { ms, atMs: this.#nowMs };
  }

  /**
   * Disables the check for lagging time if an outage began before cluster time was first persisted, because the nodes
   * cannot measure such an outage.
   */
  #detectOutage(): void {
    this.#beganMs ??= this.#nowMs;
    const lastMs = this.#last?.atMs ?? this.#nowMs;
    const isOutage = this.#nowMs - lastMs > SILENCE_MS;
    if (isOutage && lastMs - this.#beganMs < KNOWN_AFTER_MS) this.#keepsTime = false;
  }

  ended({ drained }: RunEnd): void {
    const [most, last] = [this.#offset, this.#last];
    if (!this.#keepsTime || !drained || most === undefined || last === undefined) return;
    const behindMs = most.ms - last.ms - (last.atMs - most.atMs) * DRIFT;
    if (behindMs <= BEHIND_MS) return;
    this.#violations.report(
      unfinished(`cluster time is ${Math.round(behindMs)} ms behind at the end of the run`),
    );
  }
}
