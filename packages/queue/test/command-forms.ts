/**
 * One encoded sample of every form of every command. A form is a variant that differs in its optional fields, and
 * therefore possibly in its entry version. Each name begins with the command's kind.
 */

import { groupId, logIndex } from "@kqueuey/base";
import type { SyncQueueCommand } from "../src/format/catalogue/sync-commands.ts";
import { KEEP_DEADLINE, KEEP_DEADLINE_STOPPING } from "../src/format/commands/job-commands.ts";
import { encodeLimitMemory } from "../src/format/limits/limit-memory-command.ts";
import { type Job, jobFor, PLAIN_JOB } from "../src/format/messages/job-record.ts";
import { encodeReportRoom, encodeShip } from "../src/format/transfers/transfer-commands.ts";
import {
  DEFAULT_ATTRIBUTES,
  DELIVERY,
  encodeChangeGroups,
  encodeClaimPlace,
  encodeClearReports,
  encodeCloseParents,
  encodeCompleteBatch,
  encodeHoldGroups,
  encodeKeyedBatch,
  encodeReceive,
  encodeRecoverGroup,
  encodeReportChildren,
  encodeReserveQueue,
  encodeSetQueue,
  encodeStartMove,
  encodeStoreExcerpts,
  encodeStoreTraces,
  encodeSyncQueue,
  endFreezeCommand,
  fencingToken,
  freezeCommand,
  keyClaimOf,
  NO_REQUEST_ID,
  OCCUPIED_SEQUENCE,
  queueId,
  type ReserveQueueCommand,
  type SetQueueCommand,
  sequence,
} from "../src/index.ts";
import { encodeCommand as command, keyOf, recordOf, sum32 } from "./commands.ts";
import {
  advancePartition,
  confirmSync,
  encoded,
  partitionQueue,
  setLayout,
  syncQueue,
} from "./group-commands.ts";
import {
  deadLettersTo,
  encodeJobCommand,
  FIFO_QUEUE,
  JOB_COMMANDS,
  messageOf,
} from "./job-driver.ts";
import { adoptSchedules, dropSchedules, settleRuns, storeRuns } from "./schedule-commands.ts";
import {
  archiveCounts,
  deleteTopic,
  forgetSubscriptions,
  putSubscription,
  removeSubscription,
  reserveTopic,
} from "./subscriptions.ts";
import { discardCopies, publish, syncTopic } from "./topic-commands.ts";
import { arriving, deliver, itemsOf, recall, settle, ship } from "./transfer-commands.ts";

const queue = 1;
const address = { requestId: NO_REQUEST_ID, queueId: queueId(queue) };
const keyedBatch = { queueId: queueId(queue), marker: keyOf("call") };
const texts = { extra: new Map([["e", "1"]]), tags: new Map([["t", "2"]]) };
const messages = [{ size: 3 }, { size: 5, delayMs: 7 }];
const inTransit = { ttlMs: 5, transitMs: 9 };
const grouped = messages.map(({ size }) => ({ size, group: "g", deduplicationId: `d${size}` }));
const leases = [
  [1, 2, 3],
  [4, 7, 6],
] as const;
const fair = { fairness: { inFlightMin: 2, inFlightPercent: 20 } };
const jobs = { jobs: { maxMessages: 9 } };
const withJobs = { attributes: { ...DEFAULT_ATTRIBUTES, ...jobs } };
const candidates = [groupId(1), groupId(2)];
const owned = { keepResultMs: 9, owner: "o" };
const longDelay = { delayMs: 2 ** 33, retainsFromDue: true } as const;
const named = { group: "a", key: keyOf("a") };
const unique = { slot: "s", isUnique: true } as const;
const costly = { cost: 12_000 };
const order = { source: 7, sequence: 8 };
const fromOutbox = { slot: "s", outboxOrder: order };
const imported = { slot: "s", imported: { order, lookupKey: keyOf("k") } };
const movedSlot = { name: "s", leftAtMs: 5 };
const parent = { group: groupId(2), queueId: queueId(3), sequence: sequence(4) };
const place = { index: 1_030, ...parent };
const reports = [{ parent, number: 1, bits: new Uint8Array(256).with(1, 0x20).with(3, 1) }];
const counts = { total: 9, done: 7, failed: 2, failedIndexes: [3, 5] };
const children = { allowFailures: true, changedAt: 6, isWaiting: false, ...counts };
const change = { op: "changeMessage", queue, message: 1 } as const;
const tick = { op: "fireSchedule", queue, name: "n", version: 1, tickMs: 2, nextMs: 3 } as const;

