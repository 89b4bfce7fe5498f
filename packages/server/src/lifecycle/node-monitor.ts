/**
 * Runs a node's periodic checks once a second: event-loop delay, clock anomalies, disk space, and lost and expired
 * messages. It also ticks the components that need periodic work.
 */

import { type KQueueyError, listOf } from "@kqueuey/contract";
import { CLOCK_JUMP_MS_MIN } from "@kqueuey/queue";
import {
  describeFault,
  METADATA_GROUP,
  type NodeEngine,
  type Replica,
  SINGLE_NODE_ADVICE,
} from "@kqueuey/replica";
import type { NodeAccess } from "../auth/node-access.ts";
import type { BackupScheduler } from "../backup/automatic/backup-scheduler.ts";
import { nodeClock } from "../host/clock.ts";
import type { StartReserve } from "../host/start-reserve.ts";
import type { DrainController } from "../members/drain-controller.ts";
import type { Replacements } from "../members/replacements.ts";
import type { ZoneRegistrar } from "../members/zones.ts";
import { ClockMonitor } from "../observe/clock-monitor.ts";
import { type Conditions, DISK_FULL } from "../observe/conditions.ts";
import { checkCounters } from "../observe/counter-limits.ts";
import { ExpiryLog } from "../observe/expiry-log.ts";
import type { NodeHistory } from "../observe/findings/node-history.ts";
import type { Logger } from "../observe/log.ts";
import { findStuckMessages } from "../observe/messages-in-transit.ts";
import type { RecentRefusals } from "../observe/recent-refusals.ts";
import { UndeliverableLog } from "../observe/undeliverable-log.ts";
import type { Driver } from "./driver.ts";
import type { NodeTls } from "./node-tls.ts";

const CHECK_INTERVAL_MS = 1_000;
/** The replicated state of a quiescent node does not change, so this many checks in a row may leave it out. */
const QUIESCENT_SKIPS_MAX = 4;
/**
 * A wall clock outside these years is considered wrong. For example, a machine without a clock battery starts in 1970.
 */
const WALL_MIN_MS = Date.UTC(2025, 0);
const WALL_MAX_MS = Date.UTC(2100, 0);

const LOST_MESSAGES_ADVICE =
  "start any nodes that are down, because they may still have these messages; see kqueuey cluster lost";

const STOPPED_GROUP_ADVICE =
  "stop the nodes, and export the messages with kqueuey recover DIRECTORY... --to FILE";
const STOPPED_REPLICA_ADVICE =
  "restart this node; if only its replica stops again, use kqueuey cluster replace";

/** Dependencies of `NodeMonitor`. */
export interface NodeMonitorDeps {
  readonly engine: NodeEngine;
  readonly driver: Driver;
  readonly conditions: Conditions;
  readonly refusals: RecentRefusals;
  readonly history: NodeHistory;
  readonly draining: DrainController;
  readonly zone: ZoneRegistrar;
  readonly replacements: Pick<Replacements, "check">;
  readonly startReserve: StartReserve;
  readonly encryption: NodeTls;
  readonly access: NodeAccess;
  /** Stops the node, because its configuration has turned out not to suit its cluster. */
  readonly onMisconfigured: (error: KQueueyError) => void;
  readonly backups: BackupScheduler | undefined;
  readonly logger: Logger;
  readonly electionTimeoutMs: number;
}

/** Owns the timer of the periodic checks. */
export class NodeMonitor {
  readonly #deps: NodeMonitorDeps;
  readonly #expiryLogs = new WeakMap<Replica, ExpiryLog>();
  readonly #undeliverable: UndeliverableLog;
  readonly #clocks: ClockMonitor;
  #timer: NodeJS.Timeout | undefined;
  #skips = 0;

  constructor(deps: NodeMonitorDeps) {
    this.#deps = deps;
    this.#undeliverable = new UndeliverableLog(deps.logger);
    this.#clocks = new ClockMonitor(deps.logger, deps.conditions);
  }

  start(): void {
    this.#timer = setInterval(() => this.#check(), CHECK_INTERVAL_MS);
    this.#timer.unref();
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#deps.backups?.stop();
  }

  /** Logs the undeliverable copies, outages and audit counts that are still unreported, before the node stops. */
  flush(): void {
    this.#checkCopies();
    this.#undeliverable.flush();
    this.#deps.access.access.audit.close();
    this.#clocks.check(this.#deps.engine.replicas());
  }

  #check(): void {
    const { access, conditions, encryption, engine, startReserve } = this.#deps;
    this.#checkLoopDelay();
    this.#checkClock();
    if (engine.isQuiescent && this.#skips < QUIESCENT_SKIPS_MAX) this.#skips += 1;
    else this.#checkState();
    encryption.tick();
    access.tick();
    const refusal = access.refusal();
    if (refusal !== undefined) this.#deps.onMisconfigured(refusal);
    this.#deps.backups?.tick();
    conditions.tick();
    this.#deps.history.tick(nodeClock.monotonicMs());
    void startReserve.ensure(nodeClock.monotonicMs());
  }

