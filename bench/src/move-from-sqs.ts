/**
 * Workload W14: measures `kqueuey move` from a standard SQS queue to a cluster. The queue is a mock on loopback that
 * delays each response. The time runs from the start of the command to its last deletion, so it leaves out the minute
 * in which a move confirms that SQS is empty. The trial fails unless every message arrives once.
 */
import { createHash } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { createClient } from "@kqueuey/client";
import { Program } from "../../test/system/harness/node-process.ts";
import { freePorts } from "../../test/system/harness/ports.ts";
import { until } from "../../test/system/harness/until.ts";
import type { Measurements } from "./load-protocol.ts";
import { largestResidentMiB } from "./resource-usage.ts";
import { kqueuey } from "./systems/kqueuey.ts";
import { QUEUE, withSystem } from "./trial.ts";
import type { Workload } from "./workload.ts";

const MESSAGES = 50_000;
const LATENCY_MS = 25;
const BODY = "x".repeat(128);
const BODY_DIGEST = createHash("md5").update(BODY).digest("hex");
const ENV = {
  AWS_PROFILE: "",
  AWS_ACCESS_KEY_ID: "fake",
  AWS_SECRET_ACCESS_KEY: "fake",
  AWS_REGION: "us-east-1",
  AWS_EC2_METADATA_DISABLED: "true",
};

/** W14. */
export const MOVE_FROM_SQS: Workload = {
  name: "move-from-sqs",
  alias: "W14",
  title: `a backlog moves from an SQS mock that takes ${LATENCY_MS} ms per call`,
  bodyBytes: BODY.length,
  metrics: [
    { name: "perSecond", label: "messages/s", moreIsBetter: true },
    { name: "moverMiB", label: "mover's peak MiB", moreIsBetter: false },
  ],
  fixedWarmUpSeconds: 0,
  appliesTo: (system) => system === kqueuey,
  loadSeconds: () => 25,
  run: (system) => withSystem(system, ({ target }) => measure(target.addresses)),
};

interface Input {
  readonly MaxNumberOfMessages?: number;
  readonly Entries?: readonly { readonly Id: string }[];
}

/** A queue that generates its messages, so that a call costs the same for any backlog. */
class Backlog {
  remaining = MESSAGES;
  #received = 0;

  respond(action: unknown, { MaxNumberOfMessages = 1, Entries = [] }: Input): object {
    if (action === "AmazonSQS.GetQueueAttributes")
      return { Attributes: { ApproximateNumberOfMessages: `${this.remaining}` } };
    if (action === "AmazonSQS.ReceiveMessage") {
      const length = Math.min(MaxNumberOfMessages, MESSAGES - this.#received);
      const ids = Array.from({ length }, () => `${this.#received++}`);
      return {
        Messages: ids.map((id) => ({
          MessageId: id,
          ReceiptHandle: id,
          Body: BODY,
          MD5OfBody: BODY_DIGEST,
        })),
      };
    }
    if (action === "AmazonSQS.DeleteMessageBatch") this.remaining -= Entries.length;
    return { Successful: Entries.map(({ Id }) => ({ Id })) };
  }
}

async function measure(endpoints: readonly string[]): Promise<Measurements> {
  await using client = createClient({ endpoints });
  await client.createQueue(QUEUE);
  const backlog = new Backlog();
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      const result = backlog.respond(request.headers["x-amz-target"], JSON.parse(body));
      setTimeout(() => response.end(JSON.stringify(result)), LATENCY_MS);
    });
  });
  const [port] = await freePorts(1);
  await once(server.listen(port, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${port}/123456789012/${QUEUE}`;
  const startedMs = performance.now();
  const mover = new Program(["move", url, QUEUE, "--endpoint", endpoints.join()], { env: ENV });
  try {
    let moverMiB = 0;
    const hasEnded = (): boolean => {
      if (!mover.running) return true;
      moverMiB = Math.max(moverMiB, largestResidentMiB([mover.pid]));
      return backlog.remaining <= 0;
    };
    await until(hasEnded, { what: "the last deletion", timeoutMs: 400_000 });
    const perSecond = (1_000 * MESSAGES) / (performance.now() - startedMs);
    const { available } = await client.describeQueue(QUEUE);
    if (available !== MESSAGES || backlog.remaining !== 0)
      throw new Error(`${available} of ${MESSAGES} messages have arrived: ${mover.output}`);
    return { perSecond, moverMiB };
  } finally {
    await mover.kill();
    server.close().closeAllConnections();
  }
}
