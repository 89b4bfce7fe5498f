/**
 * Pauses queues: a small setting that the whole cluster knows, by the queue's id, so that a new queue of an old name is
 * not paused. Each node tells its engine, and the one that leads holds receives back.
 */
import type { QueueId } from "@kqueuey/queue";
import { queueId } from "@kqueuey/queue";
import type { NodeEngine } from "@kqueuey/replica";
import type { CallContext } from "./broker.ts";
import type { ClusterSettings } from "./cluster-settings.ts";
import type { QueueCalls } from "./queue-calls.ts";

const PREFIX = "paused/";

export class Pausing {
  readonly #engine: NodeEngine;
  readonly #settings: ClusterSettings;
  readonly #calls: QueueCalls;
  readonly #wallMs: () => number;
  #paused: ReadonlyMap<QueueId, number> = new Map();

  constructor(
    { engine, calls }: { readonly engine: NodeEngine; readonly calls: QueueCalls },
    { settings, wallMs }: { readonly settings: ClusterSettings; wallMs(): number },
  ) {
    this.#engine = engine;
    this.#calls = calls;
    this.#settings = settings;
    this.#wallMs = wallMs;
    settings.onChange(() => this.#read());
    this.#read();
  }

  /** Since when the queue is paused, wall clock; undefined when it is not. */
  pausedAtMs(queue: QueueId): number | undefined {
    return this.#paused.get(queue);
  }

  /** Of the paused queues, in their order. */
  get names(): readonly string[] {
    const { directory } = this.#calls;
    return [...this.#paused.keys()].flatMap((id) => directory.nameOf(id) ?? []).sort();
  }

  /** False: it was so already. */
  set(context: CallContext, queue: string, isPaused: boolean): Promise<boolean> {
    return this.#calls.onQueue(context, queue, async (place) => {
      // This node may have heard of a queue that is gone by now.
      await this.#calls.checkPlace(context, queue, place);
      const name = `${PREFIX}${place.queueId}`;
      const isChanged = isPaused
        ? await this.#settings.put(name, String(this.#wallMs()), { from: undefined })
        : await this.#settings.delete(name);
      // Whoever asks this node next is told of it, also before it is told itself.
      this.#read();
      return isChanged;
    });
  }

  /** The queue is gone. Its setting does no harm if it can't be removed: ids are not given twice. */
  async forget(queue: QueueId): Promise<void> {
    if (!this.#paused.has(queue)) return;
    await this.#settings.delete(`${PREFIX}${queue}`).catch(() => false);
  }

  #read(): void {
    const paused = new Map<QueueId, number>();
    for (const { name, value } of this.#settings.list(PREFIX)) {
      const id = Number(name.slice(PREFIX.length));
      if (Number.isSafeInteger(id) && id > 0) paused.set(queueId(id), Number(value));
    }
    this.#paused = paused;
    this.#engine.paused.set(paused.keys());
  }
}
