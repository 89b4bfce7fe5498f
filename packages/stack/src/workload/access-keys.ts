/** The access keys of a secured run, their changes, and the check that a change takes effect on open connections. */
import { must } from "@kqueuey/base";
import { type AccessKey, KQueueyError } from "@kqueuey/client";
import type { Findings } from "../checks/findings.ts";
import type { StackCluster } from "../cluster/stack-cluster.ts";
import { queueUrl } from "./aws-ports.ts";

/**
 * `rotate` gives the workers' key a new secret and keeps the old one valid, which must disturb no call. The other
 * changes take the access of a guest away: they replace its secret at once, restrict its rights or revoke its key.
 */
export interface KeyChange {
  readonly kind: "key-change";
  readonly change: "rotate" | "replace" | "restrict" | "revoke";
  /** The node that makes the change. The guest calls only this node, because the others may apply the change later. */
  readonly node: number;
}

const WORKER_KEY = "worker";
/** The senders exceed this limit at times, so that they retry throttled calls. */
const SENDER_LIMITS = { callsPerSecond: 5 };
const GUEST_QUEUE = "guests";
const GRACE_MS = 30 * 86_400_000;
/** The time that a node gets to pass a change on to its edges. */
const PROPAGATION_MS = 100;

/** Creates the guests' queue, and returns keys with only the rights that senders and workers need. */
export async function setUpKeys(
  stack: StackCluster,
  prefix: string,
): Promise<Record<"sender" | "worker", AccessKey>> {
  const allow = (...rights: string[]) => rights.map((right) => `${right}:${prefix}*`);
  const { keys } = must(stack.served(1), "node 1");
  // Cancelling a job that has become a dead letter needs the right to receive it.
  const senderRights = allow("send", "publish", "receive");
  const sender = await keys.create("sender", senderRights, "simulator", SENDER_LIMITS);
  const { id, secret } = await keys.create(WORKER_KEY, allow("send", "receive"), "simulator");
  const client = stack.spawn("administrator").client();
  await client.createQueue(GUEST_QUEUE);
  await client.close();
  await awaitKey(stack, id);
  return { sender: { id: sender.id, secret: sender.secret }, worker: { id, secret } };
}

/** Creates an access key in a healthy cluster, and waits until every node knows it. */
export async function createKey(
  stack: StackCluster,
  name: string,
  rights: readonly string[],
): Promise<AccessKey> {
  const { keys } = must(stack.served(1), "node 1");
  const { id, secret } = await keys.create(name, rights, "simulator");
  await awaitKey(stack, id);
  return { id, secret };
}

/** Makes a change and checks its effect. It gives up if a fault interferes, and never ends if the node crashes. */
export async function changeKey(
  stack: StackCluster,
  change: KeyChange,
  findings: Findings,
): Promise<void> {
  try {
    if (change.change === "rotate")
      await stack.served(change.node)?.keys.rotate(WORKER_KEY, GRACE_MS);
    else await lockGuestOut(stack, change, findings);
  } catch (error) {
    if (!KQueueyError.is(error) || error.code === "INTERNAL") throw error;
    stack.log(`the change of an access key was abandoned: ${error.message}`);
  }
}

function awaitKey(stack: StackCluster, id: string): Promise<boolean> {
  return stack.until(() =>
    stack.sim.ids.every((node) =>
      stack
        .served(node)
        ?.keys.list()
        .some((key) => key.id === id),
    ),
  );
}

async function lockGuestOut(
  stack: StackCluster,
  { change, node }: KeyChange,
  findings: Findings,
): Promise<void> {
  const keys = stack.served(node)?.keys;
  if (keys === undefined) return;
  const { id, secret } = await keys.create(`guest_${change}`, [`send:${GUEST_QUEUE}`], "simulator");
  const key = { id, secret };
  await stack.sleep(PROPAGATION_MS);
  const guest = stack.spawn(id);
  const client = guest.client({ endpoints: [stack.urlOf(node)], discover: false, accessKey: key });
  const sendNative = () =>
    client
      .queue(GUEST_QUEUE)
      .send("visit", { timeoutMs: 2_000 })
      .then(
        () => true,
        () => false,
      );
  const input = { QueueUrl: queueUrl(GUEST_QUEUE), MessageBody: "visit" };
  const sendSqs = () =>
    guest.sqs("SendMessage", input, { node, key }).then(
      ({ status }) => status === 200,
      () => false,
    );
  const hadAccess = (await sendNative()) && (await sendSqs());
  if (change === "replace") await keys.rotate(id, 0);
  else if (change === "restrict") await keys.setRights(id, [`receive:${GUEST_QUEUE}`]);
  else await keys.revoke(id);
  await stack.sleep(PROPAGATION_MS);
  if ((await Promise.all([sendNative(), sendSqs()])).includes(true))
    findings.report("access-keys", `node ${node} accepted a send after the change "${change}"`);
  else if (hadAccess) findings.add("key-change");
  await client.close();
}
