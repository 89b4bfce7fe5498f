/** Planted bugs in job control, at least one for each of its guarantees. */
import type { Plan } from "../../src/plan.ts";
import type { PlantedBug } from "../bug.ts";
import { type JobTuning, withJobLoad, withRestarts } from "../job-tuning.ts";

const tuned =
  (tuning: JobTuning) =>
  (plan: Plan): Plan =>
    withJobLoad(plan, tuning);

const SLOW = { inFlight: 0, rate: { count: 8, perMs: 1_000, burst: 2 } };
/** One worker cannot keep up with the senders, so messages wait. */
const BACKLOG = { workers: 1, receiveMax: 2 };
const OPERATED: JobTuning = { clients: { operators: 2 }, load: BACKLOG };
const SCHEDULED: JobTuning = { clients: { schedules: 2 }, load: { senders: 0, workers: 1 } };
const FOLLOWED: JobTuning = { jobRates: { followUp: 3_000 }, hasSecondQueue: true };
const WITH_HISTORY: JobTuning = { settings: { historyMs: 3_000 } };
const SLOW_DELETES: JobTuning = {
  jobRates: { slowDelete: 6_000 },
  settings: { limit: { inFlight: 20, rate: undefined } },
};
const PRIORITIZED: JobTuning = { jobRates: { priority: 10_000 }, load: BACKLOG };

