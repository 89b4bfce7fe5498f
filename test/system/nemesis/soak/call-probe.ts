/** Keeps making requests with `call`, which waits for a result by message id, and checks each reply. */
import { setTimeout as pause } from "node:timers/promises";
import { createClient, KQueueyError } from "@kqueuey/client";
import { TRANSIENT } from "@kqueuey/stack/workload";

/** The queue of the probe. It has no partitions and no other traffic. */
export const CALLS_QUEUE = "calls";
const CALLERS = 10;
const PAUSE_MS = 250;
const TIMEOUT_MS = 60_000;
/** A result outlasts the wait for it, and expires early enough not to look like a leak. */
const KEEP_RESULT_MS = 2 * TIMEOUT_MS;

/** Makes calls until `signal` aborts, and then describes each kind of violation. */
export async function probeCalls(
  endpoints: readonly string[],
  signal: AbortSignal,
  log: (line: string) => void,
): Promise<string[]> {
  await using client = createClient({ endpoints, timeoutMs: TIMEOUT_MS });
  const queue = client.queue<number, number>(CALLS_QUEUE);
  const worker = queue.work(({ data }) => -data, { concurrency: CALLERS });
  const violations = new Set<string>();
  let [made, answered] = [0, 0];
  const call = async (request: number): Promise<void> => {
    const { data } = await queue.call({ data: request, keepResultMs: KEEP_RESULT_MS });
    answered += 1;
    if (data !== -request) violations.add(`calls: request ${request} got the reply ${data}`);
  };
  const repeat = async (): Promise<void> => {
    while (!signal.aborted) {
      await call(++made).catch((error: unknown) => {
        if (!(error instanceof KQueueyError && TRANSIENT.test(error.code)))
          violations.add(`calls: ${String(error)}`);
      });
      await pause(PAUSE_MS);
    }
  };
  await Promise.all(Array.from({ length: CALLERS }, repeat));
  await worker.stop();
  log(`${answered} of ${made} calls were answered`);
  if (answered < made / 2) violations.add(`calls: only ${answered} of ${made} were answered`);
  return [...violations];
}
