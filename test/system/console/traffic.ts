/** Generates the data that the console tests display: many idle queues and a few active ones. */
import { type ClusterClient, createClient, DeadLetter } from "@kqueuey/client";

const ORDER = {
  order: 4711,
  customer: "Ada Lovelace",
  items: [{ sku: "A-1", count: 2 }],
  note: "<b>Leave it at reception</b>",
};
const EVERY_MS = 300;
const WORK_MS = 400;
/** A call's timeout includes its wait behind the other calls, which is long on a busy machine. */
const CREATIONS_AT_ONCE = 250;

/** Runs senders and workers on a few queues until it is stopped. */
export class Traffic {
  readonly #client: ClusterClient;
  #timer: ReturnType<typeof setInterval> | undefined;
  #round = 0;

  constructor(endpoints: readonly string[]) {
    this.#client = createClient({ endpoints: [...endpoints] });
  }

  /** Creates `tenants` empty queues and starts the traffic on the active ones. */
  async start(tenants: number): Promise<void> {
    const numbers = Array.from({ length: tenants }, (_, index) => String(index).padStart(5, "0"));
    for (let at = 0; at < tenants; at += CREATIONS_AT_ONCE) {
      const some = numbers.slice(at, at + CREATIONS_AT_ONCE);
      await Promise.all(some.map((number) => this.#client.createQueue(`tenant-${number}`)));
    }
    await this.#orders();
    await this.#invoices();
    await this.#emails();
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await this.#client.close();
  }

  /** Starts a busy queue whose workers keep up with the senders. */
  async #orders(): Promise<void> {
    await this.#client.ensureQueue("orders");
    const orders = this.#client.queue("orders");
    orders.work(() => new Promise((done) => setTimeout(done, WORK_MS)), { concurrency: 100 });
    this.#timer = setInterval(() => {
      this.#round += 1;
      // The rate varies so that the charts are not flat.
      const count = 18 + Math.round(12 * Math.sin(this.#round / 5));
      const bodies = Array.from({ length: count }, () => JSON.stringify(ORDER));
      // Sends fail during a failover, which the charts should show.
      orders.sendBatch(bodies).catch(() => undefined);
    }, EVERY_MS);
  }

  /** Fills a dead-letter queue with messages that carry a failure reason. */
  async #invoices(): Promise<void> {
    await this.#client.ensureQueue("invoices-dead");
    const deadLetter = { queue: "invoices-dead", maximumReceives: 3 };
    await this.#client.ensureQueue("invoices", { attributes: { deadLetter } });
    const invoices = this.#client.queue("invoices");
    await invoices.sendBatch(["invoice 1", "invoice 2", "invoice 3"]);
    const fail = (): never => {
      throw new DeadLetter("the total is not a number");
    };
    invoices.work(fail, { onError: () => undefined });
  }

  /** Creates a FIFO group that is blocked because its first message is in flight. */
  async #emails(): Promise<void> {
    await this.#client.ensureQueue("emails.fifo");
    const emails = this.#client.queue("emails.fifo");
    const mails = { welcome: "Welcome, Ada", order: "Your first order" };
    for (const [id, subject] of Object.entries(mails)) {
      const data = { subject, to: "ada@example.org" };
      await emails.send({ data, groupId: "ada", key: id });
    }
    await emails.receive({ maxMessages: 1, visibilityTimeoutMs: 600_000 });
  }
}
