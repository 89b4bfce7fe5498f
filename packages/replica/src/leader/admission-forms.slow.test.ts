/** Pins how a leader admits every command form. Rolling upgrades depend on these feature levels. */
import { COMMAND, LEVEL_MAX } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { COMMAND_FORMS, parseTable } from "../../../queue/test/command-forms.ts";
import { AdmissionBench } from "../../test/admission-bench.ts";

/**
 * The first value is the lowest feature level at which the leader admits the form, if the members support no
 * higher level. A reply is "reconciled" if it waits until the queue's data group has the change.
 */
const ADMISSION = `
form                            level    with full disks  reply
send                            1        STORAGE_FULL     direct
send, request hash              1        STORAGE_FULL     direct
sendBatch                       6        STORAGE_FULL     direct
receive                         1        admitted         direct
receive, request hash           1        admitted         direct
receive, in-flight limit        1        admitted         direct
receive, attempt id             1        admitted         direct
tombstone                       1        admitted         direct
tombstoneRanges                 6        admitted         direct
tombstoneEarlier                7        admitted         direct
removeMessages                  7        admitted         direct
extend                          1        admitted         direct
extend, reviving                1        admitted         direct
release                         1        admitted         direct
undelivered                     1        admitted         direct
createQueue                     1        admitted         reconciled
createQueue, FIFO               1        admitted         reconciled
createQueue, fairness           1        admitted         reconciled
createQueue, jobs               5        admitted         reconciled
setQueue                        1        admitted         reconciled
setQueue, dead letters          1        admitted         reconciled
setQueue, FIFO                  1        admitted         reconciled
setQueue, fairness              1        admitted         reconciled
setQueue, conditional           1        admitted         reconciled
setQueue, pause                 3        admitted         reconciled
setQueue, jobs                  5        admitted         reconciled
setQueue, resume, jobs          5        admitted         reconciled
deleteQueue                     1        admitted         reconciled
purgeQueue                      1        admitted         reconciled
purgeQueue, interval            1        admitted         reconciled
reserveQueue                    1        admitted         direct
reserveQueue, FIFO              1        admitted         direct
reserveQueue, candidates        3        admitted         direct
reserveQueue, partitions        4        admitted         direct
reserveQueue, jobs              5        admitted         direct
reserveQueue, partitions, jobs  5        admitted         direct
confirmQueue                    1        admitted         reconciled
markDeleting                    1        admitted         reconciled
forgetQueue                     1        admitted         reconciled
initCluster                     1        admitted         direct
startMove                       1        admitted         direct
startMove, shares               4        admitted         direct
cancelMove                      1        admitted         direct
sendFifo                        1        STORAGE_FULL     direct
sendGrouped                     1        STORAGE_FULL     direct
fail                            2        admitted         direct
raiseLevel, to 2                2        admitted         direct
raiseLevel, to 3                3        admitted         direct
raiseLevel, to 4                4        admitted         direct
raiseLevel, to 5                5        admitted         direct
setLayout                       3        admitted         direct
syncQueue                       3        admitted         direct
syncQueue, deletion             3        admitted         direct
syncQueue, partition            4        admitted         direct
syncQueue, retirement           4        admitted         direct
syncQueue, jobs                 5        admitted         direct
syncQueue, partition, jobs      5        admitted         direct
confirmSync                     3        admitted         direct
ship                            3        admitted         direct
deliver                         3        STORAGE_FULL     direct
deliver, all omitted            3        STORAGE_FULL     direct
deliver, job record             5        STORAGE_FULL     direct
deliver, retry                  5        STORAGE_FULL     direct
settleShipment                  3        admitted         direct
settleShipment, queue full      5        admitted         direct
recall                          3        admitted         direct
reportRoom                      6        admitted         direct
archiveCounts                   6        admitted         direct
putSubscription                 6        admitted         reconciled
removeSubscription              6        admitted         reconciled
deleteTopic                     6        admitted         reconciled
forgetSubscriptions             6        admitted         reconciled
reserveQueue, topic             6        admitted         direct
storeExcerpts                   6        admitted         direct
storeTraces                     6        admitted         direct
receive, worker                 6        admitted         direct
publish                         6        STORAGE_FULL     direct
publishFifo                     6        STORAGE_FULL     direct
sendKeyed                       8        STORAGE_FULL     direct
publishKeyed                    8        STORAGE_FULL     direct
discardCopies                   6        admitted         direct
deliver, copies                 6        STORAGE_FULL     direct
deliver, copy with a reason     7        STORAGE_FULL     direct
deliver, copy with a source     10       STORAGE_FULL     direct
putSubscription, kept           10       admitted         reconciled
publish, kept                   10       STORAGE_FULL     direct
publishKeyed, kept              10       STORAGE_FULL     direct
deliver, notification           6        STORAGE_FULL     direct
settleShipment, unsuitable      6        admitted         direct
recall, forbidden               6        admitted         direct
freeze                          3        admitted         direct
endFreeze                       3        admitted         direct
recoverGroup                    3        admitted         direct
partitionQueue                  4        admitted         reconciled
advancePartition                4        admitted         direct
sendJobs                        5        STORAGE_FULL     direct
sendFifoJobs                    5        STORAGE_FULL     direct
extendJobs                      5        admitted         direct
releaseJobs                     5        admitted         direct
complete                        5        waits            direct
changeMessage                   5        admitted         direct
putSchedule                     5        admitted         direct
changeSchedule                  5        admitted         direct
fireSchedule                    5        STORAGE_FULL     direct
complete, no follow-ups         5        admitted         direct
changeMessage, by sequence      5        admitted         direct
fireSchedule, advance           5        admitted         direct
fireSchedule, manual            5        STORAGE_FULL     direct
fireSchedule, rewind            6        admitted         direct
storeRuns                       6        admitted         direct
settleRuns                      6        admitted         direct
adoptSchedules                  6        admitted         direct
dropSchedules                   6        admitted         direct
claimKey                        6        admitted         direct
limitMemory                     6        admitted         direct
holdGroups                      6        admitted         direct
raiseLevel, to 6                6        admitted         direct
syncQueue, topic                6        admitted         direct
sendJobs, owner                 6        STORAGE_FULL     direct
sendJobs, long delay            6        STORAGE_FULL     direct
extendJobs, same deadline       6        admitted         direct
receive, with claims            9        admitted         direct
extend, claim                   9        admitted         direct
release, crash                  9        admitted         direct
fail, crash                     9        admitted         direct
extendJobs, claim               9        admitted         direct
releaseJobs, crash              9        admitted         direct
extendJobs, stopping            10       admitted         direct
releaseJobs, interrupted        10       admitted         direct
releaseJobs, interrupted, all   10       admitted         direct
releaseJobs, postponing         6        admitted         direct
releaseJobs, batch cap          8        admitted         direct
changeMessage, long delay       6        admitted         direct
changeMessage, running          6        admitted         direct
changeMessage, by id            6        admitted         direct
deliver, owner                  6        STORAGE_FULL     direct
deliver, moved slot             6        STORAGE_FULL     direct
deliver, long delay             6        STORAGE_FULL     direct
ship, ranges                    6        admitted         direct
settleShipment, 501 items       6        admitted         direct
raiseLevel, to 7                7        admitted         direct
sendJobs, time in transit       7        STORAGE_FULL     direct
raiseLevel, to 8                8        admitted         direct
sendJobs, unique                8        STORAGE_FULL     direct
sendJobs, imported              8        STORAGE_FULL     direct
complete, unique                8        waits            direct
putSchedule, unique             8        admitted         direct
storeRuns, unique               8        STORAGE_FULL     direct
settleRuns, occupied            6        admitted         direct
deliver, unique                 8        STORAGE_FULL     direct
deliver, unique follow-up       8        STORAGE_FULL     direct
deliver, imported               8        STORAGE_FULL     direct
deliver, to another queue       8        STORAGE_FULL     direct
settleShipment, slot conflict   8        admitted         direct
raiseLevel, to 9                9        admitted         direct
complete, with predecessors     9        admitted         direct
complete, result omitted        9        waits            direct
sendJobs, from an outbox        9        STORAGE_FULL     direct
sendJobs, parent                10       STORAGE_FULL     direct
sendJobs, child                 10       STORAGE_FULL     direct
sendKeyed, child                10       STORAGE_FULL     direct
complete, heir                  10       waits            direct
deliver, child                  10       STORAGE_FULL     direct
deliver, parent                 10       STORAGE_FULL     direct
reportChildren                  10       admitted         direct
clearReports                    10       admitted         direct
claimPlace                      11       admitted         direct
closeParents                    11       admitted         direct
completeBatch                   10       wrong-state      direct
startMove, plan                 11       admitted         direct
changeMessage, destination      11       admitted         direct
cancelMatching                  11       admitted         direct
syncQueue, retention origin     11       admitted         direct
changeGroups                    11       admitted         reconciled
syncQueue, paused groups        11       admitted         direct
holdGroupsInOrder               11       admitted         direct
syncQueue, resumes              11       admitted         direct
sendJobs, cost                  11       STORAGE_FULL     direct
sendJobs, free slot             11       STORAGE_FULL     direct
sendKeyed, cost                 11       STORAGE_FULL     direct
complete, cost                  11       waits            direct
completeBatch, cost             11       wrong-state      direct
putSchedule, cost               11       admitted         direct
storeRuns, cost                 11       STORAGE_FULL     direct
deliver, cost                   11       STORAGE_FULL     direct
deliver, follow-up with a cost  11       STORAGE_FULL     direct
`;

