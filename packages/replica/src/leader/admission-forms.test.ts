/** Pins how a leader admits every command form. Rolling upgrades depend on these feature levels. */
import { groupId } from "@kqueuey/base";
import { COMMAND, LEVEL_MAX } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { COMMAND_FORMS, parseTable } from "../../../queue/test/command-forms.ts";
import { encodeCommand } from "../../../queue/test/commands.ts";
import { AdmissionBench } from "../../test/admission-bench.ts";

/**
 * The first two values are the lowest feature level at which the leader admits the form, if the members support no
 * higher level. A reply is "reconciled" if it waits until the queue's data group has the change.
 * The send with a session stores nothing, because that session was never opened.
 */
const ADMISSION = `
form                            group 0  data group  with full disks  reply
send                            1        1           STORAGE_FULL     direct
send, request hash              1        1           STORAGE_FULL     direct
send, session                   1        1           admitted         direct
sendBatch                       6        3           STORAGE_FULL     direct
receive                         1        1           admitted         direct
receive, request hash           1        1           admitted         direct
receive, session                1        1           admitted         direct
receive, in-flight limit        1        1           admitted         direct
receive, attempt id             1        1           admitted         direct
tombstone                       1        1           admitted         direct
tombstoneRanges                 6        3           admitted         direct
extend                          1        1           admitted         direct
extend, reviving                1        1           admitted         direct
release                         1        1           admitted         direct
undelivered                     1        1           admitted         direct
createQueue                     1        1           admitted         reconciled
createQueue, FIFO               1        1           admitted         reconciled
createQueue, fairness           1        1           admitted         reconciled
createQueue, jobs               5        3           admitted         reconciled
setQueue                        1        1           admitted         reconciled
setQueue, dead letters          1        1           admitted         reconciled
setQueue, FIFO                  1        1           admitted         reconciled
setQueue, fairness              1        1           admitted         reconciled
setQueue, conditional           1        1           admitted         reconciled
setQueue, pause                 3        3           admitted         reconciled
setQueue, jobs                  5        3           admitted         reconciled
setQueue, resume, jobs          5        3           admitted         reconciled
deleteQueue                     1        1           admitted         reconciled
purgeQueue                      1        1           admitted         reconciled
purgeQueue, interval            1        1           admitted         reconciled
reserveQueue                    1        1           admitted         direct
reserveQueue, FIFO              1        1           admitted         direct
reserveQueue, candidates        3        3           admitted         direct
reserveQueue, partitions        4        4           admitted         direct
reserveQueue, jobs              5        4           admitted         direct
reserveQueue, partitions, jobs  5        4           admitted         direct
confirmQueue                    1        1           admitted         reconciled
markDeleting                    1        1           admitted         reconciled
forgetQueue                     1        1           admitted         reconciled
initCluster                     1        1           admitted         direct
startMove                       1        1           admitted         direct
startMove, shares               4        4           admitted         direct
cancelMove                      1        1           admitted         direct
sendFifo                        1        1           STORAGE_FULL     direct
sendGrouped                     1        1           STORAGE_FULL     direct
fail                            2        2           admitted         direct
raiseLevel, to 2                2        2           admitted         direct
raiseLevel, to 3                3        3           admitted         direct
raiseLevel, to 4                4        4           admitted         direct
raiseLevel, to 5                5        5           admitted         direct
setLayout                       3        3           admitted         direct
syncQueue                       3        3           admitted         direct
syncQueue, deletion             3        3           admitted         direct
syncQueue, partition            3        3           admitted         direct
syncQueue, retirement           3        3           admitted         direct
syncQueue, jobs                 5        3           admitted         direct
syncQueue, partition, jobs      5        3           admitted         direct
confirmSync                     3        3           admitted         direct
ship                            3        3           admitted         direct
deliver                         3        3           STORAGE_FULL     direct
deliver, all omitted            3        3           STORAGE_FULL     direct
deliver, job record             5        3           STORAGE_FULL     direct
deliver, retry                  5        3           STORAGE_FULL     direct
settleShipment                  3        3           admitted         direct
settleShipment, queue full      5        3           admitted         direct
recall                          3        3           admitted         direct
reportRoom                      6        6           admitted         direct
archiveCounts                   6        6           admitted         direct
putSubscription                 6        6           admitted         reconciled
removeSubscription              6        6           admitted         reconciled
deleteTopic                     6        6           admitted         reconciled
forgetSubscriptions             6        6           admitted         reconciled
reserveQueue, topic             6        6           admitted         direct
storeExcerpts                   6        6           admitted         direct
storeTraces                     6        6           admitted         direct
receive, worker                 6        3           admitted         direct
publish                         6        6           STORAGE_FULL     direct
publishFifo                     6        6           STORAGE_FULL     direct
discardCopies                   6        6           admitted         direct
deliver, copies                 6        3           STORAGE_FULL     direct
deliver, notification           6        3           STORAGE_FULL     direct
settleShipment, unsuitable      6        6           admitted         direct
recall, forbidden               6        6           admitted         direct
hold                            3        3           admitted         direct
endHold                         3        3           admitted         direct
recoverGroup                    3        3           admitted         direct
partitionQueue                  4        4           admitted         reconciled
advancePartition                4        4           admitted         direct
sendJobs                        5        3           STORAGE_FULL     direct
sendFifoJobs                    5        3           STORAGE_FULL     direct
extendJobs                      5        3           admitted         direct
releaseJobs                     5        3           admitted         direct
complete                        5        3           STORAGE_FULL     direct
changeMessage                   5        3           admitted         direct
putSchedule                     5        3           admitted         direct
changeSchedule                  5        3           admitted         direct
fireSchedule                    5        3           STORAGE_FULL     direct
complete, no follow-ups         5        3           admitted         direct
changeMessage, by sequence      5        3           admitted         direct
fireSchedule, advance           5        3           admitted         direct
fireSchedule, manual            5        3           STORAGE_FULL     direct
fireSchedule, rewind            6        6           admitted         direct
storeRuns                       6        3           admitted         direct
settleRuns                      6        6           admitted         direct
adoptSchedules                  6        6           admitted         direct
dropSchedules                   6        6           admitted         direct
claimKey                        6        6           admitted         direct
limitMemory                     6        6           admitted         direct
holdGroups                      6        6           admitted         direct
raiseLevel, to 6                6        6           admitted         direct
syncQueue, topic                6        6           admitted         direct
sendJobs, owner                 6        3           STORAGE_FULL     direct
sendJobs, long delay            6        3           STORAGE_FULL     direct
extendJobs, same deadline       6        5           admitted         direct
releaseJobs, postponing         6        5           admitted         direct
changeMessage, long delay       6        5           admitted         direct
changeMessage, running          6        5           admitted         direct
changeMessage, by id            6        5           admitted         direct
deliver, owner                  6        3           STORAGE_FULL     direct
deliver, moved slot             6        3           STORAGE_FULL     direct
deliver, long delay             6        3           STORAGE_FULL     direct
ship, runs                      6        6           admitted         direct
settleShipment, 501 items       6        6           admitted         direct
`;