/** The samples by name. */
export const COMMAND_FORMS: Readonly<Record<string, Uint8Array>> = {
  send: command({ op: "send", queue, messages }),
  "send, request hash": command({ op: "send", queue, messages, id: "a" }),
  sendBatch: command({ op: "send", queue, messages: [{ size: 3 }, { size: 5 }], isBatch: true }),
  receive: command({ op: "receive", queue, limit: 3 }),
  "receive, request hash": command({ op: "receive", queue, limit: 3, id: "a" }),
  "receive, in-flight limit": command({ op: "receive", queue, limit: 3, inFlightMax: 5 }),
  "receive, attempt id": command({ op: "receive", queue, limit: 3, attempt: "a" }),
  tombstone: command({ op: "tombstone", queue, leases }),
  tombstoneRanges: command({
    op: "tombstone",
    queue,
    leases: [...leases, [5, 8]],
    usesRanges: true,
  }),
  tombstoneEarlier: command({ op: "tombstone", queue, leases, acceptsEarlier: true }),
  removeMessages: encodeJobCommand({
    op: "removeMessages",
    queue,
    removal: { sequence: 1, originQueue: 2, originSequence: 3 },
  }),
  extend: command({ op: "extend", queue, leases }),
  "extend, reviving": command({ op: "extend", queue, leases, revives: true, id: "a" }),
  release: command({ op: "release", queue, leases }),
  undelivered: command({ op: "undelivered", queue, leases, id: "a" }),
  createQueue: command({ op: "create", queue: 2, attributes: {}, ...texts }),
  "createQueue, FIFO": command({ op: "create", queue: 2, attributes: FIFO_QUEUE }),
  "createQueue, fairness": command({ op: "create", queue: 2, attributes: fair }),
  "createQueue, jobs": command({ op: "create", queue: 2, attributes: jobs }),
  setQueue: update({ attributes: { delayMs: 5 } }),
  "setQueue, dead letters": update({ attributes: deadLettersTo(2, 3) }),
  "setQueue, FIFO": update({ attributes: FIFO_QUEUE }),
  "setQueue, fairness": update({ attributes: fair }),
  "setQueue, conditional": update({ expected: texts.extra }),
  "setQueue, pause": update({ isPaused: true }),
  "setQueue, jobs": update({ attributes: jobs }),
  "setQueue, resume, jobs": update({ isPaused: false, attributes: jobs }),
  deleteQueue: command({ op: "delete", queue }),
  purgeQueue: command({ op: "purge", queue }),
  "purgeQueue, interval": command({ op: "purge", queue, intervalMs: 5 }),
  reserveQueue: reserve({}),
  "reserveQueue, FIFO": reserve({ attributes: { ...DEFAULT_ATTRIBUTES, ...FIFO_QUEUE } }),
  "reserveQueue, candidates": reserve({ candidates }),
  "reserveQueue, partitions": reserve({ candidates, partitions: 2 }),
  "reserveQueue, jobs": reserve(withJobs),
  "reserveQueue, partitions, jobs": reserve({ candidates, partitions: 2, ...withJobs }),
  confirmQueue: command({ op: "confirm", queue }),
  markDeleting: command({ op: "mark", queue }),
  forgetQueue: command({ op: "forget", queue }),
  initCluster: command({ op: "init", secret: 7 }),
  startMove: command({ op: "startMove", queue, task: 1, destination: 2, perSecond: 3 }),
  "startMove, shares": encoded((writer) =>
    encodeStartMove(writer, { taskId: keyOf("t"), shares: 2, ...address }),
  ),
  cancelMove: command({ op: "cancelMove", queue, task: 1 }),
  sendFifo: command({ op: "sendFifo", queue, messages: grouped }),
  sendGrouped: command({ op: "send", queue, messages: grouped }),
  fail: command({ op: "fail", queue, leases }),
  "raiseLevel, to 2": command({ op: "raise", level: 2 }),
  "raiseLevel, to 3": command({ op: "raise", level: 3 }),
  "raiseLevel, to 4": command({ op: "raise", level: 4 }),
  "raiseLevel, to 5": command({ op: "raise", level: 5 }),
  setLayout: setLayout(1, 7, 8, 9),
  syncQueue: syncQueue(queue, 1, {}),
  "syncQueue, deletion": syncQueue(queue, 1, "deleted"),
  "syncQueue, partition": syncPartition({ attributes: DEFAULT_ATTRIBUTES }),
  "syncQueue, retirement": sync({ queue: undefined, isRetirement: true }),
  "syncQueue, jobs": syncQueue(queue, 1, withJobs),
  "syncQueue, partition, jobs": syncPartition(withJobs),
  confirmSync: confirmSync(queue, 1),
  ship: command(ship(1, itemsOf(queue, 2, 3, 4))),
  deliver: command(deliver(1, arriving(queue, { group: "g" }), undefined, arriving(queue))),
  "deliver, all omitted": command(deliver(1, undefined)),
  "deliver, job record": command(deliver(1, arriving(queue, { job: jobFor({ ttlMs: 5 }) }))),
  "deliver, retry": command(deliver(1, arriving(queue), arriving(queue, { isRetry: true }))),
  settleShipment: command(settle(1, DELIVERY.stored, DELIVERY.full)),
  "settleShipment, queue full": command(settle(1, DELIVERY.stored, DELIVERY.queueFull)),
  recall: command(recall(itemsOf(queue, 2, 3, 4))),
  reportRoom: encoded((writer) => encodeReportRoom(writer, { source: queue, target: 2, room: 3 })),
  archiveCounts: archiveCounts(queue, { published: 3 }),
  putSubscription: putSubscription(queue, { queue: "billing", filter: "{}" }),
  removeSubscription: removeSubscription(queue, 2),
  deleteTopic: deleteTopic(queue),
  forgetSubscriptions: forgetSubscriptions(queue, 2, 4),
  "reserveQueue, topic": reserveTopic("orders"),
  storeExcerpts: encoded((writer) =>
    encodeStoreExcerpts(writer, { queueId: queueId(queue), chunk: 2, first: 3 }, [
      new Uint8Array(0),
    ]),
  ),
  storeTraces: encoded((writer) =>
    encodeStoreTraces(writer, {
      requestId: { kind: "none" },
      queueId: queueId(queue),
      leases: [{ sequence: 1, token: 2, stack: "at f" }],
    }),
  ),
  "receive, worker": encoded((writer) =>
    encodeReceive(writer, {
      requestId: { kind: "none" },
      queueId: queueId(queue),
      limit: 3,
      maxBytes: 9,
      worker: { text: "w", isName: true },
    }),
  ),
  publish: publish([{ to: [10, 20] }, { to: [] }]),
  publishFifo: publish([{ to: [10], group: "g", key: "k" }]),
  sendKeyed: encodeKeyedBatch({
    isPublish: false,
    parts: ["a", "b"].map((id) => command({ op: "send", queue, messages, id })),
    ...keyedBatch,
  }),
  publishKeyed: encodeKeyedBatch({
    isPublish: true,
    parts: ["a", "b"].map((id) => publish([{ to: [10] }], { id })),
    ...keyedBatch,
  }),
  discardCopies: discardCopies(10),
  "deliver, copies": command(
    deliver(
      1,
      arriving(queue, { originSequence: 2, copy: { distance: 1, isDeadLetter: true } }),
      arriving(queue),
    ),
  ),
  "deliver, copy with a reason": command(
    deliver(
      1,
      arriving(queue, {
        originSequence: 2,
        copy: { distance: 1, isDeadLetter: true },
        failure: "why",
      }),
    ),
  ),
  "deliver, copy with a source": command(
    deliver(
      1,
      arriving(queue, {
        originSequence: 2,
        copy: { distance: 1, isDeadLetter: true, source: 3 },
        failure: "why",
      }),
    ),
  ),
  "putSubscription, kept": putSubscription(queue, { queue: "billing", copyPolicy: "keep" }),
  "publish, kept": publish([{ to: [10], isKept: true }]),
  "publishKeyed, kept": encodeKeyedBatch({
    isPublish: true,
    parts: ["a", "b"].map((id) => publish([{ to: [10], isKept: id === "b" }], { id })),
    ...keyedBatch,
  }),
  "deliver, notification": command(
    deliver(
      1,
      arriving(queue, { originSequence: 2, notification: { subscription: 10, distance: 1 } }),
    ),
  ),
  "settleShipment, unsuitable": command(settle(1, DELIVERY.unsuitable)),
  "recall, forbidden": command(recall(itemsOf(queue, 2, 3), "forbidden")),
  freeze: freezeCommand(5, 250),
  endFreeze: endFreezeCommand(5, logIndex(9)),
  recoverGroup: encoded((writer) =>
    encodeRecoverGroup(writer, { shipmentFloor: 7, targets: [groupId(2)], queueIds: [queue] }),
  ),
  partitionQueue: partitionQueue(queue, 3),
  advancePartition: advancePartition(queue, "quiet"),
  ...Object.fromEntries(JOB_COMMANDS.map(([job]) => [job.op, encodeJobCommand(job)])),
  "complete, no follow-ups": encodeJobCommand({ op: "complete", queue, lease: [1, 2] }),
  "changeMessage, by sequence": encodeJobCommand({
    op: "changeMessage",
    queue,
    action: "cancel",
    message: 1,
  }),
  "fireSchedule, advance": encodeJobCommand({ mode: "advance", ...tick }),
  "fireSchedule, manual": encodeJobCommand({ mode: "manual", id: "a", ...tick }),
  "fireSchedule, rewind": encodeJobCommand({ mode: "rewind", ...tick, nextMs: 1 }),
  storeRuns: storeRuns([
    { number: 1, previous: [2], action: "check", options: {}, record: new Uint8Array(0) },
  ]),
  settleRuns: settleRuns({ number: 1, result: 2 }),
  adoptSchedules: adoptSchedules([]),
  dropSchedules: dropSchedules([]),
  claimKey: keyClaimOf(command({ op: "send", queue, messages }), keyOf("a")).claim,
  limitMemory: encoded((writer) =>
    encodeLimitMemory(writer, queueId(queue), { isCapped: true, evictBytes: 2 }),
  ),
  holdGroups: encoded((writer) =>
    encodeHoldGroups(writer, {
      queueId: queueId(queue),
      holds: [{ groupKey: keyOf("a"), ms: 250 }],
    }),
  ),
  "raiseLevel, to 6": command({ op: "raise", level: 6 }),
  "syncQueue, topic": syncTopic({ subscriptions: [10], draining: [20] }),
  "sendJobs, owner": encodeJobCommand({ op: "sendJobs", queue, messages: [owned] }),
  "sendJobs, long delay": encodeJobCommand({ op: "sendJobs", queue, messages: [longDelay] }),
  "extendJobs, same deadline": encodeJobCommand({
    op: "extendJobs",
    queue,
    lease: [1, 2, KEEP_DEADLINE],
    progress: "half",
  }),
  "receive, with claims": command({ op: "receive", queue, limit: 3, claimsLastAttempts: true }),
  "extend, claim": command({ op: "extend", queue, leases: [[1, 2, 3]], isFlagged: true }),
  "release, crash": command({ op: "release", queue, leases: [[1, 2, 3]], isFlagged: true }),
  "fail, crash": command({ op: "fail", queue, leases: [[1, 1, 3]], isFlagged: true }),
  "extendJobs, claim": encodeJobCommand({
    op: "extendJobs",
    queue,
    lease: [1, 2, 3],
    progress: "",
    isFlagged: true,
  }),
  "releaseJobs, crash": encodeJobCommand({
    op: "releaseJobs",
    queue,
    lease: [1, 2, 3],
    isFlagged: true,
  }),
  "extendJobs, stopping": encodeJobCommand({
    op: "extendJobs",
    queue,
    lease: [1, 2, KEEP_DEADLINE_STOPPING],
    progress: "",
  }),
  "releaseJobs, interrupted": encodeJobCommand({
    op: "releaseJobs",
    queue,
    lease: [1, 2, 3],
    isInterrupted: true,
  }),
  "releaseJobs, interrupted, all": encodeJobCommand({
    op: "releaseJobs",
    queue,
    lease: [1, 2, 3],
    isInterrupted: true,
    usesRetryPolicy: true,
    isFlagged: true,
  }),
  "releaseJobs, postponing": encodeJobCommand({
    op: "releaseJobs",
    queue,
    lease: [1, 2, 3],
    isPostponed: true,
  }),
  "releaseJobs, batch cap": encodeJobCommand({
    op: "releaseJobs",
    queue,
    lease: [1, 2, 3],
    isPostponed: true,
    batchCap: 4,
  }),
  "changeMessage, long delay": encodeJobCommand({ action: "reschedule", ...longDelay, ...change }),
  "changeMessage, running": encodeJobCommand({
    action: "cancel",
    includesRunning: true,
    ...change,
  }),
  "changeMessage, by id": encodeJobCommand({
    action: "cancel",
    origin: { queue: 2, sequence: 3 },
    ...change,
  }),
  "deliver, owner": command(deliver(1, arriving(queue, { job: jobFor(owned) }))),
  "deliver, moved slot": command(deliver(1, arriving(queue, { job: { ...PLAIN_JOB, movedSlot } }))),
  "deliver, long delay": command(
    deliver(
      1,
      arriving(queue, { job: { ...PLAIN_JOB, followUp: { isFifo: false, options: longDelay } } }),
    ),
  ),
  "ship, ranges": encoded((writer) =>
    encodeShip(writer, {
      group: groupId(7),
      number: 1,
      items: [],
      ranges: [{ queue, target: 10, count: 501 }],
    }),
  ),
  "settleShipment, 501 items": command(
    settle(1, ...Array.from({ length: 501 }, () => DELIVERY.stored)),
  ),
  "raiseLevel, to 7": command({ op: "raise", level: 7 }),
  "sendJobs, time in transit": encodeJobCommand({ op: "sendJobs", queue, messages: [inTransit] }),
  "raiseLevel, to 8": command({ op: "raise", level: 8 }),
  "sendJobs, unique": encodeJobCommand({
    op: "sendJobs",
    queue,
    messages: [unique, { owner: "o", ...unique }],
  }),
  "sendJobs, imported": encodeJobCommand({ op: "sendJobs", queue, messages: [imported] }),
  "complete, unique": encodeJobCommand({
    op: "complete",
    queue,
    lease: [1, 2],
    messages: [{ target: 2, ...unique }],
  }),
  "putSchedule, unique": encodeJobCommand({ op: "putSchedule", queue, name: "n", job: unique }),
  "storeRuns, unique": storeRuns([
    { number: 1, previous: [], action: "tick", options: unique, record: recordOf(3) },
  ]),
  "settleRuns, occupied": settleRuns({ number: 1, result: OCCUPIED_SEQUENCE }),
  "deliver, unique": deliverJob({ isUnique: true, movedSlot }),
  "deliver, unique follow-up": deliverJob({ followUp: { isFifo: false, options: unique } }),
  "deliver, imported": deliverJob({ movedSlot: { order, ...movedSlot } }),
  "deliver, to another queue": deliverJob({ movedSlot: { changesQueue: true, ...movedSlot } }),
  "settleShipment, slot conflict": command(settle(1, DELIVERY.slotConflict)),
  "raiseLevel, to 9": command({ op: "raise", level: 9 }),
  "complete, with predecessors": encodeJobCommand({
    op: "complete",
    queue,
    lease: [1, 2],
    predecessors: [keyOf("a"), keyOf("b")],
  }),
  "complete, result omitted": encodeJobCommand({
    op: "complete",
    queue,
    lease: [1, 2],
    omissionReason: "too large",
  }),
  "sendJobs, from an outbox": encodeJobCommand({
    op: "sendJobs",
    queue,
    messages: [{ ...fromOutbox, ...inTransit }],
  }),
  "sendJobs, parent": encodeJobCommand({
    op: "sendJobs",
    queue,
    messages: [{ children: 9, allowFailures: true }],
  }),
  "sendJobs, child": encodeJobCommand({ op: "sendJobs", queue, messages: [{ place }] }),
  "sendKeyed, child": encodeKeyedBatch({
    isPublish: false,
    parts: ["a", "b"].map((id) =>
      encodeJobCommand({ op: "sendJobs", queue, messages: [{ place }], id }),
    ),
    ...keyedBatch,
  }),
  "complete, heir": encodeJobCommand({
    op: "complete",
    queue,
    lease: [1, 2],
    messages: [{ target: 2, inheritsParent: true }],
  }),
  "deliver, child": deliverJob({ place }),
  "deliver, parent": deliverJob({ children }),
  reportChildren: encoded((writer) => encodeReportChildren(writer, reports)),
  clearReports: encoded((writer) => encodeClearReports(writer, reports)),
  claimPlace: encoded((writer) =>
    encodeClaimPlace(writer, { parent: place, fingerprint: new Uint8Array(8).fill(7) }),
  ),
  closeParents: encoded((writer) => encodeCloseParents(writer, [place, place])),
  completeBatch: encoded((writer) => {
    const lease = { sequence: sequence(1), token: fencingToken(2) };
    const completions = [
      { lease, result: Uint8Array.of(7), messages: [] },
      {
        lease,
        result: Uint8Array.of(),
        omissionReason: "r",
        messages: [{ target: 2, isFifo: false, ...messageOf({}) }],
      },
    ];
    encodeCompleteBatch(
      writer,
      { requestId: NO_REQUEST_ID, queueId: queueId(queue), completions },
      sum32,
    );
  }),
  "startMove, plan": command({
    op: "startMove",
    queue,
    task: 1,
    plan: {
      before: 5,
      routes: [{ source: { kind: "raw-copy", id: 2 }, to: address.queueId }],
      rest: "not-allowed",
    },
  }),
  "changeMessage, destination": encodeJobCommand({ action: "retry", destination: 2, ...change }),
  cancelMatching: encodeJobCommand({
    op: "cancelMatching",
    queue,
    id: "a",
    action: "cancel-running",
    from: 2,
    end: 9,
    filter: [
      { kind: "group", key: new Uint8Array(16).fill(7) },
      { kind: "source", sources: [{ kind: "queue", id: 2 }] },
    ],
  }),
  "syncQueue, retention origin": syncQueue(queue, 1, {
    extra: new Map([["kqueuey.retention", "inherited"]]),
  }),
  changeGroups: encoded((writer) =>
    encodeChangeGroups(writer, {
      ...address,
      changes: [
        ...(["pause", "resume", "resetLimit"] as const).map((action) => ({ ...named, action })),
        { ...named, action: "setLimit", inFlight: 2, rate: null },
        { ...named, action: "setLimit", rate: { count: 3, perMs: 4, burst: 5 } },
      ],
    }),
  ),
  "syncQueue, paused groups": syncQueue(1, 5, {
    attributes: { ...DEFAULT_ATTRIBUTES, jobs: { pausedGroups: [named] } },
  }),
  holdGroupsInOrder: encoded((writer) =>
    encodeHoldGroups(writer, {
      queueId: queueId(queue),
      holds: [{ groupKey: keyOf("a"), ms: 250, order: { seen: 5, needed: 4 } }],
    }),
  ),
  "syncQueue, resumes": syncQueue(1, 5, {
    attributes: {
      ...DEFAULT_ATTRIBUTES,
      jobs: { resumes: { forgottenUpTo: 3, recent: [{ key: keyOf("a"), version: 5 }] } },
    },
  }),
  "sendJobs, cost": encodeJobCommand({ op: "sendJobs", queue, messages: [costly] }),
  "sendJobs, free slot": encodeJobCommand({
    op: "sendJobs",
    queue,
    messages: [{ place, slot: "s", needsFreeSlot: true }],
  }),
  "sendKeyed, cost": encodeKeyedBatch({
    isPublish: false,
    parts: ["a", "b"].map((id) =>
      encodeJobCommand({ op: "sendJobs", queue, messages: [costly], id }),
    ),
    ...keyedBatch,
  }),
  "complete, cost": encodeJobCommand({
    op: "complete",
    queue,
    lease: [1, 2],
    messages: [{ target: 2, ...costly }],
  }),
  "completeBatch, cost": encoded((writer) => {
    const lease = { sequence: sequence(1), token: fencingToken(2) };
    const messages = [{ target: 2, isFifo: false, ...messageOf(costly) }];
    const completions = [{ lease, result: Uint8Array.of(), messages }];
    const head = { requestId: NO_REQUEST_ID, queueId: queueId(queue) };
    encodeCompleteBatch(writer, { completions, ...head }, sum32);
  }),
  "putSchedule, cost": encodeJobCommand({ op: "putSchedule", queue, name: "n", job: costly }),
  "storeRuns, cost": storeRuns([
    { number: 1, previous: [], action: "tick", options: costly, record: recordOf(3) },
  ]),
  "deliver, cost": deliverJob(costly),
  "deliver, follow-up with a cost": deliverJob({ followUp: { isFifo: false, options: costly } }),
};