const LEVELS = Array.from({ length: LEVEL_MAX }, (_, index) => index + 1);

test("every command form is admitted from its feature level on, and on disks without room unless it stores a body", () => {
  const rows = Object.entries(COMMAND_FORMS).map(([name, command]) => [
    name,
    String(lowestLevel(command)),
    resultWithFullDisks(command),
    isReconciled(command) ? "reconciled" : "direct",
  ]);
  expect(rows).toEqual(parseTable(ADMISSION));
});

/** Also checks that every lower level rejects the command, and that every higher level admits it. */
function lowestLevel(command: Uint8Array): number {
  const results = LEVELS.map((level) => submit(leaderAt(level), command));
  const lowest = results.indexOf("admitted") + 1;
  expect(results).toEqual(LEVELS.map((level) => (level < lowest ? "wrong-state" : "admitted")));
  return lowest;
}

function resultWithFullDisks(command: Uint8Array): string | undefined {
  const leader = leaderAt(LEVEL_MAX);
  leader.isFull = true;
  return submit(leader, command);
}

function isReconciled(command: Uint8Array): boolean {
  const leader = leaderAt(LEVEL_MAX);
  submit(leader, command);
  leader.proposed[0]?.settled({ kind: "done", changed: true, replayed: false });
  return leader.reconciled > 0;
}

function leaderAt(level: number): AdmissionBench {
  const leader = new AdmissionBench(level);
  leader.supportedLevel = level;
  return leader;
}

function submit(leader: AdmissionBench, command: Uint8Array): string | undefined {
  const reply = leader.immediateReply(
    command[0] === COMMAND.receive
      ? { kind: "receive", command, waitMs: 0 }
      : { kind: "command", command },
  );
  return leader.proposed.length + leader.receives.length > 0 ? "admitted" : (reply ?? "waits");
}