const MESSAGE_BUGS: readonly PlantedBug[] = [
  {
    name: "removal-deletes-a-replacement",
    promise: "a mover removes only the messages that it has read",
    patches: [
      {
        file: "queue/src/apply/changes/remove-messages.ts",
        find: "  if (!isSame) return SETTLED.gone;\n",
        replace: "",
      },
    ],
    caughtBy: ["counters", "message-fate"],
    plan: tuned({ ...OPERATED, jobRates: { slot: 10_000, removal: 3_000 } }),
    seedsMax: 25,
  },
  {
    name: "cancel-keeps-the-message",
    promise: "a cancelled message is never delivered afterwards",
    patches: [
      {
        file: "queue/src/apply/changes/cancel-message.ts",
        find: "  removeWaiting(core, message);\n",
        replace: "",
      },
    ],
    caughtBy: ["cancelled-messages"],
    plan: tuned(OPERATED),
    seedsMax: 3,
  },
  {
    name: "cancelled-lease-is-retried",
    promise: "a message that is cancelled in flight is never delivered again",
    patches: [
      {
        file: "queue/src/apply/dead-letters/dead-letter.ts",
        find: "  if (dropIfCancelled(core, page, position)) return true;\n",
        replace: "",
      },
    ],
    caughtBy: ["cancelled-messages"],
    plan: tuned({ clients: { operators: 2 }, rates: { abandon: 3_000 } }),
    seedsMax: 3,
  },
  {
    name: "earlier-receipt-keeps-the-message",
    promise: "a message that an earlier delivery has deleted is never delivered again",
    patches: [
      {
        file: "queue/src/apply/leases/earlier-receipts.ts",
        find: 'markLease(core, message, "done");',
        replace: "",
      },
    ],
    caughtBy: ["job-state"],
    plan: tuned(SLOW_DELETES),
    seedsMax: 3,
  },
  {
    name: "earlier-receipt-frees-the-limit",
    promise: "a running job counts towards its limit after an earlier delivery has deleted it",
    patches: [
      {
        file: "queue/src/apply/leases/earlier-receipts.ts",
        find: "hasSlot || hasLimits(queue.attributes.jobs)",
        replace: "hasSlot",
      },
    ],
    caughtBy: ["job-state"],
    plan: tuned(SLOW_DELETES),
    seedsMax: 3,
  },
  {
    name: "reschedule-ignores-its-delay",
    promise: "a rescheduled message is not delivered early",
    patches: [
      {
        file: "queue/src/apply/changes/change-message.ts",
        find: "  putDue(core, page, position, dueAt);",
        replace: "  putDue(core, page, position, core.now);",
      },
    ],
    caughtBy: ["due-times"],
    plan: tuned(OPERATED),
    seedsMax: 3,
  },
  {
    name: "retention-ignores-the-due-time",
    promise: "a delayed job has its whole retention period after it is due",
    patches: [
      {
        file: "queue/src/apply/messages/retention.ts",
        find: "enqueuedSecond === page.enqueuedSecond(position)",
        replace: "enqueuedSecond >= page.enqueuedSecond(position)",
      },
    ],
    caughtBy: ["message-fate", "counters"],
    plan: tuned({ ...OPERATED, retentionMs: 1_000, rates: { delayed: 10_000 } }),
    seedsMax: 3,
  },
  {
    name: "expired-lease-skips-the-backoff",
    promise: "the retry policy delays a message whose lease has expired",
    patches: [
      {
        file: "queue/src/apply/leases/retry.ts",
        find: "retryAfter(core, page, position, expiryDelayMs(core, page, position));",
        replace: "retryAfter(core, page, position, 0);",
      },
    ],
    caughtBy: ["due-times"],
    plan: tuned({
      settings: { retry: { initialMs: 400, maxMs: 800, factorPercent: 200, jitterPercent: 0 } },
      rates: { abandon: 3_000 },
    }),
    seedsMax: 3,
  },
  {
    name: "retried-dead-letter-is-lost",
    promise: "a retried dead letter returns exactly once",
    patches: [
      {
        file: "queue/src/apply/transfers/target.ts",
        find: "  core.touch(queue);\n",
        replace: "  core.touch(queue);\n  if (envelope.isRetry) return DELIVERY.stored;\n",
      },
    ],
    caughtBy: ["retried-dead-letters"],
    plan: tuned({ clients: { operators: 2 }, rates: { release: 5_000 }, hasDeadLetters: true }),
    seedsMax: 3,
  },
  {
    name: "slot-delivers-beside-its-in-flight-message",
    promise: "a slot has at most one message in flight",
    patches: [
      {
        file: "queue/src/apply/sends/store-message.ts",
        find: "if (job !== undefined && isSuccessor(page, position)) {",
        replace: "if (job !== undefined && isSuccessor(page, position) && dueAt > core.now) {",
      },
      // Without this, the end of the first message would fail an assertion before the checker could report.
      {
        file: "queue/src/apply/messages/job-index.ts",
        find: "  return successor;",
        replace: "  return undefined;",
      },
    ],
    caughtBy: ["slots"],
    plan: tuned({ jobRates: { slot: 10_000 } }),
    seedsMax: 3,
  },
  {
    name: "retried-dead-letter-replaces-a-newer-message",
    promise: "a retried dead letter rejoins its slot, and never replaces a newer message",
    patches: [
      {
        file: "queue/src/apply/outbox/moved-jobs.ts",
        find: "if (moved === undefined) return true;",
        replace: "if (moved === undefined) return false;",
      },
    ],
    caughtBy: ["job-state"],
    plan: tuned({
      clients: { operators: 2 },
      rates: { release: 5_000 },
      jobRates: { slot: 10_000 },
      hasDeadLetters: true,
    }),
    seedsMax: 3,
  },
  {
    name: "slot-keeps-its-older-payload",
    promise: "the newest payload of a slot is delivered",
    patches: [
      {
        file: "queue/src/apply/sends/store-message.ts",
        find: `  core.releasedBodies.add(page.entry(position), 1);
  core.addedBodies.add(core.appliedIndex, 1);
  page.replaceBody(position, core.appliedIndex, message.offset, sizeClassOf(message.length));`,
        replace: "",
      },
    ],
    caughtBy: ["slots"],
    plan: tuned({ jobRates: { slot: 10_000 }, load: { workers: 0 } }),
    seedsMax: 3,
  },
  {
    name: "time-to-live-restarts-with-a-retry",
    promise: "no lease starts after the time to live",
    patches: [
      {
        file: "queue/src/apply/dead-letters/dead-letter.ts",
        find: "  if (!hasExpired(core, page, position)) return false;\n",
        replace: `  if (hasExpired(core, page, position)) startTimeToLive(core, { page, position }, core.now);
  if (!hasExpired(core, page, position)) return false;
`,
      },
      {
        file: "queue/src/apply/dead-letters/dead-letter.ts",
        find: "attachJob, hasExpired",
        replace: "attachJob, hasExpired, startTimeToLive",
      },
    ],
    caughtBy: ["time-to-live"],
    plan: tuned({ jobRates: { ttl: 10_000 }, rates: { abandon: 5_000 } }),
    seedsMax: 3,
  },
  {
    name: "batch-exceeds-the-maximum-length",
    promise: "sends never exceed the maximum length of a queue",
    patches: [
      {
        file: "queue/src/apply/sends/store-message.ts",
        find: "  if (messages.length <= room) return false;",
        replace: "  if (room > 0) return false;",
      },
    ],
    caughtBy: ["maximum-length"],
    plan: tuned({ ...PRIORITIZED, settings: { maxMessages: 5 } }),
    seedsMax: 3,
  },
  {
    name: "progress-is-not-stored",
    promise: "a message keeps the last progress report of its worker",
    patches: [
      {
        file: "queue/src/apply/leases/settle-jobs.ts",
        find: "{ ...(page.job(position) ?? PLAIN_JOB), progress }",
        replace: "page.job(position) ?? PLAIN_JOB",
      },
    ],
    caughtBy: ["job-state"],
    plan: tuned({ rates: { extend: 5_000 } }),
    seedsMax: 3,
  },
];

