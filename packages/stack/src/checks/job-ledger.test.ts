/** Tests the checks on made-up observations: each anomaly is reported, and an unknown outcome is not. */
import { expect, test } from "vitest";
import { PLAIN_WORKLOAD, rulesOf } from "../workload/workload-plan.ts";
import { AttemptChecker, type LeaseObserver } from "./attempts.ts";
import { Findings } from "./findings.ts";
import type { Job, Run } from "./job.ts";
import { JobLedger } from "./job-ledger.ts";
import { RunningHandlers } from "./running-handlers.ts";

const ACKNOWLEDGED = { end: "done", isEffective: true } as const;
const HOUR_MS = 3_600_000;

function oneJob(observer?: LeaseObserver) {
  const rules = rulesOf(PLAIN_WORKLOAD);
  const findings = new Findings();
  const ledger = new JobLedger(rules, findings, observer);
  const handlers = new RunningHandlers(rules, findings, 0);
  const job = ledger.add(
    (number): Job => ({
      ...{ number, createdMs: 0, behaviour: "good", workMs: 0, group: undefined, slot: undefined },
      ...{ hasMetadata: false, keepsResult: false, copiesDue: 0, runs: [], send: "confirmed" },
    }),
  );
  const deliver = (token: number, facts: Partial<Run>, hasLease = true): void => {
    const run = {
      job,
      call: token,
      worker: "a",
      attempt: token,
      token,
      isManaged: false,
      batchSize: 1,
      ...facts,
    };
    job.runs.push(run);
    handlers.start(run, () => hasLease, 0);
    handlers.end(run);
    ledger.markEnded(job, 0);
  };
  const finish = (): string => {
    ledger.finish();
    return findings.violations.map(({ what }) => what).join("\n");
  };
  return { ledger, job, deliver, finish };
}

test.each<[string, ...[number, Partial<Run>, boolean?][]]>([
  ["was lost"],
  ["was lost", [1, { end: "done", isEffective: false }]],
  ["ended twice", [1, ACKNOWLEDGED], [2, ACKNOWLEDGED]],
  ["was leased again after its acknowledgement", [2, {}, false], [1, ACKNOWLEDGED, false]],
  ["was redelivered before its lease had expired", [1, { end: "abandoned" }], [2, {}, false]],
  ["failed without using an attempt", [1, { end: "failed" }], [2, { attempt: 1 }]],
  ["has a fencing token that did not increase", [1, { end: "failed" }], [1, { attempt: 2 }]],
])("a job that %s is reported", (text, ...deliveries) => {
  const { deliver, finish } = oneJob();
  for (const delivery of deliveries) deliver(...delivery);
  expect(finish()).toContain(text);
});

test("a message that was never sent and a second id of a job are reported", () => {
  const { ledger, job, finish } = oneJob();
  ledger.find("7|");
  ledger.identify(job, "first");
  ledger.identify(job, "second");
  expect(finish()).toMatch(/was never sent.*\n.*stored twice/);
});

test("a send or an acknowledgement with an unknown outcome is no violation", () => {
  const [unsent, unacknowledged] = [oneJob(), oneJob()];
  unsent.job.send = "unknown";
  unacknowledged.deliver(1, { end: "done" });
  expect(unsent.finish() + unacknowledged.finish()).toBe("");
});

test("a job is forgotten only after a certain end, and is reported if it then reappears", () => {
  const { ledger, job, deliver, finish } = oneJob();
  deliver(1, { end: "done" });
  ledger.sweep(HOUR_MS);
  expect(ledger.find("0|")).toBe(job);
  deliver(2, ACKNOWLEDGED);
  ledger.sweep(HOUR_MS);
  expect(ledger.find("0|")).toBeUndefined();
  expect(finish()).toBe("job 0 has reappeared");
});

test.each([
  ["the holder", /^$/],
  ["another worker", /no handler started/],
])(
  "an attempt without a handler is judged by its holder when %s is cut off",
  (cutOff, expected) => {
    const { deliver, finish } = oneJob({
      leasesOf: () =>
        [1, 2].map((n) => ({
          worker: "the holder",
          token: n,
          attempt: n,
          sentMs: n,
          endsMs: n + 1,
        })),
      countCutOffs: (_from, _until, worker = cutOff) => Number(worker === cutOff),
      mayHaveMissed: () => false,
      mayHaveSkippedPartition: () => false,
    });
    deliver(2, ACKNOWLEDGED);
    expect(finish()).toMatch(expected);
  },
);

test.each([
  { isClaimed: true, cutOffs: 1, reported: 1 },
  { isClaimed: true, cutOffs: 0, reported: 3 },
  { isClaimed: false, cutOffs: 1, reported: 3 },
])("only a lost worker's claims for its free handlers excuse unstarted jobs: %o", (row) => {
  const { isClaimed, cutOffs, reported } = row;
  const checker = new AttemptChecker(rulesOf({ ...PLAIN_WORKLOAD, attempts: 1 }), {
    leasesOf: () => [{ worker: "a", token: 1, attempt: 1, sentMs: 1, endsMs: 2, isClaimed }],
    countCutOffs: () => cutOffs,
    mayHaveMissed: () => true,
    mayHaveSkippedPartition: () => true,
  });
  checker.addWorker("a", 2);
  const jobs = [1, 2, 3].map((number) => ({ ...oneJob().job, number, deadLetters: 1 }));
  const checks = jobs.flatMap((job) => [...checker.check(job)].map(([check]) => check));
  expect(checks).toEqual(new Array(reported).fill("last-attempts"));
});
