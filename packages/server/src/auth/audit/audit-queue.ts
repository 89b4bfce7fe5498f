/** Forwards audit records to a queue, so that other systems can consume, archive and search them. */

import { encodeUtf8 } from "@kqueuey/base";
import { AUDIT_SENDER, KQueueyError } from "@kqueuey/contract";
import type { Broker, CallContext, NewMessage } from "../../broker/broker.ts";
import { CallAborter } from "../../broker/call-signal.ts";
import { randomUuid } from "../../broker/uuids.ts";
import { type Host, sleep } from "../../host/host-port.ts";
import type { Logger } from "../../observe/log.ts";
import type { AuditRecord } from "./audit-log.ts";

/**
 * The maximum number of unsent records. Further records are not sent to the queue, but they are still in the log
 * output.
 */
const WAITING_MAX = 10_000;
const BATCH_MAX = 100;
const RETRY_DELAY_MS = 1_000;

/** Buffers audit records and sends them in batches, retrying while the cluster is unavailable. */
export class AuditQueue {
  readonly #queue: string;
  readonly #broker: Pick<Broker, "send" | "createQueue">;
  readonly #logger: Logger;
  readonly #host: Host;
  #waiting: NewMessage[] = [];
  #lost = 0;
  #isSending = false;

  constructor(
    queue: string,
    broker: Pick<Broker, "send" | "createQueue">,
    logger: Logger,
    host: Host,
  ) {
    this.#host = host;
    this.#queue = queue;
    this.#broker = broker;
    this.#logger = logger;
  }

  readonly enqueue = (record: AuditRecord): void => {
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
      const batch = this.#waiting.slice(0, BATCH_MAX);
      const errors = await this.#store(batch);
      this.#waiting.splice(0, batch.length);
      const [first] = errors;
      if (first !== undefined) {
        const lost = { queue: this.#queue, records: errors.length, why: first.message };
        this.#logger.error("audit.lost", lost);
      }
      this.#logOverflow();
    }
    // Clear the flag synchronously with the loop's last check, so that a record that arrives right afterwards starts a
    // new loop.
    this.#isSending = false;
  }

  #logOverflow(): void {
    if (this.#lost === 0) return;
    const why = "the buffer overflowed while the audit queue was unavailable";
    this.#logger.error("audit.lost", { queue: this.#queue, records: this.#lost, why });
    this.#lost = 0;
  }

  /** Sends a batch, retrying while the error is retryable. Returns one error for each record that was not stored. */
  async #store(messages: readonly NewMessage[]): Promise<readonly KQueueyError[]> {
    // All attempts share one request id, because an attempt whose response was lost may have stored the records.
    const context = {
      principal: AUDIT_SENDER,
      signal: new CallAborter(),
      requestId: randomUuid(this.#host),
    };
    for (;;) {
      try {
        const results = await this.#send(context, messages);
        return results.flatMap((result) => (result.ok ? [] : [result.error]));
      } catch (error) {
        const failure = KQueueyError.from(error);
        if (!failure.retryable) return messages.map(() => failure);
      }
      await sleep(this.#host, RETRY_DELAY_MS);
    }
  }

  /** Sends a batch, creating the queue first if it does not exist. */
  async #send(context: CallContext, messages: readonly NewMessage[]): ReturnType<Broker["send"]> {
    try {
      return await this.#broker.send(context, this.#queue, messages);
    } catch (error) {
      if (KQueueyError.from(error).code !== "QUEUE_NOT_FOUND") throw error;
    }
    const { principal, signal } = context;
    const defaults = { attributes: {}, extra: {}, tags: {} };
    await this.#broker.createQueue({ principal, signal }, this.#queue, defaults);
    return await this.#send(context, messages);
  }
}
