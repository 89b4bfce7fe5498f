/** Planted regressions, which prove that the cost check can fail. Each exists only in a temporary bundle. */
import type { Patch } from "../../sim/planted/bug.ts";
import { FIGURE } from "./programs/figures.ts";

/** A change to the compiled product that must raise one figure of one case or program beyond its tolerance. */
export interface PlantedRegression {
  readonly description: string;
  readonly caseName: string;
  readonly figure: string;
  readonly patches: readonly Patch[];
}

/** The check of a case or program also runs its regressions. */
export const PLANTED_REGRESSIONS: readonly PlantedRegression[] = [
  {
    // This step has no effect on behaviour, so no other test could notice it.
    description: "the client validates each message twice",
    caseName: "plain",
    figure: "calls in client",
    patches: [
      {
        file: "client/dist/producer/outgoing-message.js",
        find: "export function toOutgoingMessage(",
        replace: `export function toOutgoingMessage(...args) {
        toOutgoingMessageOnce(...args);
        return toOutgoingMessageOnce(...args);
      }
      function toOutgoingMessageOnce(`,
      },
    ],
  },
  {
    description: "the margin of the send window does not grow with the response time",
    caseName: "slow-disk",
    figure: FIGURE.refusals,
    patches: [
      {
        file: "client/dist/connections/window-size.js",
        find: "sharesWrites ? SHARED_WRITE.queueing * unloadedMs : 0",
        replace: "0",
      },
    ],
  },
  {
    description: "a forwarded message keeps the key with which it was received",
    caseName: "forwarded-jobs",
    figure: FIGURE.lost,
    patches: [
      {
        file: "client/dist/producer/forwarded-message.js",
        find: "undefined : keyOfCopy(message)",
        replace: "undefined : message.deduplicationId",
      },
    ],
  },
  {
    description: "deduplication keys age only with traffic",
    caseName: "weekly-job",
    figure: FIGURE.lost,
    patches: [
      {
        file: "replica/dist/leader/group-maintenance.js",
        find: " || machine.recordsDueMs <= clusterNow",
        replace: "",
      },
      {
        file: "queue/dist/apply/dedup/known-requests.js",
        find: "core.rules.outagesEndKeys ? core.now : ANY_TIME",
        replace: "ANY_TIME",
      },
    ],
  },
  {
    description: "a job that kills its worker gets no backoff",
    caseName: "poison-job",
    figure: FIGURE.restarts,
    patches: [
      {
        file: "queue/dist/apply/leases/retry.js",
        find: "!core.rules.backsOffCrashes",
        replace: "true",
      },
    ],
  },
  {
    description: "every failed attempt keeps its whole reason",
    caseName: "dead-letters",
    figure: FIGURE.memory,
    patches: [
      {
        file: "queue/dist/format/messages/failed-attempts.js",
        find: "const DISTANCE_MAX = 3;",
        replace: "const DISTANCE_MAX = 0;",
      },
    ],
  },
  {
    description: "every page that a turn touches keeps a full lease plane",
    caseName: "tenants-memory",
    figure: FIGURE.memory,
    patches: [
      {
        file: "queue/dist/state/pages/page-pool.js",
        find: "lazy: { waitingMax: 16,",
        replace: "lazy: { waitingMax: Infinity,",
      },
    ],
  },
  {
    description: "an entry must be read whole before its slices can be read",
    caseName: "tenants-disk",
    figure: FIGURE.reads,
    patches: [
      {
        file: "storage/dist/bodies/entry-slices.js",
        find: "!framing.mayScatter(data)",
        replace: "true",
      },
    ],
  },
];
