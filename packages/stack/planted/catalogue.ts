/** The bugs that are planted to test the checks of stack runs. Every check has at least one. */
import { PLAIN_LETTERS } from "../src/dead-letters/letter-plan.ts";
import type { Acknowledgement } from "../src/fan-in/fan-in-plan.ts";
import { type IncidentPlan, PLAIN_INCIDENT } from "../src/incidents/incident-plan.ts";
import { PLAIN_TENANTS, type TenantPlan, type TenantRound } from "../src/tenants/tenant-plan.ts";
import { FLOW_BUGS } from "./flow-bugs.ts";
import { bug, type StackBug } from "./stack-bug.ts";

const SPLITS: StackBug["tuning"] = {
  features: ["history", "failures", "splitBatches"],
  workers: ["batch", "batch"],
};

const UNIQUE_JOBS: StackBug["tuning"] = { senders: [], unique: { partitions: [1] } };

const LOW_CAPS: StackBug["tuning"] = { senders: [], cacheCap: 2 };

const LETTERS: StackBug["tuning"] = { senders: [], letters: PLAIN_LETTERS };

const SECURED_LETTERS: StackBug["tuning"] = { ...LETTERS, secured: true };

/** All bugs. */
export const STACK_BUGS: readonly StackBug[] = [
  bug("retried-receive-withholds-its-leases", "attempts", {
    file: "server/src/broker/leases/delivery.ts",
    find: "return earliestDeadline(grant) - now >= REPLAYED_LEASE_MS_MIN;",
    replace: "return false;",
  }),
  bug("default-queue-has-more-attempts", "attempts", {
    file: "server/src/broker/queues/queue-admin.ts",
    find: "{ ...managed, maximumReceives }",
    replace: "{ ...managed, maximumReceives: maximumReceives + 1 }",
    tuning: { features: ["history", "failures"], attempts: 25 },
  }),
  bug("cancelled-receive-is-forgotten", "attempts", {
    file: "client/src/consumer/abandoned-receives.ts",
    find: "if (timeoutMs <= 0) return [];",
    replace: "return [];",
  }),
  bug("skipped-job-uses-an-attempt", "attempts", {
    file: "client/src/leases/job-ending.ts",
    find: 'interruptionOf(shutdown) : "releaseUncounted";',
    replace: 'interruptionOf(shutdown) : "releaseCrashed";',
    tuning: { features: ["history", "fifo", "failures"], workers: ["batch"] },
  }),
  bug("retried-send-has-a-new-request-id", "ends-once", {
    file: "client/src/producer/sender.ts",
    find: "writeSendRequest(writer, head,",
    replace: "writeSendRequest(writer, { ...head, requestId: this.#ids.next() },",
    tuning: { faults: [{ kind: "lost-response", atMs: 300, match: "send", refuseMs: 0 }] },
  }),
  bug("fatal-job-is-acknowledged", "ends-once", {
    file: "client/src/worker/handler-runner.ts",
    find: "settlements.deadLetter(message, finalReason(reason));",
    replace: "settlements.tombstone(message, running.abortReason === undefined);",
    tuning: { features: ["history", "failures"] },
  }),
  bug("early-return-is-acknowledged", "ends-once", {
    file: "client/src/worker/active-handlers.ts",
    find: "return this.#controller !== undefined;",
    replace: "return false;",
    tuning: incident("longOutage", 45_000),
  }),
  bug("early-return-of-a-batch-is-acknowledged", "ends-once", {
    file: "client/src/worker/batches/batch-call.ts",
    find: "this.#hasTakenSignal = true;",
    replace: "",
    tuning: incident("longOutage", 45_000, 1, 3),
  }),
  bug("keyed-message-is-stored-last", "ends-once", {
    file: "server/src/broker/send/batch-parts.ts",
    find: "if (!hasOneRun) run = undefined;",
    replace: "",
    tuning: { features: ["history", "slots", "keys"] },
  }),
  bug("close-skips-the-handles-beyond-the-cap", "full-caches", {
    file: "client/src/handles/handle-cache.ts",
    find: "ref.deref() ?? []",
    replace: "[]",
    tuning: LOW_CAPS,
  }),
  bug("search-skips-the-origins-beyond-the-cap", "full-caches", {
    file: "queue/src/views/messages/explain-view.ts",
    find: "isIdOf(secret, origin, near, id) ? near : undefined",
    replace: "undefined",
    tuning: LOW_CAPS,
  }),
  bug("search-gives-up-silently", "full-caches", {
    file: "queue/src/views/messages/explain-view.ts",
    find: 'return "partial";',
    replace: "return undefined;",
    tuning: LOW_CAPS,
  }),
  bug("trace-header-is-dropped", "intact-messages", {
    file: "client/src/consumer/delivered-message.ts",
    find: "return this.#hot.traceHeader;",
    replace: "return undefined;",
    tuning: { features: ["history", "metadata"] },
  }),
  bug("follow-up-needs-a-result", "follow-ups", {
    file: "client/src/worker/handler-outputs.ts",
    find: "followUps.size > 0) ||",
    replace: "followUps.size > 1) ||",
    tuning: { features: ["history", "followUps", "results"] },
  }),
  bug("own-acknowledgement-drops-follow-ups", "follow-ups", {
    file: "client/src/consumer/delivered-message.ts",
    find: "(followUpsToStore(handler)?.size ?? 0) > 0",
    replace: "false",
    tuning: { features: ["history", "followUps"] },
  }),
  bug("batch-keeps-only-its-last-result", "results", {
    file: "client/src/worker/batches/batch-marks.ts",
    find: "this.results.set(message, result);",
    replace: "this.results.clear(); this.results.set(message, result);",
    tuning: { features: ["history", "results"], workers: ["batch"] },
  }),
  bug("shared-poll-returns-the-result-of-another-job", "results", {
    file: "client/src/results/result-batcher.ts",
    find: "byId.get(messageId);",
    replace: "byId.get(messageId) ?? results[0];",
    tuning: { features: ["history", "results", "slowJobs"] },
  }),
  bug("batched-completions-share-a-result", "results", {
    file: "client/src/follow-ups/completion-batcher.ts",
    find: "this.#queue, entries, requestId),",
    replace:
      "this.#queue, entries.map((each) => ({ ...each, result: entries[0].result })), requestId),",
    tuning: { features: ["history", "results"] },
  }),
  bug("joint-completion-shares-a-result", "results", {
    file: "server/src/broker/follow-ups/joint-completion.ts",
    find: "toFields(completion, lease, followUps)",
    replace: "toFields(this.#deliveries[0].completion, lease, followUps)",
    tuning: { features: ["history", "results"] },
  }),
  bug("renewal-is-shorter-than-the-worker-assumes", "exclusive-leases", {
    file: "client/src/leases/lease-manager.ts",
    find: "        ms: leaseMs,",
    replace: "        ms: 100,",
    tuning: { features: ["history", "slowJobs"] },
  }),
  bug("worker-starts-a-whole-fifo-group", "fifo-order", {
    file: "client/src/worker/group-sequencer.ts",
    find: "return at === group.head;",
    replace: "return true;",
    tuning: { features: ["history", "fifo"] },
  }),
  bug("repeat-gets-the-changed-messages", "intact-messages", {
    file: "client/src/worker/batches/batch-call.ts",
    find: "=> handler(messages, this.#marks);",
    replace: "=> handler(messages, this.#marks).catch(() => handler(messages, this.#marks));",
    tuning: SPLITS,
  }),
  bug("failed-call-is-not-aborted", "repeats", {
    file: "client/src/worker/batches/batch-call.ts",
    find: "if (this.#hasFailed) this.#controller.abort(failedCallError());",
    replace: "",
    tuning: SPLITS,
  }),
  bug("batch-cap-reaches-no-other-worker", "repeats", {
    file: "queue/src/apply/leases/settle-jobs.ts",
    find: "page.setJob(position, { ...job, batchCap });",
    replace: "",
    tuning: SPLITS,
  }),
  bug("repeat-uses-an-attempt", "attempts", {
    file: "client/src/worker/batches/running-batch.ts",
    find: "{ postpone: true, ms, batchCap }",
    replace: "{ ms }",
    tuning: SPLITS,
  }),
  bug("slot-runs-two-jobs", "slots", {
    file: "queue/src/apply/sends/store-message.ts",
    find: "if (job !== undefined && isSuccessor(page, position)) {",
    replace: "if (false) {",
    tuning: { features: ["history", "slots", "slowJobs"] },
  }),
  bug("purge-keeps-its-keys", "purged-keys", {
    file: "queue/src/apply/dedup/purged-keys.ts",
    find: "return isPurged ? hash : undefined;",
    replace: "return undefined;",
    tuning: { senders: [], importPartitions: 1 },
  }),
  bug("purge-frees-a-key-for-its-own-retry", "purged-keys", {
    file: "queue/src/views/messages/keyed-batch-view.ts",
    find: "!earlier && isKeyHash(hash) ? messageOfRecord(record) : undefined;\n    const isFree = original !== undefined && wasCancelledBefore(core, original, marker);",
    replace:
      "messageOfRecord(record);\n    const isFree = original !== undefined && wasCancelledBefore(core, original, new Uint8Array(16));",
    tuning: { senders: [], importPartitions: 1 },
  }),
  bug("running-job-frees-its-unique-slot", "unique-jobs", {
    file: "queue/src/apply/messages/slot-precedence.ts",
    find: "? isCancelled(page, position)",
    replace: "? true",
    tuning: UNIQUE_JOBS,
  }),
  bug("duplicate-names-the-newest-job-of-the-queue", "duplicate-ids", {
    file: "queue/src/apply/messages/unique-slots.ts",
    find: "return idOf(occupant);",
    replace: "return { queueId: queue.id, sequence: queue.nextSequence - 1 };",
    tuning: UNIQUE_JOBS,
  }),
  bug("successor-duplicates-its-predecessor", "free-slots", {
    file: "queue/src/apply/follow-ups/complete.ts",
    find: "addToOutbox(core, found, message) : undefined,",
    replace: "addToOutbox(core, found, message) : joinOccupant(core, queue, message.options),",
    tuning: UNIQUE_JOBS,
  }),
  bug("duplicate-has-no-retry-record", "retried-duplicates", {
    file: "queue/src/apply/sends/send-fifo.ts",
    find: "const record = call.beginRecord();",
    replace: "const record = occupants ? undefined : call.beginRecord();",
    tuning: UNIQUE_JOBS,
  }),
  bug("concurrency-limit-off-by-one", "in-flight-limits", {
    file: "client/src/admin/job-attributes.ts",
    find: "if (rate === undefined) return { inFlight };",
    replace: "if (rate === undefined) return { inFlight: inFlight + 1 };",
    tuning: { features: ["history", "inFlightLimit"] },
  }),
  bug("receive-takes-too-few-tokens", "rate-limit", {
    file: "queue/src/apply/limits/delivery-limits.ts",
    find: "takeTokens(jobsOf(core, queue).bucket, rate, core.now, leases);",
    replace: "takeTokens(jobsOf(core, queue).bucket, rate, core.now, leases >> 1);",
    tuning: { features: ["history", "rateLimit"] },
  }),
  bug("filter-ignores-the-attributes", "topic-copies", {
    file: "server/src/broker/publish/message-filter.ts",
    find: "attributes.map(({ name,",
    replace: "[].map(({ name,",
    tuning: { features: ["history", "topic"] },
  }),
  bug("scheduled-run-is-decided-twice", "schedules", {
    file: "queue/src/apply/schedules/store-runs.ts",
    find: "runDecisions.add(decision);",
    replace: "runDecisions.add(decision); decide(core, queue, offer);",
    tuning: { features: ["history", "schedule"] },
  }),
  bug("starting-node-trusts-a-replaced-secret", "access-keys", {
    file: "server/src/auth/call-guard.ts",
    find: "checked(withCurrentPrincipal(context), queue",
    replace: "checked(context, queue",
    tuning: {
      secured: true,
      faults: [
        { kind: "key-change", atMs: 500, change: "replace", node: 1 },
        { kind: "power-cut", atMs: 676, durationMs: 400 },
      ],
    },
  }),
  bug("repeated-sqs-delete-fails", "valid-calls", {
    file: "server/src/api/sqs/actions/delete-message.ts",
    find: "if (isStale || result.ok) return undefined;",
    replace: "if (result.ok) return result.effective ? undefined : receiptHandleIsInvalid(handle);",
    tuning: { features: ["history", "oldHandles", "slowJobs"], workers: ["sqs"] },
  }),
  bug("replayed-grant-throws", "internal-error", {
    file: "server/src/broker/leases/delivery.ts",
    find: "const stored = must(records[i],",
    replace: "const stored = must(records[i + Number(grant.replayed)],",
    tuning: { faults: [{ kind: "lost-response", atMs: 300, match: "messages", refuseMs: 0 }] },
  }),
  bug("resumed-worker-does-not-poll", "drains", {
    file: "client/src/worker/worker.ts",
    find: "    this.#isPaused = false;\n    this.#poller.fill();",
    replace: "    this.#isPaused = false;",
    tuning: {
      faults: [{ kind: "worker-action", atMs: 300, action: { kind: "pause", worker: 0, ms: 500 } }],
    },
  }),
  bug("dead-letters-are-not-charged", "bystander", {
    file: "queue/src/apply/dead-letters/dead-letter.ts",
    find: "countFlow(core.flowTallies, page.queue,",
    replace: "countFlow(new Set(), page.queue,",
    tuning: { flood: { resource: "disk", hops: ["deadLetters"] } },
  }),
  bug("charges-reach-only-the-previous-stage", "charges", {
    file: "replica/src/budgets/charge-ledger.ts",
    find: "? restricted.causeOf(target) : target;",
    replace: "? undefined : target;",
    tuning: { flood: { resource: "memory", hops: ["copies", "deadLetters"] } },
  }),
  bug("prefetched-last-attempt-is-claimed", "last-attempts", {
    file: "client/src/worker/job-starter.ts",
    find: "    this.#isStarting = false;\n",
    replace:
      "    this.#isStarting = false; deps.waiting.countThrough((each) => void (each.needsClaim && deps.claims.claim(each, () => {})));\n",
    tuning: incident("lostWorker", 6_000),
  }),
  bug("suspects-run-together", "poison-jobs", {
    file: "client/src/worker/job-starter.ts",
    find: "return turn === undefined ? 0 : takeTurn(message, turn, deps);",
    replace: "return 0;",
    tuning: incident("poisonJob", 50, 3),
  }),
  bug("killed-job-returns-at-once", "crash-backoff", {
    file: "queue/src/apply/leases/retry.ts",
    find: "?? crashDelayMs(core, page, position);",
    replace: "?? 0;",
    tuning: incident("poisonJob", 50, 4),
  }),
  bug("stopping-worker-flags-no-lease", "interruptions", {
    file: "client/src/worker/stopping-leases.ts",
    find: "if (!message.isStarted) continue;",
    replace: "continue;",
    tuning: incident("deployments", 5_000),
  }),
  bug("interruption-is-not-counted", "interruptions", {
    file: "client/src/leases/job-ending.ts",
    find: 'countsInterruptions ? "releaseInterrupted"',
    replace: 'false ? "releaseInterrupted"',
    tuning: incident("provokedShutdowns", 50, 3),
  }),
  bug("outlasting-job-is-postponed", "outlasting-jobs", {
    file: "client/src/worker/shutdown.ts",
    find: "if (!countsInterruptions) deps.postponeLastAttempts();",
    replace: "deps.postponeLastAttempts();",
    tuning: incident("deployments", 5_000),
  }),
  bug("renewal-thread-renews-nothing", "blocked-handlers", {
    file: "client/src/leases/standby-renewer.ts",
    find: "this.#renewOverdue();",
    replace: "",
    tuning: incident("blockedProcess", 35_000),
  }),
  bug("acknowledgement-gives-up-during-an-outage", "outages", {
    file: "client/src/rpc/call.ts",
    find: "return operation.holder?.hasEnded === false;",
    replace: "return false;",
    tuning: incident("longOutage", 45_000),
  }),
  bug("lease-does-not-grow", "long-jobs", {
    file: "client/src/leases/lease-growth.ts",
    find: "AGE_FACTOR * ageMs,",
    replace: "0,",
    tuning: incident("longJobs", 40_000),
  }),
  bug("sends-use-up-the-rate-limit-of-renewals", "finishing", {
    file: "server/src/auth/call-guard.ts",
    find: "sizeOf?.(...rest) ?? 0, name);",
    replace: "sizeOf?.(...rest) ?? 0);",
    tuning: incident("refusedProducer", 10_000),
  }),
  bug("refused-send-is-stored", "overload", {
    file: "replica/src/leader/new-work.ts",
    find: "else ticket.reply(this.#refusal);",
    replace: "else { ticket.reply(this.#refusal); start(); }",
    tuning: incident("overload", 1_000),
  }),
  bug("client-sends-what-it-has-refused", "overload", {
    file: "client/src/producer/send-batch.ts",
    find: "} else kept.push(entry);",
    replace: "} kept.push(entry);",
    tuning: incident("sustainedOverload", 30_000),
  }),
  bug("client-refuses-a-quiet-queue", "bystander", {
    file: "client/src/rpc/send-backlog.ts",
    find: "Math.min(this.#bytes, senderBytes * this.#senders)",
    replace: "this.#bytes",
    tuning: incident("sustainedOverload", 30_000),
  }),
  bug("completions-of-a-slot-overtake-each-other", "send-order", {
    file: "client/src/async/turns.ts",
    find: "if (keys.length === 0) return undefined;",
    replace: "return undefined;",
    tuning: incident("competingFollowUps", 300),
  }),
  bug("delayed-follow-up-replaces-a-newer-message", "send-order", {
    file: "queue/src/apply/messages/slot-precedence.ts",
    find: "theirs.at - ours.at > errorMs",
    replace: "false",
    tuning: incident("competingFollowUps", 300),
  }),
  bug("dead-letter-queue-is-deleted-while-in-use", "side-effects", {
    file: "server/src/broker/dead-letters/dead-letter-sources.ts",
    find: "if (queues.length + subscriptions.length === 0) return;",
    replace: "if (subscriptions.length === 0) return;",
    tuning: { senders: [] },
  }),
  bug("grant-is-recorded-for-another-worker", "holders", {
    file: "replica/src/workers/worker-roster.ts",
    find: "this.estimates.workersOf(queueId).get(name)",
    replace: "[...this.estimates.workersOf(queueId).values()][0]",
    tuning: { features: ["history", "slowJobs"], workers: ["single", "batch"] },
  }),
  bug("own-acknowledgement-passes-no-place-on", "complete-parents", {
    file: "client/src/consumer/delivered-message.ts",
    find: "const result = this.keepsResult ? omittedResult(ACKNOWLEDGED_EARLY) : {};",
    replace:
      "const result = {}; void this.#handler?.followUps?.all().then((all) => all.forEach(({ message }) => { message.job = undefined; }));",
    tuning: fanIn("ack"),
  }),
  bug("sqs-heir-inherits-no-place", "complete-parents", {
    file: "server/src/api/sqs/validation/fan-in-attributes.ts",
    find: "parseTextAttribute(attributes, inheritsParent, parseBoolean)",
    replace: "undefined",
    tuning: fanIn("sqs"),
  }),
  bug("every-parent-allows-failures", "complete-parents", {
    file: "client/src/producer/fan-in-options.ts",
    find: "if (!usesFanIn(all)) return job;",
    replace:
      "if (!usesFanIn(all)) return job; if (children !== undefined) all.allowFailures = true;",
    tuning: fanIn("batchReturn"),
  }),
  bug("children-have-no-keys", "repeated-fan-outs", {
    file: "server/src/broker/fan-in/parent-lookups.ts",
    find: "const message = withChildKey(given);",
    replace: "const message = given;",
    tuning: fanIn("return"),
  }),
  bug("repeated-fan-out-sends-no-children", "released-parents", {
    file: "client/src/handles/fan-outs.ts",
    find: "const { messageId, duplicate } = sent;",
    replace: "const { messageId, duplicate } = sent; if (duplicate) return { messageId };",
    tuning: fanIn("return"),
  }),
  bug("selection-lists-letters-beyond-its-bounds", "selected-letters", {
    file: "server/src/broker/dead-letters/selection.ts",
    find: "const before = bounds.get(queueId) ?? 0;",
    replace: "const before = 2 ** 47;",
    tuning: LETTERS,
  }),
  bug("redrive-takes-letters-beyond-its-bounds", "selected-letters", {
    file: "server/src/broker/dead-letters/redrive.ts",
    find: "before: bounds.get(holder.queueId) ?? 0,",
    replace: "before: 2 ** 47,",
    tuning: LETTERS,
  }),
  bug("delivered-copy-counts-as-a-dead-letter", "letter-counts", {
    file: "server/src/broker/dead-letters/ownership.ts",
    find: 'kind === "enveloped-copy" && !isInSeparateStore',
    replace: "false",
    tuning: LETTERS,
  }),
  bug("redrive-hides-the-letters-of-deleted-sources", "complete-redrives", {
    file: "server/src/broker/dead-letters/redrive.ts",
    find: 'left?.["source-deleted"] ?? 0',
    replace: "0",
    tuning: LETTERS,
  }),
  bug("full-source-holds-up-a-redrive", "complete-redrives", {
    file: "queue/src/apply/moves/postponed-letters.ts",
    find: "destination === step.unanswered || isFull(core, destination))",
    replace: "destination < 0)",
    tuning: LETTERS,
  }),
  bug("resolved-store-is-not-authorized", "letter-rights", {
    file: "server/src/broker/dead-letters/description.ts",
    find: "access?.checkStore(store);",
    replace: "void store;",
    tuning: SECURED_LETTERS,
  }),
  bug("destination-of-a-copy-is-not-authorized", "letter-rights", {
    file: "server/src/broker/dead-letters/redrive.ts",
    find: "? maySendTo : mayReturnTo",
    replace: "? mayReturnTo : mayReturnTo",
    tuning: SECURED_LETTERS,
  }),
  bug("pause-is-confirmed-before-it-applies", "paused-groups", {
    file: "server/src/broker/queues/group-controls.ts",
    find: "await this.#apply(context, queue, [{",
    replace: "void this.#apply(context, queue, [{",
    tuning: tenants("pause", { partitions: [3] }),
  }),
  bug("removed-rate-stays", "resumed-groups", {
    file: "client/src/admin/group-controls.ts",
    find: "removeRate: change.rate === null,",
    replace: "removeRate: false, ...(change.rate === null && { removeInFlight: true }),",
    tuning: tenants("limits"),
  }),
  bug("resume-is-skipped-for-a-group-that-is-not-paused", "resumed-groups", {
    file: "client/src/admin/group-controls.ts",
    find: "checkGroupId(target.groupId);",
    replace:
      'if (method === "resumeGroup" && !(await admin.describeQueue(target.queue, options)).pausedGroups) return;',
    tuning: tenants("hold"),
  }),
  bug("ensured-override-replaces-the-list", "group-changes", {
    file: "client/src/admin/ensure-queue.ts",
    find: "const isMerged =",
    replace: "const isMerged = false &&",
    tuning: tenants("limits"),
  }),
  bug("retried-cancellation-counts-again", "cancelled-groups", {
    file: "server/src/broker/message-changes/group-cancellation.ts",
    find: "requestId: toHex(scanId) };",
    replace: "requestId: toHex(calls.host.randomBytes(SCAN_ID_BYTES)) };",
    tuning: tenants("cancel"),
  }),
  bug("cancellation-ends-after-one-step", "cancelled-groups", {
    file: "server/src/broker/message-changes/group-cancellation.ts",
    find: "next < range.end ?",
    replace: "false ?",
    tuning: tenants("cancel", { hasLargeTenant: true }),
  }),
  bug("cancellation-ignores-the-group", "cancelled-groups", {
    file: "server/src/broker/message-changes/group-cancellation.ts",
    find: '{ kind: "group", key: keyOf(query.groupId) },',
    replace: "",
    tuning: tenants("cancel"),
  }),
  ...FLOW_BUGS,
];

function tenants(round: TenantRound, changes: Partial<TenantPlan> = {}): StackBug["tuning"] {
  return { senders: [], tenants: { ...PLAIN_TENANTS, rounds: [round], ...changes } };
}

function fanIn(worker: Acknowledgement): StackBug["tuning"] {
  const plain = { partitions: [1], isFifo: false, killsWorkers: false };
  return { senders: [], fanIn: { workers: [worker], firstChildren: 10, ...plain } };
}

function incident(
  kind: IncidentPlan["kind"],
  durationMs: number,
  attempts = 1,
  batchSize = 1,
): StackBug["tuning"] {
  return {
    senders: [],
    incident: { ...PLAIN_INCIDENT, kind, durationMs, attempts, batchSize, concurrency: 4 },
  };
}
