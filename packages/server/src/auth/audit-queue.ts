/** Sends what was done and refused to a queue, so that it can be read, kept and searched elsewhere. */
import { randomUUID } from "node:crypto";
import { encodeUtf8 } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import type { Broker, CallContext, NewMessage } from "../broker/broker.ts";
import { CallAborter } from "../broker/call-signal.ts";
import type { Logger } from "../observe/log.ts";
import type { AuditRecord } from "./audit.ts";

/** Records that wait while nobody takes them; the log has them all. */
const WAITING_MAX = 10_000;
const AT_ONCE_MAX = 100;
const AGAIN_MS = 1_000;

export class AuditQueue {
  readonly #queue: string;
  readonly #broker: Pick<Broker, "send" | "createQueue">;
  readonly #logger: Logger;
  #waiting: NewMessage[] = [];
  #lost = 0;
  #isSending = false;

  constructor(queue: string, broker: Pick<Broker, "send" | "createQueue">, logger: Logger) {
    this.#queue = queue;
    this.#broker = broker;
    this.#logger = logger;
  }

  readonly keep = (record: AuditRecord): void => {
    if (this.#waiting.length >= WAITING_MAX) {
      this.#lost += 1;
      return;
    }
    this.#waiting.push({ body: encodeUtf8(JSON.stringify(record)), attributes: [] });
    if (this.#isSending) return;
    this.#isSending = true;
    void this.#sendAll();
  };

  async #sendAll(): Promise<void> {
    while (this.#waiting.length > 0) {
      const some = this.#waiting.slice(0, AT_ONCE_MAX);
      const refusals = await this.#store(some);
      this.#waiting.splice(0, some.length);
      const [first] = refusals;
      if (first !== undefined) {
        const lost = { queue: this.#queue, records: refusals.length, why: first.message };
        this.#logger.error("audit.lost", lost);
      }
      this.#tellLost();
    }
    // At once: a record that comes a moment later has to begin anew.
    this.#isSending = false;
  }

  #tellLost(): void {
    if (this.#lost === 0) return;
    const why = "the queue took none for too long";
    this.#logger.error("audit.lost", { queue: this.#queue, records: this.#lost, why });
    this.#lost = 0;
  }

  /** Tries for as long as that may help. Gives a reason for each record that was not stored. */
  async #store(messages: readonly NewMessage[]): Promise<readonly KQueueyError[]> {
    // One id for all tries: a call whose answer was lost may have stored them.
    const context = { principal: "cluster", signal: new CallAborter(), requestId: randomUUID() };
    for (;;) {
      try {
        const results = await this.#send(context, messages);
        return results.flatMap((result) => (result.ok ? [] : [result.error]));
      } catch (error) {
        const why = KQueueyError.from(error);
        if (!why.retryable) return messages.map(() => why);
      }
      await new Promise<void>((resolve) => {
        // A node that stops does not wait for it.
        setTimeout(resolve, AGAIN_MS).unref();
      });
    }
  }

  /** Makes the queue when it is not there. */
  async #send(context: CallContext, messages: readonly NewMessage[]): ReturnType<Broker["send"]> {
    try {
      return await this.#broker.send(context, this.#queue, messages);
    } catch (error) {
      if (KQueueyError.from(error).code !== "QUEUE_NOT_FOUND") throw error;
    }
    const { principal, signal } = context;
    const nothing = { attributes: {}, extra: {}, tags: {} };
    await this.#broker.createQueue({ principal, signal }, this.#queue, nothing);
    return await this.#send(context, messages);
  }
}