const DELIVERY_BUGS: readonly PlantedBug[] = [
  {
    name: "receive-takes-one-token-for-a-batch",
    promise: "a queue never exceeds its rate plus its burst",
    patches: [
      {
        file: "queue/src/apply/limits/delivery-limits.ts",
        find: "rate, core.now, leases);",
        replace: "rate, core.now, 1);",
      },
    ],
    caughtBy: ["delivery-limits"],
    plan: tuned({
      settings: { limit: { inFlight: 0, rate: { count: 15, perMs: 1_000, burst: 5 } } },
      load: { workers: 1 },
    }),
    seedsMax: 3,
  },
  {
    name: "group-bucket-dropped-before-it-is-full",
    promise: "a message group never exceeds its rate plus its burst",
    patches: [
      {
        file: "queue/src/apply/limits/delivery-limits.ts",
        find: "? 1 : cost);\n  jobs.bucketTimers.set(bucket, bucket.idleAt);",
        replace: "? 1 : cost);\n  jobs.bucketTimers.set(bucket, core.now + 1);",
      },
    ],
    caughtBy: ["delivery-limits"],
    plan: tuned({ settings: { groupLimit: SLOW } }),
    seedsMax: 3,
  },
  {
    name: "group-in-flight-limit-off-by-one",
    promise: "a message group never exceeds its in-flight limit",
    patches: [
      {
        file: "queue/src/apply/limits/delivery-limits.ts",
        find: "(queue.fair?.inFlight(group) ?? 0) >= most",
        replace: "(queue.fair?.inFlight(group) ?? 0) > most",
      },
    ],
    caughtBy: ["delivery-limits"],
    plan: tuned({ settings: { groupLimit: { inFlight: 1, rate: undefined } } }),
    seedsMax: 3,
  },
  {
    name: "limited-group-stalls-the-others",
    promise: "a limited message group does not stall the other groups",
    patches: [
      {
        file: "queue/src/views/machine-queries.ts",
        find: "queue.available - (queue.fair?.parkedReady ?? 0)",
        replace: "queue.fair?.parkedReady ? 0 : queue.available",
      },
    ],
    caughtBy: ["limit-stalls"],
    plan: tuned({
      settings: { firstGroupLimit: { inFlight: 0, rate: { count: 1, perMs: 1_000, burst: 1 } } },
      load: { senders: 1 },
    }),
    seedsMax: 3,
  },
  {
    name: "new-token-wakes-no-receive",
    promise: "a waiting receive gets a message as soon as the rate allows it",
    patches: [
      {
        file: "queue/src/apply/limits/delivery-limits.ts",
        find: "  if (time > core.now) setWakeup(queue.jobs, WHOLE_QUEUE, time);",
        replace: "",
      },
    ],
    caughtBy: ["limit-stalls"],
    plan: tuned({ settings: { limit: SLOW }, load: { senders: 1, pauseMs: 1_500, sendMax: 8 } }),
    seedsMax: 3,
  },
  {
    name: "low-priority-goes-first",
    promise: "messages are delivered by priority",
    patches: [
      {
        file: "queue/src/apply/receives/receive-fair.ts",
        find: "for (const priority of PRIORITIES) {",
        replace: "for (const priority of PRIORITIES.toReversed()) {",
      },
    ],
    caughtBy: ["priority-order"],
    plan: tuned(PRIORITIZED),
    seedsMax: 3,
  },
  {
    name: "oldest-message-never-gets-its-turn",
    promise: "every tenth lease goes to the oldest message",
    patches: [
      {
        file: "queue/src/apply/receives/receive-fair.ts",
        find: "    if (!isTurnOfOldest) return first;",
        replace: '    if (!isTurnOfOldest || priority === "high") return first;',
      },
    ],
    caughtBy: ["priority-order"],
    plan: tuned(PRIORITIZED),
    seedsMax: 3,
  },
];

