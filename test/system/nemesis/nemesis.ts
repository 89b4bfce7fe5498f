/**
 * Injects faults one at a time and waits for recovery after each. The guarantees hold only while a minority of nodes
 * has lost data, and a node counts towards that limit until it has fully recovered.
 */
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { untilReady } from "../harness/pacing.ts";
import { until } from "../harness/until.ts";
import {
  disksUnavailable,
  powerLossUnavailable,
  throttlingUnavailable,
} from "../lab/capabilities.ts";
import type { Direction } from "../lab/links.ts";
import type { SmallDisks } from "../lab/small-disks.ts";
import { copyDirectory, corruptFile, removeDirectory } from "./corruption.ts";
import { describeFault, type Fault, type FaultTarget } from "./fault.ts";
import { cutsOf, linksOf } from "./partitions.ts";
import type { Testbed } from "./testbed.ts";

type FaultOf<K extends Fault["kind"]> = Extract<Fault, { readonly kind: K }>;

/** The kinds of fault that need a separate file system for each node. */
const DISK_KINDS: ReadonlySet<Fault["kind"]> = new Set([
  "full-disk",
  "slow-disk",
  "stalled-disk",
  "power-loss",
]);

/** Injects faults into a testbed and logs each step. */
export class Nemesis {
  readonly #testbed: Testbed;
  readonly #log: (line: string) => void;
  /** The Raft group at which the current fault is aimed. */
  #group = 0;

  constructor(testbed: Testbed, log: (line: string) => void) {
    this.#testbed = testbed;
    this.#log = log;
  }

  /** Injects a fault, removes it after its duration, and waits until the cluster is healthy. */
  async inject(fault: Fault): Promise<void> {
    this.#log(`fault: ${describeFault(fault)}`);
    const reason = this.#unsupportedReason(fault.kind);
    if (reason !== undefined) {
      this.#log(`skipped: ${reason}`);
      return;
    }
    this.#group = fault.metadata === true ? 0 : this.#testbed.group;
    await this.#apply(fault);
    const leader = await this.#testbed.waitUntilHealthy();
    this.#log(`recovered, node ${leader} is the leader of group ${this.#testbed.group}`);
  }

