/**
 * Drives a cluster into a shortage of disk space or memory, and checks what it promises there. The shortage begins
 * before the fault phase, so that no fault can explain a refused send. It never ends, and no operator intervenes.
 */
import type { NodeId } from "@kqueuey/base";
import type { Violation } from "./checkers/checker.ts";
import type { SimCluster } from "./cluster/cluster.ts";
import { FullNodeAudit } from "./full-node-audit.ts";
import type { ShortagePlan } from "./workload/shortage/shortage-plan.ts";
import {
  BATCH_BYTES,
  FILLERS,
  ShortageWorkload,
  type Target,
} from "./workload/shortage/shortage-workload.ts";

const PROMISES = {
  refusal: "a queue cannot grow beyond the disks or the memory",
  smallQueue: "a small queue keeps working beside a large one",
  finishedWork: "finished work is not refused permanently",
  budget: "a node stays within its memory budget",
  recovery: "draining restores service",
} as const;

const REFUSALS: ReadonlySet<string> = new Set(["STORAGE_FULL", "LIMIT_REACHED"]);
/** This many sends exceed the disks and the memory of every plan. */
const FLOOD_SENDS_MAX = 150;
/** Disks and memory are scaled down, but the intervals at which nodes measure them are not, so the flood is paced. */
const FLOOD_PAUSE_MS = 25;
const SMALL_SENDS = 5;
const COMPACTION_MS = 600;
const SAMPLE_EVERY_MS = 100;
/** Receives and acknowledgements are never refused, and may take a node beyond its budget by this part. */
const OVERDRAFT = 1 / 4;
/** The first message of a queue can allocate tables of this size, which matters only in a scaled-down budget. */
const FIRST_MESSAGE_BYTES = 32 * 1024;
const CALL_LIMIT_MS = 30_000;
/** This exceeds the minute for which a leader keeps the bodies of a snapshot. */
const RECOVERY_LIMIT_MS = 75_000;
const RECOVERY_PAUSE_MS = 500;

/** Owns the shortage workload, and reports the first violation of each promise. */
export class ShortageAudit {
  readonly workload: ShortageWorkload;
  /** The rows of the campaign's mix that this shortage has reached. */
  readonly features: string[] = [];
  readonly #cluster: SimCluster;
  readonly #plan: ShortagePlan;
  readonly #violations = new Map<string, Violation>();
  readonly #onViolation: (violation: Violation) => void;
  #isFlooding = true;

  constructor(
    cluster: SimCluster,
    plan: ShortagePlan,
    onViolation: (violation: Violation) => void,
  ) {
    this.#onViolation = onViolation;
    this.workload = new ShortageWorkload(cluster, plan.kind);
    this.#cluster = cluster;
    this.#plan = plan;
  }

  /**
   * Floods the large queue until it is refused, and then sends to the others. Call it before the clients start. If only
   * one disk is full, `checkHealthy` is called with the other nodes while that node is behind.
   */
  fill(checkHealthy: (nodes: readonly NodeId[]) => readonly Violation[]): void {
    const { kind, bytes } = this.#plan;
    if (kind === "one full disk") {
      this.#fillOneDisk(checkHealthy);
      return;
    }
    if (kind === "small memory") this.#watchMemory();
    else if (kind === "small disks") this.#limitDisks(bytes);
    else {
      for (let sent = 0; sent < bytes; sent += BATCH_BYTES) this.#send("large");
      this.#limitDisks(0);
    }
    if (!this.#flood("large")) {
      this.#report("refusal", `none of ${FLOOD_SENDS_MAX} sends to the large queue was refused`);
      return;
    }
    this.#cluster.log(undefined, `${kind}: refused after ${this.workload.acknowledged} messages`);
    this.#isFlooding = false;
    if (kind === "full disks") this.#takeLastSpace();
    else this.#trySmallQueue();
  }

