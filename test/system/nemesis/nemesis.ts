/**
 * Injects faults one at a time and waits for recovery after each. The guarantees hold only while a minority of nodes
 * has lost data, and a node counts towards that limit until it has fully recovered.
 */
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { until } from "../harness/until.ts";
import {
  disksUnavailable,
  powerLossUnavailable,
  throttlingUnavailable,
} from "../lab/capabilities.ts";
import type { Direction } from "../lab/links.ts";
import type { SmallDisks } from "../lab/small-disks.ts";
import { copyDirectory, corruptFile, removeDirectory } from "./corruption.ts";
import { describeFault, type Fault } from "./fault.ts";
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
  readonly #arena: Testbed;
  readonly #log: (line: string) => void;

  constructor(arena: Testbed, log: (line: string) => void) {
    this.#arena = arena;
    this.#log = log;
  }

  /** Injects a fault, removes it after its duration, and waits until the cluster is healthy. */
  async inject(inject: Fault): Promise<void> {
    this.#log(`fault: ${describeFault(inject)}`);
    const reason = this.#unsupportedReason(inject.kind);
    if (reason !== undefined) {
      this.#log(`skipped: ${reason}`);
      return;
    }
    await this.#apply(inject);
    const leader = await this.#arena.waitUntilHealthy();
    this.#log(`recovered, node ${leader} is the leader`);
  }

  #unsupportedReason(kind: Fault["kind"]): string | undefined {
    if (!DISK_KINDS.has(kind)) return undefined;
    if (kind === "power-loss") return powerLossUnavailable();
    return kind === "slow-disk" ? throttlingUnavailable() : disksUnavailable();
  }

  async #apply(inject: Fault): Promise<void> {
    switch (inject.kind) {
      case "kill":
        return await this.#kill(inject);
      case "restart":
        return await this.#restart(inject);
      case "pause":
        return await this.#pause(inject);
      case "partition":
        return await this.#partition(inject);
      case "flap":
        return await this.#flap(inject);
      case "slow-link":
        return await this.#slowLink(inject);
      case "lossy-links":
        return await this.#dropPackets(inject);
      case "full-disk":
        return await this.#fillDisk(inject);
      case "slow-disk":
        return await this.#slowDisk(inject);
      case "stalled-disk":
        return await this.#stallDisk(inject);
      case "power-loss":
        return await this.#losePower(inject);
      case "damage":
        return await this.#corrupt(inject);
      case "old-copy":
        return await this.#restoreStaleData(inject);
      case "wipe":
        return await this.#wipe(inject);
      case "wall-clock":
        return await this.#shiftClock(inject);
    }
  }

  async #kill({ who, lastsMs }: FaultOf<"kill">): Promise<void> {
    const { ids } = this.#arena;
    const targets =
      who === "all" ? ids : who === "two" ? ids.slice(0, 2) : [await this.#arena.resolve(who)];
    await this.#arena.kill(targets);
    await pause(lastsMs);
    for (const id of targets) this.#arena.start(id);
  }

  async #restart({ who }: FaultOf<"restart">): Promise<void> {
    const id = await this.#arena.resolve(who);
    this.#arena.expectExit(id);
    const program = this.#arena.cluster.program(id);
    program.signal("SIGTERM");
    const { code } = await program.ended();
    if (code !== 0) throw new Error(`node ${id} exited with code ${code} after SIGTERM`);
    this.#arena.start(id);
  }

  async #pause({ who, lastsMs }: FaultOf<"pause">): Promise<void> {
    const id = await this.#arena.resolve(who);
    this.#arena.cluster.pause(id);
    await pause(lastsMs);
    this.#arena.cluster.resume(id);
  }

  async #partition({ shape, lastsMs }: FaultOf<"partition">): Promise<void> {
    const leader = await this.#arena.findLeader();
    await this.#cut(cutsOf(shape, this.#arena.ids, leader));
    await pause(lastsMs);
    await this.#arena.links.heal();
  }

  async #flap({ who, times, everyMs }: FaultOf<"flap">): Promise<void> {
    const id = await this.#arena.resolve(who);
    for (let time = 0; time < times; time += 1) {
      await this.#cut(linksOf(id, this.#arena.ids));
      await pause(everyMs);
      await this.#arena.links.heal();
      await pause(everyMs);
    }
  }

  async #slowLink({ who, lastsMs, ...slowdown }: FaultOf<"slow-link">): Promise<void> {
    const id = await this.#arena.resolve(who);
    await this.#arena.links.setSlowdown(id, slowdown);
    await pause(lastsMs);
    await this.#arena.links.heal();
  }

  async #dropPackets({ lost: lossRate, lastsMs }: FaultOf<"lossy-links">): Promise<void> {
    const { ids, links } = this.#arena;
    for (const id of ids) {
      for (const direction of linksOf(id, ids)) await links.setLink(direction, { lossRate });
    }
    await pause(lastsMs);
    await links.heal();
  }

  async #fillDisk({ who, lastsMs }: FaultOf<"full-disk">): Promise<void> {
    const id = await this.#arena.resolve(who);
    const isFull = async (): Promise<boolean> =>
      (await this.#arena.cluster.conditions(id)).includes("disk.full");
    await this.#disks().fill(id);
    // A node keeps writing to its preallocated WAL for longer than the fault lasts, so use that space up first.
    await this.#arena.withBulk({ what: `node ${id} to report a full disk`, isEnough: isFull }, () =>
      pause(lastsMs),
    );
    this.#disks().removeBallast(id);
    await until(async () => !(await isFull()), { what: `node ${id} to report free disk space` });
  }

  async #slowDisk({ who, writesPerSecond, lastsMs }: FaultOf<"slow-disk">): Promise<void> {
    const id = await this.#arena.resolve(who);
    this.#disks().throttle(id, this.#arena.cluster.program(id).pid, writesPerSecond);
    await pause(lastsMs);
    this.#disks().unthrottle(id);
  }

  async #stallDisk({ who, lastsMs }: FaultOf<"stalled-disk">): Promise<void> {
    const id = await this.#arena.resolve(who);
    await this.#disks().freeze(id);
    try {
      await pause(lastsMs);
    } finally {
      await this.#disks().thaw(id);
    }
  }

  async #losePower({ who }: FaultOf<"power-loss">): Promise<void> {
    const targets = who === "all" ? this.#arena.ids : [await this.#arena.resolve(who)];
    await this.#arena.losePower(targets);
  }

  async #corrupt(inject: FaultOf<"damage">): Promise<void> {
    const id = await this.#arena.resolve(inject.who);
    await this.#arena.kill([id]);
    const { directory } = this.#arena.cluster.node(id);
    const done = corruptFile(directory, inject);
    this.#log(done === undefined ? `no file of kind ${inject.file} yet` : `node ${id}: ${done}`);
    await this.startCorrupted(id);
  }

  /**
   * Starts a node whose data directory was corrupted. The node may refuse to start, for example if its identity file is
   * unreadable. The directory is then removed, as the error message tells an operator to do.
   */
  async startCorrupted(id: number): Promise<void> {
    const { cluster } = this.#arena;
    const program = this.#arena.start(id);
    this.#arena.expectExit(id);
    const outcome = await until(
      async () => {
        if (!program.running) return "refused";
        return (await cluster.ready(id)) ? "ready" : undefined;
      },
      { what: `node ${id} to become ready or refuse to start`, timeoutMs: 60_000 },
    );
    if (outcome === "ready") return;
    this.#log(`node ${id} refused to start: ${program.output.split("\n").at(-1) ?? ""}`);
    removeDirectory(cluster.node(id).directory);
    this.#arena.start(id);
  }

  async #restoreStaleData({ who, lastsMs }: FaultOf<"old-copy">): Promise<void> {
    const id = await this.#arena.resolve(who);
    const { directory } = this.#arena.cluster.node(id);
    const copy = join(this.#arena.cluster.folder, `copy-${id}`);
    await this.#arena.kill([id]);
    copyDirectory(directory, copy);
    this.#arena.start(id);
    await this.#arena.waitUntilHealthy();
    await pause(lastsMs);
    await this.#arena.kill([id]);
    copyDirectory(copy, directory);
    this.#arena.start(id);
  }

  async #wipe({ who }: FaultOf<"wipe">): Promise<void> {
    const id = await this.#arena.resolve(who);
    await this.#arena.kill([id]);
    removeDirectory(this.#arena.cluster.node(id).directory);
    this.#arena.start(id);
  }

  async #shiftClock({ who, offsetMs, lastsMs }: FaultOf<"wall-clock">): Promise<void> {
    const id = await this.#arena.resolve(who);
    this.#arena.setClock(id, offsetMs);
    await pause(lastsMs);
    this.#arena.setClock(id, 0);
  }

  async #cut(directions: readonly Direction[]): Promise<void> {
    for (const direction of directions) await this.#arena.links.setLink(direction, { cut: true });
  }

  #disks(): SmallDisks {
    const { disks } = this.#arena;
    if (disks === undefined) throw new Error("disk images are unavailable");
    return disks;
  }
}