/** Returns the cells of a table whose columns are separated by two or more spaces, without its heading. */
export function parseTable(table: string): string[][] {
  const [, ...rows] = table.trim().split("\n");
  return rows.map((row) => row.split(/ {2,}/));
}

function deliverJob(fields: Partial<Job>): Uint8Array {
  return command(deliver(1, arriving(queue, { job: { ...PLAIN_JOB, ...fields } })));
}

function update(fields: Partial<SetQueueCommand>): Uint8Array {
  return encoded((writer) =>
    encodeSetQueue(writer, { attributes: {}, ...address, ...texts, ...fields }),
  );
}

function reserve(fields: Partial<ReserveQueueCommand>): Uint8Array {
  const plain = { name: "new", group: groupId(0), attributes: DEFAULT_ATTRIBUTES, ...texts };
  return encoded((writer) => encodeReserveQueue(writer, { ...address, ...plain, ...fields }));
}

function sync(fields: Pick<SyncQueueCommand, "queue" | "isRetirement">): Uint8Array {
  return encoded((writer) =>
    encodeSyncQueue(writer, { version: 1, createdBelow: 0, ...address, ...fields }),
  );
}

function syncPartition({ attributes }: Pick<ReserveQueueCommand, "attributes">): Uint8Array {
  const times = { createdAtMs: 1, modifiedAtMs: 1, pausedAtMs: undefined };
  const definition = { attributes, purges: 0, ...texts, ...times };
  const partition = {
    role: { parent: address.queueId, firstNumber: 1, numberOffset: 0 },
    isSealed: false,
  };
  return sync({ queue: { name: "q1", placement: 1, definition, partition } });
}
