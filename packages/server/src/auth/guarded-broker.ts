/**
 * Wraps the broker with authorization, rate limits, queue quotas and auditing. All APIs call the broker through this
 * wrapper, so it is the only place where broker calls are checked against the caller's rights.
 */
import type { KQueueyError } from "@kqueuey/contract";
import type { Broker, CallContext, NewMessage } from "../broker/broker.ts";
import { CALL_NEEDS } from "./needs.ts";
import { checkRoom, QueueTurns, type Room } from "./queue-room.ts";
import { listSeenFigures } from "./seen-figures.ts";

/** The access control decisions that the wrapper needs. */
export interface Judge {
  /** Set while the node has not yet caught up with its cluster. Calls wait for it before they are authorized. */
  readonly pending: Promise<void> | undefined;
  /** Returns the error if the caller may not make the call, and undefined if it may. */
  refusal(context: CallContext, call: keyof Broker, queue?: string): KQueueyError | undefined;
  /** Charges one call and `bytes` of messages to the caller's rate limits. Returns THROTTLED if a limit is exceeded. */
  throttled(context: CallContext, bytes: number): KQueueyError | undefined;
  /** Records the outcome of an administrative call, or a rejection, in the audit log. */
  told(context: CallContext, what: keyof Broker, on: string | undefined, error?: unknown): void;
  /** Returns a predicate for the queues that the caller may see, or undefined if it may see all. */
  sight(context: CallContext): ((queue: string) => boolean) | undefined;
  /** The caller's queue quota, or undefined if it has none. */
  roomOf(context: CallContext): Room | undefined;
}

type QueueCall = Exclude<keyof Broker, "listQueues" | "listQueueFigures" | "clusterStatus">;

type Call<Rest extends unknown[], T> = (
  context: CallContext,
  queue: string,
  ...rest: Rest
) => Promise<T>;

/**
 * Wraps one broker method with the checks. `targetsOf` returns the other queues that the call causes messages to be
 * sent to.
 */
type Hold = <Rest extends unknown[], T>(
  name: QueueCall,
  call: Call<Rest, T>,
  fed?: ((...rest: Rest) => Others) | undefined,
  /** The message bytes that the call counts against the rate limit. */
  weigh?: (...rest: Rest) => number,
) => Call<Rest, T>;

function holderFor(judge: Judge): Hold {
  return (name, call, fed, weigh) => {
    const need = CALL_NEEDS[name];
    const judged: typeof call = (context, queue, ...rest) => {
      let refusal = judge.refusal(context, name, queue);
      if (fed !== undefined) {
        for (const other of fed(...rest)) {
          if (other !== undefined) refusal ??= refusalToFeed(judge, context, other);
        }
      }
      if (refusal !== undefined) {
        judge.told(context, name, queue, refusal);
        return Promise.reject(refusal);
      }
      if (need !== "see") {
        const wait = judge.throttled(context, weigh?.(...rest) ?? 0);
        if (wait !== undefined) return Promise.reject(wait);
      }
      const done = call(context, queue, ...rest);
      if (need === "manage") {
        done.then(
          () => judge.told(context, name, queue),
          (error: unknown) => judge.told(context, name, queue, error),
        );
      }
      return done;
    };
    return (context, queue, ...rest) => {
      const { pending } = judge;
      if (pending === undefined) return judged(context, queue, ...rest);
      return pending.then(() => judged(context, queue, ...rest));
    };
  };
}

