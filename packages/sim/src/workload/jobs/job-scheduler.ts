/**
 * A simulated client that creates, replaces, pauses, resumes, runs and deletes the schedules of one queue. When the
 * workload stops sending, it deletes them all, so that the queue can drain.
 */

import {
  encodeChangeSchedule,
  encodeFireSchedule,
  encodePutSchedule,
  firstLevelWith,
  type ScheduleView,
} from "@kqueuey/queue";
import { METADATA_GROUP } from "@kqueuey/replica";
import { cronEvery } from "../../cluster/calendar.ts";
import { WALL_EPOCH_MS } from "../../cluster/clocks.ts";
import { crc32 } from "../../digests.ts";
import type { KnownQueue, Request } from "../commands.ts";
import type { Client, WorkloadContext } from "../context.ts";
import type { JobMaker } from "./job-maker.ts";
import { jobRequest, messageOf } from "./job-requests.ts";

const TIMINGS = [
  { cron: "", everyMs: 500 },
  { cron: "", everyMs: 1_000 },
  { cron: cronEvery(1), everyMs: 0 },
] as const;
/** The maximum pause between two actions. It is long, so that most schedules tick between them. */
const PAUSE_MS_MAX = 2_500;
const POLL_INTERVAL_MS = 100;

/** Manages the schedules of one queue. */
export class JobScheduler {
  readonly #context: WorkloadContext;
  readonly #client: Client;
  readonly #maker: JobMaker;
  readonly #queue: KnownQueue;

  constructor(context: WorkloadContext, client: Client, maker: JobMaker, queue: KnownQueue) {
    this.#context = context;
    this.#client = client;
    this.#maker = maker;
    // Group 0 stores the schedules of every queue.
    this.#queue = { ...queue, group: METADATA_GROUP };
  }

  /** The model has neither the schedules of old data nor their handover, so the client starts after the migration. */
  run(): void {
    const context = this.#context;
    const machine = context.cluster.leadingReplica()?.machine;
    if (
      machine === undefined ||
      machine.level < firstLevelWith("hasScheduleRegistry") ||
      machine.jobs.registry.awaitedGroups.length > 0
    ) {
      context.later(POLL_INTERVAL_MS, () => this.run());
      return;
    }
    this.#act();
    this.#cleanUp();
  }

  #act(): void {
    const context = this.#context;
    const { random } = this.#client;
    if (!context.isSending) return;
    const name = `schedule-${random.between(1, context.plan.jobs?.schedules ?? 1)}`;
    const known = this.#schedules().find((schedule) => schedule.name === name);
    context.busy += 1;
    context.submit(this.#client, known ? this.#change(known) : this.#put(name), () => {
      context.busy -= 1;
      context.later(known ? random.between(0, PAUSE_MS_MAX) : 0, () => this.#act());
    });
  }

  /** The client polls until the run ends, because a command that timed out may still create a schedule. */
  #cleanUp(): void {
    const context = this.#context;
    const again = (): void => context.later(POLL_INTERVAL_MS, () => this.#cleanUp());
    const [schedule] = context.isSending ? [] : this.#schedules();
    if (schedule === undefined) again();
    else context.submit(this.#client, this.#changeState(schedule.name, "delete"), again);
  }

  #schedules(): readonly ScheduleView[] {
    const { id, group } = this.#queue;
    const machine = this.#context.cluster.leadingReplica(group)?.machine;
    return machine?.jobs.schedules(id, { after: "", limit: 10 }) ?? [];
  }

  #change({ name, isPaused, version, definition }: ScheduleView): Request {
    const { random, ids } = this.#client;
    const action = isPaused
      ? "resume"
      : random.pick(["put", "put", "run", "run", "pause", "resume", "delete"] as const);
    if (action === "put") return this.#put(name);
    if (action !== "run") return this.#changeState(name, action);
    const nowMs = WALL_EPOCH_MS + Math.floor(this.#context.cluster.world.nowMs);
    const tick = { name, version, tickMs: nowMs, nextMs: 0, nowMs, message: definition.message };
    return jobRequest("run schedule", this.#queue, ids.next(), (writer, target) =>
      encodeFireSchedule(writer, { mode: "manual", ...target, ...tick }, crc32),
    );
  }

  #changeState(name: string, action: "delete" | "pause" | "resume"): Request {
    return jobRequest(
      `${action} schedule`,
      this.#queue,
      this.#client.ids.next(),
      (writer, target) => encodeChangeSchedule(writer, { name, action, ...target }),
    );
  }

  #put(name: string): Request {
    const { random, ids } = this.#client;
    // With a deduplication key, a FIFO queue would store only the first tick.
    const { deduplicationKey: _, ...message } = messageOf(this.#maker.make(this.#queue, "tick"));
    const definition = {
      ...random.pick(TIMINGS),
      timeZone: "UTC",
      missed: random.pick(["once", "skip"] as const),
      overlap: random.pick(["allow", "allow", "skip"] as const),
      message,
    };
    const fields = { name, onlyIfMissing: random.chance(1, 8), definition };
    return jobRequest("put schedule", this.#queue, ids.next(), (writer, target) =>
      encodePutSchedule(writer, { ...target, ...fields }, crc32),
    );
  }
}
