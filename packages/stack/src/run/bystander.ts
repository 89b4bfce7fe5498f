/**
 * The bystander is a small queue that has no relation to any other, and must keep working through every fault that is
 * not its own. It passes one message at a time from a sender to a worker.
 *
 * - A call may fail with a transient error only if a node or a connection had a fault during that round.
 * - A call may be refused only if a fault has taken away disk space. No other queue may cause a refusal.
 */

import { type ClusterClient, KQueueyError } from "@kqueuey/client";
import { decodeErrorPayload, decodeFrame, FRAME_KIND } from "@kqueuey/contract";
import { tooLate } from "@kqueuey/sim";
import type { Findings } from "../checks/findings.ts";
import type { StackCluster } from "../cluster/stack-cluster.ts";

const QUEUE = "bystander";
const PAUSE_MS = 500;
/** The message of a lost response returns after this time. */
const LEASE_MS = 2_000;
/** A round without faults must end within this time. */
const ROUND_MS_MAX = 10_000;
const TRANSIENT = /^(THROTTLED|UNAVAILABLE|OUTCOME_UNKNOWN|DEADLINE_EXCEEDED|RECEIPT_STALE)$/;

/** The application that uses the bystander queue. */
export class Bystander {
  readonly #stack: StackCluster;
  readonly #findings: Findings;
  readonly #client: ClusterClient;
  readonly #mayLackSpace: boolean;
  #rounds = Promise.resolve();
  #isStopping = false;

  constructor(stack: StackCluster, findings: Findings, mayLackSpace: boolean) {
    this.#stack = stack;
    this.#findings = findings;
    const app = stack.spawn(QUEUE);
    // The client retries STORAGE_FULL, which would hide a refusal that ends before the call's deadline.
    app.onFrame = (bytes) => {
      const { kind, payloadStart } = decodeFrame(bytes);
      if (kind !== FRAME_KIND.error || mayLackSpace) return;
      const { code, message } = decodeErrorPayload(bytes, payloadStart);
      if (code === "STORAGE_FULL") findings.report("bystander", `a call was refused: ${message}`);
    };
    this.#client = app.client();
    this.#mayLackSpace = mayLackSpace;
  }

  async start(): Promise<void> {
    await this.#client.createQueue(QUEUE, { attributes: { visibilityTimeoutMs: LEASE_MS } });
    this.#rounds = this.#run();
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#rounds;
    await this.#client.close();
  }

  async #run(): Promise<void> {
    const stack = this.#stack;
    while (!this.#isStopping) {
      const round = { hasEnded: false, hadFault: false };
      const outcome = this.#passMessage()
        .catch((error: unknown) => error)
        .finally(() => {
          round.hasEnded = true;
        });
      const isInTime = await stack.until(() => {
        round.hadFault ||= !stack.isCalm;
        return round.hasEnded;
      }, ROUND_MS_MAX);
      if (!isInTime && !round.hadFault)
        this.#findings.report("bystander", tooLate(`a message took more than ${ROUND_MS_MAX} ms`));
      const error = await outcome;
      if (error === undefined) this.#findings.add("bystander");
      else if (!KQueueyError.is(error)) throw error;
      else if (!this.#isExcused(error, round.hadFault))
        this.#findings.report("bystander", `a call failed with ${error.code}: ${error.message}`);
      await stack.sleep(PAUSE_MS);
    }
  }

  /** A round that finds the message of a failed round sends no other, so that the queue stays small. */
  async #passMessage(): Promise<void> {
    const queue = this.#client.queue(QUEUE);
    const { available, inFlight } = await this.#client.describeQueue(QUEUE);
    const isEmpty = available + inFlight === 0;
    if (isEmpty) await queue.send("payment");
    do {
      const [message] = await queue.receive({ waitMs: LEASE_MS });
      if (message === undefined) continue;
      await message.ack();
      return;
    } while (isEmpty && !this.#isStopping);
  }

  #isExcused({ code }: KQueueyError, hadFault: boolean): boolean {
    return code === "STORAGE_FULL" ? this.#mayLackSpace : hadFault && TRANSIENT.test(code);
  }
}
