/** Tests that callers do not notice when a receive needs several log entries. */

import { LEVEL_MAX } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { GROUP, QUEUE, receiveOf, WITH_GROUPS } from "../../../replica/test/engine-inputs.ts";
import { jobOf, sendJobsOf, setJobsOf, textsOf } from "../../../replica/test/job-commands.ts";
import { runningCluster } from "../harness/scripted-cluster.ts";

const GROUPS = 600;

test("a short poll finds a message behind more limited groups than one entry parks", () => {
  const { cluster, leader, followers } = runningCluster(WITH_GROUPS);
  cluster.pass(5_000, () => leader.engine.replica(GROUP)?.machine.level === LEVEL_MAX);
  const execute = (command: Uint8Array) => cluster.call(leader, { kind: "command", command });
  const messages = Array.from({ length: GROUPS }, (_, i) =>
    jobOf("limited", { groupKey: new Uint8Array(Uint32Array.of(i, i, 1, 1).buffer) }),
  );
  execute(sendJobsOf(QUEUE, ...messages));
  for (let left = GROUPS; left > 0; left -= 10) cluster.call(leader, receiveOf(QUEUE));
  execute(sendJobsOf(QUEUE, ...messages, jobOf("free")));
  execute(setJobsOf(QUEUE, { groupLimit: { inFlight: 1, rate: undefined } }));
  expect(textsOf(cluster.call(followers[0], receiveOf(QUEUE)))).toEqual(["free"]);
  expect(textsOf(cluster.call(followers[0], receiveOf(QUEUE)))).toEqual([]);
});
