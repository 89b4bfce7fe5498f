/**
 * An application that sends a batch with deduplication keys, purges it, and sends a corrected batch with the same keys.
 * The first attempt of each wrong batch loses its response, so its retry can arrive after the purge.
 */
import { type ClusterClient, KQueueyError } from "@kqueuey/client";
import type { Findings } from "../checks/findings.ts";
import type { StackCluster } from "../cluster/stack-cluster.ts";
import { TRANSIENT } from "../workload/workload-context.ts";

const QUEUE = "imports";
const KEYS = ["a", "b", "c"];
/** The sender of a lost response is frozen for this long, which the purge usually needs at most. */
const RETRY_AFTER_MS = 700;
const POLL_MS = 50;

/** Repeats the import until `isRunning` returns false. A failed call may still take effect, so it ends the imports. */
export async function runCorrectedImports(
  stack: StackCluster,
  findings: Findings,
  { partitions, isRunning }: { readonly partitions: number; readonly isRunning: () => boolean },
): Promise<void> {
  const client = stack.spawn("import-operator").client();
  try {
    await client.createQueue(QUEUE, { attributes: { partitions } });
    for (let round = 0; isRunning(); round++) await correctImport(stack, findings, client, round);
  } catch (error) {
    if (!KQueueyError.is(error)) throw error;
    const text = `a call of an import failed with ${error.code}: ${error.message}`;
    stack.log(text);
    if (!TRANSIENT.test(error.code)) findings.report("valid-calls", text);
  }
  await client.close();
}

async function correctImport(
  stack: StackCluster,
  findings: Findings,
  client: ClusterClient,
  round: number,
): Promise<void> {
  const count = async (): Promise<number> => (await client.describeQueue(QUEUE)).available;
  const expectCount = async (expected: number, when: string): Promise<void> => {
    const found = await count();
    if (found !== expected)
      findings.report("purged-keys", `import ${round} has ${found} of ${expected} jobs ${when}`);
  };
  const app = stack.spawn(`importer-${round}`);
  stack.inject(
    { kind: "lost-response", atMs: 0, process: app.name, match: "send", refuseMs: 0 },
    () => app.freeze(RETRY_AFTER_MS),
  );
  const importer = app.client();
  let isSending = true;
  const wrong = Promise.allSettled([importer.queue(QUEUE).sendBatch(batchOf("wrong"))]).finally(
    () => {
      isSending = false;
      return importer.close();
    },
  );
  while (isSending && (await count()) < KEYS.length) await stack.sleep(POLL_MS);
  await client.purgeQueue(QUEUE);
  const [sent] = await wrong;
  if (sent.status === "rejected") throw sent.reason;
  await expectCount(0, "after its purge");
  await client.queue(QUEUE).sendBatch(batchOf("corrected"));
  await expectCount(KEYS.length, "after its correction");
  await client.purgeQueue(QUEUE);
  findings.add("correctedImports");
}

function batchOf(body: string): { body: string; key: string }[] {
  return KEYS.map((key) => ({ body, key }));
}