  #unsupportedReason(kind: Fault["kind"]): string | undefined {
    if (!DISK_KINDS.has(kind)) return undefined;
    if (kind === "power-loss") return powerLossUnavailable();
    return kind === "slow-disk" ? throttlingUnavailable() : disksUnavailable();
  }

  async #apply(fault: Fault): Promise<void> {
    switch (fault.kind) {
      case "kill":
        return await this.#kill(fault);
      case "kill-edge":
        return await this.#testbed.killEdge(await this.#resolve(fault.target));
      case "restart":
        return await this.#restart(fault);
      case "pause":
        return await this.#pause(fault);
      case "partition":
        return await this.#partition(fault);
      case "flap":
        return await this.#flap(fault);
      case "slow-link":
        return await this.#slowLink(fault);
      case "lossy-links":
        return await this.#dropPackets(fault);
      case "full-disk":
        return await this.#fillDisk(fault);
      case "slow-disk":
        return await this.#slowDisk(fault);
      case "stalled-disk":
        return await this.#stallDisk(fault);
      case "power-loss":
        return await this.#losePower(fault);
      case "corruption":
        return await this.#corrupt(fault);
      case "stale-restore":
        return await this.#restoreStaleData(fault);
      case "wipe":
        return await this.#wipe(fault);
      case "wall-clock":
        return await this.#shiftClock(fault);
    }
  }

  async #kill({ target, durationMs }: FaultOf<"kill">): Promise<void> {
    const { ids } = this.#testbed;
    const targets =
      target === "all" ? ids : target === "two" ? ids.slice(0, 2) : [await this.#resolve(target)];
    await this.#testbed.kill(targets);
    await pause(durationMs);
    for (const id of targets) this.#testbed.start(id);
  }

  async #restart({ target }: FaultOf<"restart">): Promise<void> {
    const id = await this.#resolve(target);
    this.#testbed.expectExit(id);
    const program = this.#testbed.cluster.program(id);
    program.signal("SIGTERM");
    const { code } = await program.ended();
    if (code !== 0) throw new Error(`node ${id} exited with code ${code} after SIGTERM`);
    this.#testbed.start(id);
  }

  async #pause({ target, durationMs }: FaultOf<"pause">): Promise<void> {
    const id = await this.#resolve(target);
    this.#testbed.cluster.pause(id);
    await pause(durationMs);
    this.#testbed.cluster.resume(id);
  }

  async #partition({ shape, durationMs }: FaultOf<"partition">): Promise<void> {
    const leader = await this.#resolve("leader");
    await this.#cut(cutsOf(shape, this.#testbed.ids, leader));
    await pause(durationMs);
    await this.#testbed.links.heal();
  }

  async #flap({ target, times, everyMs }: FaultOf<"flap">): Promise<void> {
    const id = await this.#resolve(target);
    for (let time = 0; time < times; time += 1) {
      await this.#cut(linksOf(id, this.#testbed.ids));
      await pause(everyMs);
      await this.#testbed.links.heal();
      await pause(everyMs);
    }
  }

  async #slowLink({ target, durationMs, ...slowdown }: FaultOf<"slow-link">): Promise<void> {
    const id = await this.#resolve(target);
    await this.#testbed.links.setSlowdown(id, slowdown);
    await pause(durationMs);
    await this.#testbed.links.heal();
  }

  async #dropPackets({ lossRate, durationMs }: FaultOf<"lossy-links">): Promise<void> {
    const { ids, links } = this.#testbed;
    for (const id of ids) {
      for (const direction of linksOf(id, ids)) await links.setLink(direction, { lossRate });
    }
    await pause(durationMs);
    await links.heal();
  }

  async #fillDisk({ target, durationMs }: FaultOf<"full-disk">): Promise<void> {
    const id = await this.#resolve(target);
    const isFull = async (): Promise<boolean> =>
      (await this.#testbed.cluster.conditions(id)).includes("disk.full");
    await this.#disks().fill(id);
    // A node keeps writing to its preallocated WAL for longer than the fault lasts, so use that space up first.
    await this.#testbed.withBulk(
      { what: `node ${id} to report a full disk`, isEnough: isFull },
      () => pause(durationMs),
    );
    this.#disks().removeBallast(id);
    await until(async () => !(await isFull()), { what: `node ${id} to report free disk space` });
  }

  async #slowDisk({ target, writesPerSecond, durationMs }: FaultOf<"slow-disk">): Promise<void> {
    const id = await this.#resolve(target);
    this.#disks().throttle(id, this.#testbed.cluster.program(id).pid, writesPerSecond);
    await pause(durationMs);
    this.#disks().unthrottle(id);
  }

  async #stallDisk({ target, durationMs }: FaultOf<"stalled-disk">): Promise<void> {
    const id = await this.#resolve(target);
    await this.#disks().freeze(id);
    try {
      await pause(durationMs);
    } finally {
      await this.#disks().thaw(id);
    }
  }

  async #losePower({ target }: FaultOf<"power-loss">): Promise<void> {
    const targets = target === "all" ? this.#testbed.ids : [await this.#resolve(target)];
    await this.#testbed.losePower(targets);
  }

  async #corrupt(fault: FaultOf<"corruption">): Promise<void> {
    const id = await this.#resolve(fault.target);
    await this.#testbed.kill([id]);
    const { directory } = this.#testbed.cluster.node(id);
    const done = corruptFile(directory, { group: this.#group, ...fault });
    this.#log(done === undefined ? `no file of kind ${fault.file} yet` : `node ${id}: ${done}`);
    await this.startCorrupted(id);
  }

  /**
   * Starts a node whose data directory was corrupted. The node may refuse to start, for example if its identity file is
   * unreadable. The directory is then removed, as the error message tells an operator to do.
   */
  async startCorrupted(id: number): Promise<void> {
    const { cluster } = this.#testbed;
    const program = this.#testbed.start(id);
    this.#testbed.expectExit(id);
    const outcome = await untilReady(
      async () => {
        if (!program.running) return "refused";
        return (await cluster.ready(id)) ? "ready" : undefined;
      },
      { what: `node ${id} to become ready or refuse to start` },
    );
    if (outcome === "ready") return;
    this.#log(`node ${id} refused to start: ${program.output.split("\n").at(-1) ?? ""}`);
    removeDirectory(cluster.node(id).directory);
    this.#testbed.start(id);
  }

  async #restoreStaleData({ target, durationMs }: FaultOf<"stale-restore">): Promise<void> {
    const id = await this.#resolve(target);
    const { directory } = this.#testbed.cluster.node(id);
    const copy = join(this.#testbed.cluster.folder, `copy-${id}`);
    await this.#testbed.kill([id]);
    copyDirectory(directory, copy);
    this.#testbed.start(id);
    await this.#testbed.waitUntilHealthy();
    await pause(durationMs);
    await this.#testbed.kill([id]);
    copyDirectory(copy, directory);
    this.#testbed.start(id);
  }

  async #wipe({ target }: FaultOf<"wipe">): Promise<void> {
    const id = await this.#resolve(target);
    await this.#testbed.kill([id]);
    removeDirectory(this.#testbed.cluster.node(id).directory);
    this.#testbed.start(id);
  }

  async #shiftClock({ target, offsetMs, durationMs }: FaultOf<"wall-clock">): Promise<void> {
    const id = await this.#resolve(target);
    this.#testbed.setClock(id, offsetMs);
    await pause(durationMs);
    this.#testbed.setClock(id, 0);
  }

  #resolve(target: FaultTarget): Promise<number> {
    return this.#testbed.resolve(target, this.#group);
  }

  async #cut(directions: readonly Direction[]): Promise<void> {
    for (const direction of directions) await this.#testbed.links.setLink(direction, { cut: true });
  }

  #disks(): SmallDisks {
    const { disks } = this.#testbed;
    if (disks === undefined) throw new Error("disk images are unavailable");
    return disks;
  }
}