const LEVELS = Array.from({ length: LEVEL_MAX }, (_, index) => index + 1);

test("every command form is admitted from its feature level on, and with full disks unless it stores a body", () => {
  const rows = Object.entries(COMMAND_FORMS).map(([name, command]) => [
    name,
    String(lowestLevel(command, 0)),
    String(lowestLevel(command, 1)),
    resultWithFullDisks(command),
    isReconciled(command) ? "reconciled" : "direct",
  ]);
  expect(rows).toEqual(parseTable(ADMISSION));
});

/** Also checks that every lower level rejects the command, and that every higher level admits it. */
function lowestLevel(command: Uint8Array, group: number): number {
  const results = LEVELS.map((level) => submit(leaderAt(level, group), command));
  const lowest = results.indexOf("admitted") + 1;
  expect(results).toEqual(LEVELS.map((level) => (level < lowest ? "wrong-state" : "admitted")));
  return lowest;
}

function resultWithFullDisks(command: Uint8Array): string | undefined {
  const leader = leaderAt(LEVEL_MAX, 1);
  leader.isFull = true;
  return submit(leader, command);
}

function isReconciled(command: Uint8Array): boolean {
  const leader = leaderAt(LEVEL_MAX, 0);
  submit(leader, command);
  leader.proposed[0]?.settled({ kind: "done", changed: true, replayed: false });
  return leader.reconciled > 0;
}

function leaderAt(level: number, group: number): AdmissionBench {
  const leader = new AdmissionBench(groupId(group));
  if (level > 1) leader.log.write(encodeCommand({ op: "raise", level }));
  leader.supportedLevel = level;
  return leader;
}

function submit(leader: AdmissionBench, command: Uint8Array): string | undefined {
  const reply = leader.immediateReply(
    command[0] === COMMAND.receive
      ? { kind: "receive", command, waitMs: 0 }
      : { kind: "command", command },
  );
  return leader.proposed.length + leader.receives.length > 0 ? "admitted" : reply;
}