/** Returns a broker that checks every call with `authorizer`. */
export function guardBroker(broker: Broker, judge: Judge): Broker {
  const held = holderFor(judge);
  return {
    createQueue: held("createQueue", makeWithRoom(broker, judge), ({ attributes }) => [
      attributes.deadLetter?.queue,
    ]),
    describeQueue: held("describeQueue", (...args) => broker.describeQueue(...args)),
    listQueues: async (context, options) => {
      const sees = await sightOf(judge, context, "listQueues");
      if (sees === undefined) return broker.listQueues(context, options);
      return listSeen(broker, context, { ...options, sees });
    },
    setQueueAttributes: held(
      "setQueueAttributes",
      (...args) => broker.setQueueAttributes(...args),
      ({ attributes }) => [attributes.deadLetter?.queue],
    ),
    replaceText: held("replaceText", (...args) => broker.replaceText(...args)),
    deleteQueue: held("deleteQueue", (...args) => broker.deleteQueue(...args)),
    purgeQueue: held("purgeQueue", (...args) => broker.purgeQueue(...args)),
    pauseQueue: held("pauseQueue", (...args) => broker.pauseQueue(...args)),
    peekMessages: held("peekMessages", async (context, queue, query) => {
      const page = await broker.peekMessages(context, queue, query);
      // Dead-lettered messages are in another queue, whose name is known only now.
      const refusal = judge.refusal(context, "peekMessages", page.queue);
      if (refusal === undefined) return page;
      judge.told(context, "peekMessages", page.queue, refusal);
      throw refusal;
    }),
    explainMessage: held("explainMessage", (...args) => broker.explainMessage(...args)),
    listQueueFigures: async (context, query) => {
      const sees = await sightOf(judge, context, "listQueueFigures");
      if (sees === undefined) return broker.listQueueFigures(context, query);
      return listSeenFigures(broker, context, { ...query, sees });
    },
    startMoveTask: held(
      "startMoveTask",
      (...args) => broker.startMoveTask(...args),
      ({ destination }) => [destination],
    ),
    listMoveTasks: held("listMoveTasks", (...args) => broker.listMoveTasks(...args)),
    cancelMoveTask: held("cancelMoveTask", (...args) => broker.cancelMoveTask(...args)),
    send: held("send", (...args) => broker.send(...args), undefined, bytesOf),
    sendPacked: held(
      "sendPacked",
      (...args) => broker.sendPacked(...args),
      undefined,
      ({ bytes }) => bytes.length,
    ),
    receive: held("receive", (...args) => broker.receive(...args)),
    tombstone: held("tombstone", (...args) => broker.tombstone(...args)),
    tombstoneRuns: held("tombstoneRuns", (...args) => broker.tombstoneRuns(...args)),
    extend: held("extend", (...args) => broker.extend(...args)),
    release: held("release", (...args) => broker.release(...args)),
    clusterStatus: async (context) => {
      admit(judge, context, "clusterStatus");
      const status = await broker.clusterStatus(context);
      const sees = judge.sight(context);
      if (sees === undefined) return status;
      const pausedQueues = status.pausedQueues.filter(sees);
      return { ...status, pausedQueues, lastBackup: undefined };
    },
  };
}

/** Wraps `createQueue` with the caller's queue quota. */
function makeWithRoom(broker: Broker, judge: Judge): Broker["createQueue"] {
  const turns = new QueueTurns();
  return (context, queue, options) => {
    const room = judge.roomOf(context);
    if (room === undefined) return broker.createQueue(context, queue, options);
    return turns.take(room.id, async () => {
      await checkRoom(broker, context, { room, queue });
      return broker.createQueue(context, queue, options);
    });
  };
}

async function sightOf(
  judge: Judge,
  context: CallContext,
  name: "listQueues" | "listQueueFigures",
): Promise<ReturnType<Judge["sight"]>> {
  await judge.pending;
  admit(judge, context, name);
  return judge.sight(context);
}

/** Authorizes a call that is not about one queue. Audits and throws the rejection. */
function admit(judge: Judge, context: CallContext, name: Exclude<keyof Broker, QueueCall>): void {
  const refusal = judge.refusal(context, name);
  if (refusal === undefined) return;
  judge.told(context, name, undefined, refusal);
  throw refusal;
}

function bytesOf(messages: readonly NewMessage[]): number {
  return messages.reduce((sum, { body }) => sum + body.length, 0);
}

type Others = readonly (string | undefined)[];

/**
 * Authorizes routing messages into `queue`. The right `manage` suffices as well as `send`, because a queue's manager
 * decides what goes into it.
 */
function refusalToFeed(
  judge: Judge,
  context: CallContext,
  queue: string,
): KQueueyError | undefined {
  const refusal = judge.refusal(context, "send", queue);
  if (refusal === undefined || judge.refusal(context, "setQueueAttributes", queue) === undefined) {
    return undefined;
  }
  return refusal;
}

/** The number of names fetched per step while filtering the queue list. */
const LOOK_AT = 1_000;

/** Like `listQueues`, but omits the queues that the caller may not see and still fills the page. */
async function listSeen(
  broker: Broker,
  context: CallContext,
  options: Parameters<Broker["listQueues"]>[1] & { readonly sees: (queue: string) => boolean },
): Promise<readonly string[]> {
  const { prefix, limit, sees } = options;
  const seen: string[] = [];
  let { after } = options;
  while (seen.length < limit) {
    const names = await broker.listQueues(context, { prefix, after, limit: LOOK_AT });
    for (const name of names) if (sees(name)) seen.push(name);
    const last = names.at(-1);
    if (last === undefined || names.length < LOOK_AT) break;
    after = last;
  }
  return seen.slice(0, limit);
}
