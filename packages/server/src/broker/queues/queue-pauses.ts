/**
 * Pauses and resumes queues. A pause belongs to a queue id, so a recreated queue with the same name is not paused. The
 * leader of the queue's group withholds messages from receives.
 *
 * For a queue in group 0, a pause is a replicated setting, and every node passes the paused set to its engine. For a
 * queue in a data group, it is part of the queue's definition, which that group stores in its own log.
 */
import { ByteWriter } from "@kqueuey/base";
import type { QueueId } from "@kqueuey/queue";
import { encodeSetQueue, PAUSE_SETTING_PREFIX, queueId } from "@kqueuey/queue";
import type { NodeEngine } from "@kqueuey/replica";
import { METADATA_GROUP } from "@kqueuey/replica";
import type { CallContext } from "../broker.ts";
import { ifAppliedToDeletedQueue } from "../calls/engine-call.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import { removeExportLock } from "../moves/export-lock.ts";
import type { ClusterSettings } from "../settings/cluster-settings.ts";
import { awaitLocalApply } from "../settings/local-apply.ts";

/** Tracks the paused queues and keeps the engine in sync with the settings. */
export class QueuePauses {
  readonly #engine: NodeEngine;
  readonly #settings: ClusterSettings;
  readonly #calls: QueueCalls;
  #paused: ReadonlyMap<QueueId, number> = new Map();

  constructor(
    { engine, calls }: { readonly engine: NodeEngine; readonly calls: QueueCalls },
    settings: ClusterSettings,
  ) {
    this.#engine = engine;
    this.#calls = calls;
    this.#settings = settings;
    settings.onChange(() => this.#read());
    this.#read();
  }

  /** Returns the wall-clock time at which the queue was paused, or undefined if it is not paused. */
  pausedAtMs(queue: QueueId): number | undefined {
    return this.#paused.get(queue) ?? this.#pausedInDataGroups?.get(queue);
  }

  /** The names of the paused queues, sorted. */
  get names(): readonly string[] {
    const { directory } = this.#calls;
    const ids = new Set([...this.#paused.keys(), ...(this.#pausedInDataGroups?.keys() ?? [])]);
    return [...ids].flatMap((id) => directory.nameOf(id) ?? []).sort();
  }

  /** Pauses or resumes the queue. Returns false if it was already in that state. */
  set(context: CallContext, queue: string, isPaused: boolean): Promise<boolean> {
    return this.#calls.onQueue(context, queue, async (location) => {
      if (location.group !== METADATA_GROUP)
        return this.#setInDataGroup(context, { name: queue, id: location.queueId }, isPaused);
      // The local replica may be stale and still list a queue that was deleted.
      await this.#calls.confirmLocation(context, queue, location);
      const name = `${PAUSE_SETTING_PREFIX}${location.queueId}`;
      const isChanged = isPaused
        ? await this.#settings.put(name, String(this.#calls.host.wallMs()), { from: undefined })
        : await this.#settings.delete(name);
      // Refresh now, so that the next call on this node sees the change even before the change listener runs.
      this.#read();
      return isChanged;
    });
  }

  /** Removes the settings of a deleted queue. A failure is harmless, because queue ids are never reused. */
  async forget(queue: QueueId): Promise<void> {
    await removeExportLock(this.#settings, queue);
    if (!this.#paused.has(queue)) return;
    await this.#settings.delete(`${PAUSE_SETTING_PREFIX}${queue}`).catch(() => false);
  }

  async #setInDataGroup(
    context: CallContext,
    { name, id }: { readonly name: string; readonly id: QueueId },
    isPaused: boolean,
  ): Promise<boolean> {
    const writer = new ByteWriter();
    const requestId = this.#calls.ids.make(context, isPaused ? "pause" : "resume", name);
    const unchanged = { attributes: {}, extra: new Map(), tags: new Map() };
    encodeSetQueue(writer, { requestId, queueId: id, isPaused, ...unchanged });
    const request = { group: METADATA_GROUP, queue: name, command: writer.take() };
    const outcome = await this.#calls
      .commandUnless("not-as-expected", context, request)
      .catch(ifAppliedToDeletedQueue("deleted" as const));
    if (outcome === "deleted") return true;
    // A queue that was paused in group 0 keeps that setting when it is partitioned.
    if (!isPaused && this.#paused.has(id)) {
      await this.#settings.delete(`${PAUSE_SETTING_PREFIX}${id}`);
      this.#read();
    }
    // The next call on this node must see the change. A replayed outcome may have been superseded long ago.
    if (outcome?.kind !== "done" || !outcome.replayed)
      await awaitLocalApply(
        this.#calls,
        this.#settings,
        () => (this.pausedAtMs(id) !== undefined) === isPaused,
      );
    return outcome !== undefined;
  }

  get #pausedInDataGroups(): ReadonlyMap<QueueId, number> | undefined {
    return this.#engine.replica(METADATA_GROUP)?.machine.remoteQueues.paused;
  }

  #read(): void {
    const paused = new Map<QueueId, number>();
    for (const { name, value } of this.#settings.list(PAUSE_SETTING_PREFIX)) {
      const id = Number(name.slice(PAUSE_SETTING_PREFIX.length));
      if (Number.isSafeInteger(id) && id > 0) paused.set(queueId(id), Number(value));
    }
    this.#paused = paused;
    this.#engine.paused.set(paused.keys());
  }
}
