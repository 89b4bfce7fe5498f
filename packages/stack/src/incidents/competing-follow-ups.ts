/** The incident in which follow-up messages compete for slots and FIFO groups, where the later send must come last. */
import type { MessageContext } from "@kqueuey/client";
import { FIFO, type Incident, IncidentQueue, takeAll } from "./incident-queue.ts";

const TOTALS = "totals";
const LEDGER = "ledger.fifo";
const NOTICES = "notices";
const INDEX = "index";
const UPDATES_PER_ACCOUNT = 4;
const ACCOUNTS = 10;

/** Runs both ways in which an older follow-up could overtake a newer message. */
export async function competingFollowUps(incident: Incident): Promise<void> {
  await updateAccounts(incident);
  await delayFollowUp(incident);
}

/** One worker numbers the updates of each account. Jobs with different targets share no batch of completions. */
async function updateAccounts(incident: Incident): Promise<void> {
  const { plan, random, operator, findings } = incident;
  const queue = await new IncidentQueue(incident, "payments").create();
  for (const name of [TOTALS, NOTICES]) await operator.createQueue(name);
  await operator.createQueue(LEDGER, { attributes: { fifo: FIFO } });
  const updates: string[][] = [];
  const onFinish = (context: MessageContext, number: number): void => {
    const account = Math.floor(number / UPDATES_PER_ACCOUNT);
    const earlier = updates[account] ?? [];
    const body = `${account}:${earlier.length + 1}`;
    updates[account] = [...earlier, body];
    if (account % 2 === 0) context.send(TOTALS, { body, slot: String(account) });
    else context.send(LEDGER, { body, groupId: String(account) });
    if (random.chance(1, 3)) context.send(NOTICES, body);
  };
  await queue.send(ACCOUNTS * UPDATES_PER_ACCOUNT, () => ({
    workMs: random.pick([0, 0, 1]),
    onFinish,
  }));
  queue.startWorker();
  await queue.drain();
  const bodies = [...(await takeAll(operator, TOTALS)), ...(await takeAll(operator, LEDGER))];
  updates.forEach((sent, account) => {
    const expected = (account % 2 === 0 ? sent.slice(-1) : sent).join();
    const found = bodies.filter((body) => sent.includes(body)).join();
    if (found !== expected)
      findings.report("send-order", `got ${found} instead of ${expected}: ${JSON.stringify(plan)}`);
  });
}

/** A follow-up waits in transit for room in its queue, and a newer message for its slot arrives there first. */
async function delayFollowUp(incident: Incident): Promise<void> {
  const { plan, stack, operator, findings } = incident;
  const queue = await new IncidentQueue(incident, "edits").create();
  await operator.createQueue(INDEX, { attributes: { maxMessages: 2 } });
  const index = operator.queue(INDEX);
  await index.sendBatch(["other", "other"]);
  const version = (body: string) => ({ body, key: body, slot: "document" });
  await queue.send(1, () => ({
    workMs: 1,
    onFinish: (context) => context.send(INDEX, version("older")),
  }));
  queue.startWorker();
  await stack.until(async () => (await operator.describeQueue(queue.name)).inTransit?.count === 1);
  await stack.sleep(plan.durationMs);
  await index.tombstone(await index.receive({ maxMessages: 2 }));
  await index.send(version("newer"));
  await queue.drain();
  const found = (await takeAll(operator, INDEX)).join();
  if (found !== "newer")
    findings.report("send-order", `a delayed follow-up left "${found}": ${JSON.stringify(plan)}`);
}