  /** The node falls behind twice: once without faults, and once more before the fault phase. */
  #fillOneDisk(checkHealthy: (nodes: readonly NodeId[]) => readonly Violation[]): void {
    const cluster = this.#cluster;
    const sendLarge = (): void => void this.#send("large");
    const deps = { cluster, workload: this.workload, sendLarge };
    const audit = new FullNodeAudit(cluster.random.pick(cluster.ids), deps);
    for (let sent = 0; sent < this.#plan.bytes; sent += BATCH_BYTES) sendLarge();
    if (!audit.fallBehind()) return;
    this.features.push(this.#plan.kind);
    const healthy = cluster.ids.filter((id) => id !== audit.node);
    for (const violation of [...checkHealthy(healthy), ...audit.checkCatchUp()])
      this.#record(violation);
    audit.fallBehind();
  }

  /** The run counts for the mix only if most disks stay full after compaction has freed what it can. */
  #takeLastSpace(): void {
    const cluster = this.#cluster;
    const countFull = (): number =>
      cluster.ids.filter((id) => cluster.process(id)?.engine.isStorageFull).length;
    for (let filler = 0; filler < FILLERS; filler++) {
      this.#flood(filler);
      cluster.world.runUntil(() => countFull() === 0, COMPACTION_MS);
      if (2 * countFull() < cluster.ids.length) continue;
      cluster.log(undefined, `most disks are full after ${filler + 1} filler queues`);
      this.features.push(this.#plan.kind);
      return;
    }
  }

  #trySmallQueue(): void {
    this.features.push(this.#plan.kind);
    for (let left = SMALL_SENDS; left > 0; left--) {
      const outcome = this.#send("small");
      if (outcome !== "sent") this.#report("smallQueue", `its send ended with ${outcome}`);
      this.#send("large");
    }
  }

  /** Waits until the large queue accepts a send again. Call it once the cluster has drained. */
  awaitRecovery(): void {
    const { world } = this.#cluster;
    const untilMs = world.nowMs + RECOVERY_LIMIT_MS;
    let outcome = this.#send("large");
    while (outcome !== "sent" && world.nowMs < untilMs) {
      world.runFor(RECOVERY_PAUSE_MS);
      outcome = this.#send("large");
    }
    if (outcome !== "sent") this.#report("recovery", `sends still end with ${outcome}`);
  }

  /** Ends the run and returns its violations. */
  end(): Violation[] {
    for (const what of this.workload.refusedJobs) this.#report("finishedWork", what);
    return [...this.#violations.values()];
  }

  /** Returns whether a send was refused. */
  #flood(target: Target): boolean {
    for (let left = FLOOD_SENDS_MAX; left > 0; left--) {
      if (REFUSALS.has(this.#send(target))) return true;
      this.#cluster.world.runFor(FLOOD_PAUSE_MS);
    }
    return false;
  }

  #send(target: Target): string {
    const outcomes: string[] = [];
    this.workload.send(target, (outcome) => outcomes.push(outcome));
    this.#cluster.world.runUntil(() => outcomes.length > 0, CALL_LIMIT_MS);
    return outcomes[0] ?? "no response";
  }

  #limitDisks(freeBytes: number): void {
    for (const id of this.#cluster.ids) {
      const disk = this.#cluster.disk(id);
      disk.faults.capacityBytes = disk.files().reduce((sum, { bytes }) => sum + bytes, freeBytes);
      this.#cluster.log(id, `disk holds ${disk.faults.capacityBytes} bytes from now on`);
    }
  }

  #watchMemory(): void {
    const cluster = this.#cluster;
    const { bytes } = this.#plan;
    for (const id of cluster.ids) {
      let [used, queues] = [0, 0];
      for (const { machine } of cluster.process(id)?.engine.replicas() ?? []) {
        used += machine.meter.totals.total + machine.meter.ledgerBytes;
        queues += machine.meter.holders.size;
      }
      const overdraft = this.#isFlooding ? 0 : OVERDRAFT * bytes + queues * FIRST_MESSAGE_BYTES;
      if (used > bytes + overdraft)
        this.#report("budget", `node ${id} uses ${used} of ${bytes} bytes`);
    }
    cluster.world.schedule(SAMPLE_EVERY_MS, () => this.#watchMemory());
  }

  #report(name: keyof typeof PROMISES, what: string): void {
    const when = `at ${this.#cluster.world.nowMs} with ${this.#plan.kind}`;
    const checkClass = name === "recovery" || name === "finishedWork" ? "convergence" : "safety";
    this.#record({ checker: "run", checkClass, promise: PROMISES[name], what: `${when}, ${what}` });
  }

  #record(violation: Violation): void {
    if (this.#violations.has(violation.promise)) return;
    this.#violations.set(violation.promise, violation);
    this.#onViolation(violation);
  }
}
