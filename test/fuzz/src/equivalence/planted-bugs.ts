/**
 * The planted bugs that the equivalence test must catch. Each breaks one of the rules that make a cluster behave
 * like one node. A bug exists only in a temporary bundle.
 */
import type { Patch } from "../../../../packages/sim/planted/bug.ts";

/** A deliberate bug. */
export interface EquivalenceBug {
  /** What the code does wrong, in kebab case. */
  readonly name: string;
  /** The rule that the bug breaks. */
  readonly rule: string;
  readonly patches: readonly Patch[];
  /** The generator that the search uses most. */
  readonly focus: string;
  /** The seed at which the search starts. It caught the bug when it was chosen, which keeps the search short. */
  readonly seed: number;
  /** Whether only a node failure triggers the bug. */
  readonly needsFailure?: boolean;
}

/** At least one bug for each rule. The partial-failure tests have the bugs that need a cut link or a lost quorum. */
export const PLANTED_BUGS: readonly EquivalenceBug[] = [
  {
    name: "purge-drops-messages-in-transit",
    rule: "A confirmed message is always somewhere visible.",
    patches: [
      {
        file: "queue/src/apply/queues/purge-survivors.ts",
        find: "core.rules.transitSurvivesPurge",
        replace: "false",
      },
    ],
    focus: "removeEmptySource",
    seed: 8,
  },
  {
    name: "reply-before-delivery",
    rule: "A confirmed effect is seen by the next call.",
    patches: [
      {
        file: "replica/src/courier/reply-waits.ts",
        find: "STALLED_AFTER_MS = 2_000",
        replace: "STALLED_AFTER_MS = 0",
      },
    ],
    focus: "complete",
    seed: 16,
  },
  {
    name: "publish-reply-before-delivery",
    rule: "A confirmed effect is seen by the next call.",
    patches: [
      {
        file: "replica/src/courier/publish-barrier.ts",
        find: "untilMs: nowMs + WAIT_MS_MAX",
        replace: "untilMs: nowMs",
      },
    ],
    focus: "publish",
    seed: 1,
  },
  {
    name: "full-local-target-refuses-follow-ups",
    rule: "One rule holds wherever the queues are.",
    patches: [
      {
        file: "queue/src/apply/follow-ups/complete.ts",
        find: "!core.rules.followUpsIgnoreLength &&",
        replace: "",
      },
    ],
    focus: "complete",
    seed: 8,
  },
  {
    name: "slot-has-no-partition",
    rule: "Partitioning removes no feature.",
    patches: [
      {
        file: "queue/src/format/routing/key-routes.ts",
        find: "slot === undefined ? undefined : routeOfSlot(slot)",
        replace: "undefined",
      },
    ],
    focus: "send",
    seed: 16,
  },
  {
    name: "forwarded-run-time-is-a-second-too-long",
    rule: "Every node reports the same times.",
    patches: [
      {
        file: "replica/src/wire/self-describing.ts",
        find: "  return record;",
        replace: "if (record.runMs !== undefined) record.runMs += 1_000; return record;",
      },
    ],
    focus: "history",
    seed: 2,
  },
  {
    name: "forwarded-parent-address-has-no-group",
    rule: "A child reaches its parent wherever the queues are.",
    patches: [
      {
        file: "replica/src/wire/jobs.ts",
        find: "group: mapped(u16, groupId, Number),",
        replace: "group: mapped(u16, groupId, () => 0),",
      },
    ],
    focus: "fanOut",
    seed: 4,
  },
  {
    name: "retried-send-has-new-request-id",
    rule: "A call takes effect once, even if a node fails during it.",
    patches: [
      {
        file: "client/src/producer/sender.ts",
        find: "attemptFailed: this.#attemptFailed,",
        replace: "attemptFailed: () => { head.requestId = this.#ids.next(); },",
      },
    ],
    focus: "send",
    seed: 13,
    needsFailure: true,
  },
];