const WORKFLOW_BUGS: readonly PlantedBug[] = [
  {
    name: "tick-is-fired-twice",
    promise: "each tick of a schedule sends exactly one message",
    patches: [
      {
        file: "queue/src/apply/schedules/schedules.ts",
        find: "!isWaiting && tick.tickMs === progress.nextTickMs",
        replace: "!progress.isPaused",
      },
      // The leader proposes a tick again while it is still pending, which is harmless without the first patch.
      {
        file: "replica/src/schedules/schedule-runner.ts",
        find: "this.#pendingBytes > 0 || (!this.#hasProgressed && nowMs < this.#nextBatchMs)",
        replace: "this.#pendingBytes > 500",
      },
    ],
    caughtBy: ["schedule-ticks"],
    plan: tuned(SCHEDULED),
    seedsMax: 3,
  },
  {
    name: "failover-skips-the-late-ticks",
    promise: "a tick that is less than a minute late is sent",
    patches: [
      {
        file: "replica/src/schedules/ticks.ts",
        find: "after(Math.max(tickMs, missedUpToMs))",
        replace: "after(Math.max(tickMs, wallMs))",
      },
    ],
    caughtBy: ["schedule-ticks"],
    plan: (plan) => {
      const base = withRestarts(withJobLoad(plan, SCHEDULED));
      const clocks = base.clocks.map((clock, at) => ({ ...clock, wallOffsetMs: at * 2_000 }));
      return { ...base, clocks };
    },
    seedsMax: 3,
  },
  {
    name: "schedule-runner-stops-after-a-batch",
    promise: "the leader fires a schedule that is due",
    patches: [
      {
        file: "replica/src/schedules/schedule-runner.ts",
        find: "      settled: (outcome) => {\n        this.#pendingBytes -= bytes;",
        replace: "      settled: (outcome) => {",
      },
    ],
    caughtBy: ["overdue-schedules"],
    plan: tuned(SCHEDULED),
    seedsMax: 3,
  },
  {
    name: "stale-acknowledgement-sends-follow-ups",
    promise: "an acknowledgement without effect sends no follow-up messages",
    patches: [
      {
        file: "queue/src/apply/follow-ups/complete.ts",
        find: ' || isDropped) return "gone";',
        replace: ` || isDropped) {
    for (const each of completion.messages) {
      const local = core.queues.get(each.target);
      if (local && local.sealedAtMs === undefined && !local.topic) storeLocally(core, queue, { ...each, local });
    }
    return "gone";
  }`,
      },
    ],
    caughtBy: ["follow-ups"],
    plan: tuned({ ...FOLLOWED, rates: { late: 3_000 } }),
    seedsMax: 3,
  },
  {
    name: "joint-completion-shares-follow-ups",
    promise: "each delivery of a joint completion sends its own follow-up messages, exactly once",
    patches: [
      {
        file: "queue/src/apply/follow-ups/complete.ts",
        find: "settledAs(completeDelivery(core, queue, completion))",
        replace:
          "settledAs(completeDelivery(core, queue, { ...completion, messages: readCompleteBatch(call.reader())[0].messages }))",
      },
    ],
    caughtBy: ["follow-ups"],
    plan: tuned({
      ...FOLLOWED,
      jobRates: { followUp: 3_000, jointCompletion: 10_000 },
      load: { workers: 1, receiveMax: 8 },
    }),
    seedsMax: 3,
  },
  {
    name: "follow-up-for-another-group-is-lost",
    promise: "a follow-up message reaches a queue in another Raft group exactly once",
    patches: [
      {
        file: "queue/src/apply/transfers/target.ts",
        find: "    storeMessage(core, queue, { options: followUp.options, offset, length, origin, ageMs });\n",
        replace: "",
      },
    ],
    caughtBy: ["follow-ups"],
    plan: tuned(FOLLOWED),
    seedsMax: 3,
  },
  {
    name: "history-misses-plain-messages",
    promise: "every acknowledged message has a record in the history",
    patches: [
      {
        file: "queue/src/apply/leases/settle.ts",
        find: 'recordFinished(core, page, position, "done");',
        replace: "core.touch(queue);",
      },
    ],
    caughtBy: ["history"],
    plan: tuned(WITH_HISTORY),
    seedsMax: 6,
  },
  {
    name: "history-mixes-up-bodies",
    promise: "a record in the history has the body of its own message",
    patches: [
      {
        file: "replica/src/history/excerpt-copier.ts",
        find: "records.slice(at, at + batch.refs.length)",
        replace: "records.slice(at, at + batch.refs.length).reverse()",
      },
    ],
    caughtBy: ["history"],
    plan: tuned(WITH_HISTORY),
    seedsMax: 6,
  },
  {
    name: "history-hides-a-gap",
    promise: "a caller that follows a history is told about the records that it has missed",
    patches: [
      {
        file: "queue/src/views/messages/history-view.ts",
        find: "return { records, hasMore, resumesAfter };",
        replace: "return { records, hasMore, resumesAfter: after };",
      },
    ],
    caughtBy: ["history"],
    plan: tuned(WITH_HISTORY),
    seedsMax: 6,
  },
  {
    name: "result-loses-its-value",
    promise: "a lookup returns the result that the worker reported",
    patches: [
      {
        file: "queue/src/apply/follow-ups/complete.ts",
        find: 'storeResult(core, found, "done", completion);',
        replace: 'storeResult(core, found, "done");',
      },
    ],
    caughtBy: ["results"],
    plan: tuned({ jobRates: { result: 10_000 } }),
    seedsMax: 3,
  },
  {
    name: "ended-message-wakes-no-wait",
    promise: "a wait for a result ends when its message does",
    patches: [
      {
        file: "replica/src/group/replica.ts",
        find: "this.#leadership?.results.ended(queueId, sequence);",
        replace: "if (sequence === 0) this.#leadership?.results.ended(queueId, sequence);",
      },
    ],
    caughtBy: ["results"],
    plan: tuned({ jobRates: { result: 10_000 } }),
    seedsMax: 3,
  },
];

/** The planted bugs in job control. */
export const JOB_BUGS: readonly PlantedBug[] = [
  ...MESSAGE_BUGS,
  ...DELIVERY_BUGS,
  ...WORKFLOW_BUGS,
];