  #checkState(): void {
    const { conditions, draining, engine, replacements, zone } = this.#deps;
    this.#skips = 0;
    conditions.set("disk.full", engine.isStorageFull, DISK_FULL);
    this.#checkCorruption();
    const why = engine.memoryShortage;
    conditions.set("memory.short", why !== undefined, { why: why ?? "" });
    this.#checkStoppedReplicas();
    const conflicts = engine.lineage.describeConflicts();
    conditions.set("peers.foreign", conflicts !== undefined, { why: conflicts ?? "" });
    const [shortage] = this.#deps.refusals.shortages();
    conditions.set("calls.refused", shortage !== undefined, {
      why: shortage?.why,
      queues: shortage?.queues,
    });
    this.#clocks.check(engine.replicas());
    checkCounters(engine.replicas(), conditions);
    this.#checkMessages();
    this.#checkCopies();
    draining.check();
    zone.check();
    void replacements.check();
  }

  #checkCorruption(): void {
    const { conditions, engine } = this.#deps;
    // A replica whose files are corrupt starts empty, in probation. A single node has no leader that could restore it.
    const groups = (engine.members.length === 1 ? [...engine.replicas()] : [])
      .filter(({ raft }) => raft.status().probation)
      .map(({ group }) => group);
    if (groups.length > 0) {
      const why = `the checkpoint or Raft log of ${listOf("group", groups)} could not be loaded`;
      conditions.set("storage.corrupt", true, {
        why,
        groups: groups.join(","),
        advice: SINGLE_NODE_ADVICE,
      });
      return;
    }
    const unrepaired = engine.scrub?.unrepaired;
    conditions.set("storage.corrupt", unrepaired !== undefined, { why: unrepaired ?? "" });
  }

  #checkStoppedReplicas(): void {
    const { conditions, engine } = this.#deps;
    const faults = engine.stoppedReplicas();
    const isGroupStopped = faults.some(({ group }) =>
      engine.groups.isStopped(group, engine.layout),
    );
    conditions.set("replica.stopped", faults.length > 0, {
      why: faults.map(describeFault).join("; "),
      groups: faults.map(({ group }) => group).join(","),
      advice: isGroupStopped ? STOPPED_GROUP_ADVICE : STOPPED_REPLICA_ADVICE,
    });
  }

  /** Reports the expired, lost and stuck messages of every replica. */
  #checkMessages(): void {
    const { conditions, engine, logger } = this.#deps;
    let count = 0;
    for (const replica of engine.replicas()) {
      const expiryLog = this.#expiryLogs.get(replica) ?? new ExpiryLog(logger);
      this.#expiryLogs.set(replica, expiryLog);
      expiryLog.check(replica.machine, nodeClock.monotonicMs());
      count += replica.lost.count;
    }
    conditions.set("messages.lost", count > 0, { count, advice: LOST_MESSAGES_ADVICE });
    const [oldest] = findStuckMessages(engine, nodeClock.monotonicMs());
    conditions.set("messages.stuck", oldest !== undefined, { ...oldest });
  }

  #checkCopies(): void {
    const { engine } = this.#deps;
    const metadata = engine.replica(METADATA_GROUP)?.machine;
    for (const { machine } of engine.replicas())
      this.#undeliverable.add(machine.topics.undeliverable.take(), metadata);
    this.#undeliverable.check(nodeClock.monotonicMs());
  }

  #checkLoopDelay(): void {
    const { driver, electionTimeoutMs, logger } = this.#deps;
    const delayMs = driver.takeLoopDelayMs();
    if (delayMs <= electionTimeoutMs / 2) return;
    logger.warn("loop.delayed", { delayMs: Math.round(delayMs) });
  }

  #checkClock(): void {
    const { conditions, logger } = this.#deps;
    const wallMs = nodeClock.nowMs();
    const { suspendedMs, steppedMs } = nodeClock.takeAnomalies();
    if (suspendedMs > 0) logger.warn("clock.suspended", { suspendedMs });
    if (steppedMs !== 0) conditions.record("clock.set", { steppedMs });
    // The condition logs only the first of several steps.
    if (Math.abs(steppedMs) >= CLOCK_JUMP_MS_MIN) logger.warn("clock.stepped", { steppedMs });
    const isWrong = wallMs < WALL_MIN_MS || wallMs > WALL_MAX_MS;
    conditions.set("clock.wrong", isWrong, { now: new Date(wallMs).toISOString() });
  }
}
