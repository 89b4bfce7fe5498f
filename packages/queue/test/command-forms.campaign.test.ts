/**
 * Pins the encoding of every command form, and what the state machine derives from it. Released versions have written
 * these commands to their logs, so an existing row must never change.
 */
import { crc32 } from "node:zlib";
import { assert, clusterTime, groupId, logIndex, wallTime } from "@kqueuey/base";
import { expect, test } from "vitest";
import { replayOutcome } from "../src/apply/dedup/replay.ts";
import { isKnownVersion } from "../src/format/entries/entry.ts";
import {
  bodyRecordsOf,
  COMMAND,
  type CommandKind,
  commandVersion,
  EntryBuilder,
  QueueMachine,
  validateCommand,
} from "../src/index.ts";
import { unlessSafeToRepeat } from "../src/state/dedup/request-archive.ts";
import { COMMAND_FORMS, parseTable } from "./command-forms.ts";
import { encodeCommand } from "./commands.ts";

/**
 * The body offsets are those in an entry that has no other command. The last column is the feature level of a data
 * group that was at level 3 before it applied the command.
 */
const FORMS = `
form                            bytes  CRC-32    entry version  operations  body offsets  level afterwards
send                            96     d64f3ec1  1              2           [34 74]       3
send, request hash              112    8667f928  1              2           [50 90]       3
sendBatch                       71     59774009  7              2           [38]          6
receive                         22     c6fbe90f  1              3           []            3
receive, request hash           38     00523b61  1              3           []            3
receive, in-flight limit        26     3652e448  2              3           []            3
receive, attempt id             38     656fdd0c  2              3           []            3
tombstone                       38     effb7e17  1              2           []            3
tombstoneRanges                 42     ae3d1cd0  7              3           []            3
tombstoneEarlier                38     6becade2  8              2           []            3
removeMessages                  30     baed1997  8              1           []            3
extend                          46     553e6497  1              2           []            3
extend, reviving                62     65a975a1  2              2           []            3
release                         46     2af7ff04  1              2           []            3
undelivered                     54     6ef600d1  1              2           []            3
createQueue                     54     1954e697  1              1           []            3
createQueue, FIFO               45     a265596d  2              1           []            3
createQueue, fairness           50     ae7ef34b  2              1           []            3
createQueue, jobs               50     ce8443b5  6              1           []            5
setQueue                        31     221b5df7  1              1           []            3
setQueue, dead letters          37     960d6ad7  1              1           []            3
setQueue, FIFO                  28     73185f22  2              1           []            3
setQueue, fairness              33     0895ce61  2              1           []            3
setQueue, conditional           34     59c21c64  2              1           []            3
setQueue, pause                 30     8be641f8  4              1           []            3
setQueue, jobs                  33     93cd1a97  6              1           []            5
setQueue, resume, jobs          36     37386c17  6              1           []            3
deleteQueue                     12     041b3ad8  1              1           []            3
purgeQueue                      12     7385e828  1              1           []            3
purgeQueue, interval            16     1ee0cc8b  2              1           []            3
reserveQueue                    53     d56d6dc2  1              1           []            3
reserveQueue, FIFO              54     1b298b10  2              1           []            3
reserveQueue, candidates        59     6ceff622  4              1           []            3
reserveQueue, partitions        60     804c2542  5              1           []            3
reserveQueue, jobs              59     541c49c2  6              1           []            3
reserveQueue, partitions, jobs  66     ce881608  6              1           []            3
confirmQueue                    12     9cb84dc8  1              1           []            3
markDeleting                    12     071d01a7  1              1           []            3
forgetQueue                     12     7083d357  1              1           []            3
initCluster                     44     77afaf14  1              1           []            3
startMove                       38     c4d3c508  2              1           []            3
startMove, shares               40     e089b963  5              1           []            3
cancelMove                      28     b86ab8bc  2              1           []            3
sendFifo                        152    fbfd6789  2              2           [62 130]      3
sendGrouped                     128    18b03b81  2              2           [50 106]      3
fail                            315    fd2ead13  3              2           []            3
raiseLevel, to 2                13     097224e7  3              1           []            3
raiseLevel, to 3                13     7e751471  4              1           []            3
raiseLevel, to 4                13     e01181d2  5              1           []            4
raiseLevel, to 5                13     9716b144  6              1           []            5
setLayout                       23     2b93694f  4              1           []            3
syncQueue                       76     a2ef1f09  4              1           []            3
syncQueue, deletion             25     11ac24b4  4              1           []            3
syncQueue, partition            105    e7cad5bd  5              1           []            4
syncQueue, retirement           25     88a5750e  5              1           []            4
syncQueue, jobs                 82     cdea2713  6              1           []            5
syncQueue, partition, jobs      111    13a9b8b3  6              1           []            5
confirmSync                     18     f628dce3  4              1           []            3
ship                            58     15182b43  4              2           []            3
deliver                         191    67511999  4              3           [96 173]      3
deliver, all omitted            23     5061425f  4              1           []            3
deliver, job record             129    f2beb277  6              1           [111]         5
deliver, retry                  174    e006f482  6              2           [80 156]      5
settleShipment                  24     61577f02  4              2           []            3
settleShipment, queue full      24     ff33eaa1  6              2           []            3
recall                          51     a02a0d0c  4              2           []            3
reportRoom                      28     910ae0ae  7              1           []            3
archiveCounts                   66     a57b245b  7              1           []            3
putSubscription                 46     43ad6310  7              1           []            3
removeSubscription              18     a0f9288c  7              1           []            3
deleteTopic                     12     5eddc9a1  7              1000        []            3
forgetSubscriptions             26     c9a2cc7f  7              2           []            3
reserveQueue, topic             47     d18d614e  7              1           []            3
storeExcerpts                   22     7c80b797  7              1           []            3
storeTraces                     31     c7e99e67  7              1           []            3
receive, worker                 24     a027eb3f  7              3           []            3
publish                         80     d6233ca0  7              4           [53]          3
publishFifo                     96     f1f70033  7              2           [78]          3
sendKeyed                       258    3f34c9cb  9              5           [84 124 196 236]  3
publishKeyed                    194    0f5c8b7a  9              5           [96 176]      3
discardCopies                   26     fe0244a9  7              4096        []            3
deliver, copies                 174    e89e6bc3  7              2           [81 136]      6
deliver, copy with a reason     106    960360ee  8              1           [60]          6
deliver, copy with a source     112    c6b5ca8e  11             1           [60]          6
putSubscription, kept           69     3eb29e32  11             1           []            3
publish, kept                   64     f1219a56  11             2           [46]          3
publishKeyed, kept              194    87c6d8d8  11             5           [96 176]      3
deliver, notification           106    aea5c1e5  7              1           [88]          6
settleShipment, unsuitable      23     56ee8fed  7              1           []            3
recall, forbidden               33     94eff589  7              1           []            3
freeze                          20     f0055a1b  4              1           []            3
endFreeze                       24     1409c8d4  4              1           []            3
recoverGroup                    32     25fa1660  4              1           []            3
partitionQueue                  20     2ddd52fb  5              1           []            3
advancePartition                13     dcc81aab  5              1           []            3
sendJobs                        123    672616f5  6              2           [42 103]      5
sendFifoJobs                    87     69ed2d1b  6              1           [67]          5
extendJobs                      35     4da6c73b  6              1           []            5
releaseJobs                     39     bd53a13b  6              1           []            5
complete                        72     984486c5  6              2           [52]          5
changeMessage                   20     d3eb48c9  6              1           []            5
putSchedule                     72     73710d9c  6              1           []            5
changeSchedule                  15     521446cd  6              1           []            5
fireSchedule                    117    ed640461  6              1           [49]          5
complete, no follow-ups         26     2e61a57e  6              1           []            5
changeMessage, by sequence      24     05b81ede  6              1           []            5
fireSchedule, advance           33     5ed650ac  6              1           []            5
fireSchedule, manual            133    3959c7ea  6              1           [65]          5
fireSchedule, rewind            33     b048770e  7              1           []            5
storeRuns                       27     a1fc3694  7              1           []            6
settleRuns                      25     4202315f  7              1           []            3
adoptSchedules                  15     ae4c05bb  7              1           []            3
dropSchedules                   13     e9c862f0  7              1           []            3
claimKey                        32     03d88387  7              1           []            3
limitMemory                     17     723de007  7              1           []            3
holdGroups                      32     93171efd  7              1           []            3
raiseLevel, to 6                13     0e1fe0fe  7              1           []            6
syncQueue, topic                97     03c11763  7              1           []            3
sendJobs, owner                 57     d0cd01f4  7              1           [37]          5
sendJobs, long delay            61     80ac3a07  7              1           [41]          5
extendJobs, same deadline       35     6ddd10af  7              1           []            5
receive, with claims            22     6a3bab7e  10             3           []            3
extend, claim                   31     018982a8  10             1           []            3
release, crash                  31     0f6e6a79  10             1           []            3
fail, crash                     42     3a1ccccd  10             1           []            3
extendJobs, claim               32     f7447069  10             1           []            5
releaseJobs, crash              37     1137be0f  10             1           []            5
extendJobs, stopping            31     df778d73  11             1           []            5
releaseJobs, interrupted        36     d878776e  11             1           []            5
releaseJobs, interrupted, all   37     41fa2fbc  11             1           []            5
releaseJobs, postponing         36     0e219473  7              1           []            5
releaseJobs, batch cap          38     d44f9255  9              1           []            5
changeMessage, long delay       26     f8ca5b3a  7              1           []            5
changeMessage, running          24     35dba92e  7              1           []            6
changeMessage, by id            36     b9aa59b5  7              1           []            6
deliver, owner                  131    9c8633f8  7              1           [113]         5
deliver, moved slot             137    116ce667  7              1           [119]         6
deliver, long delay             141    b6c576e7  7              1           [123]         5
ship, ranges                    38     609f9626  7              501         []            3
settleShipment, 501 items       523    8ea448bf  7              501         []            3
raiseLevel, to 7                13     7918d068  8              1           []            7
sendJobs, time in transit       65     75c13688  8              1           [45]          5
raiseLevel, to 8                13     e9a7cdf9  9              1           []            8
sendJobs, unique                100    bec1a5af  9              2           [34 80]       5
sendJobs, imported              82     0ad824fc  9              1           [62]          5
complete, unique                73     f1a1f414  9              2           [53]          5
putSchedule, unique             66     c5772681  9              1           []            5
storeRuns, unique               61     1f65186b  9              1           [41]          6
settleRuns, occupied            25     b2197dfc  7              1           []            3
deliver, unique                 137    46694fad  9              1           [119]         6
deliver, unique follow-up       134    b6b28d2b  9              1           [116]         5
deliver, imported               149    f892c5ac  9              1           [131]         6
deliver, to another queue       137    44605b7c  9              1           [119]         6
settleShipment, slot conflict   23     cfe7de57  9              1           []            3
raiseLevel, to 9                13     9ea0fd6f  10             1           []            9
complete, with predecessors     58     5f7d489a  10             1           []            5
complete, result omitted        36     6299a9cc  10             1           []            5
sendJobs, from an outbox        76     7a125eaa  10             1           [56]          5
sendJobs, parent                57     570350ff  11             1           [37]          5
sendJobs, child                 71     f586e03f  11             1           [51]          5
sendKeyed, child                208    38861a92  11             3           [101 188]     5
complete, heir                  72     9aade10c  11             2           [52]          5
deliver, child                  148    eb675f1e  11             1           [130]         5
deliver, parent                 158    7b755219  11             1           [140]         5
reportChildren                  32     e33b3fae  11             1           []            3
clearReports                    32     12e13a04  11             1           []            3
claimPlace                      34     8504eda5  12             1           []            3
closeParents                    40     df6b2215  12             2           []            3
completeBatch                   89     1108b68c  11             3           [69]          3
startMove, plan                 72     6622b936  12             1           []            3
changeMessage, destination      30     9647b0fb  12             1           []            5
cancelMatching                  69     e60494d1  12             1000        []            3
syncQueue, retention origin     105    9f7de80a  12             1           []            3
changeGroups                    135    7c8c734d  12             1           []            5
syncQueue, paused groups        99     e8612b98  12             1           []            5
holdGroupsInOrder               44     4deebd8e  12             1           []            3
syncQueue, resumes              109    9872b6bf  12             1           []            5
sendJobs, cost                  56     4b77cae8  12             1           [36]          5
sendJobs, free slot             73     d203bd36  12             1           [53]          5
sendKeyed, cost                 178    70045f61  12             3           [86 158]      5
complete, cost                  75     32a55f44  12             2           [55]          5
completeBatch, cost             77     6ff63670  12             2           [57]          3
putSchedule, cost               68     10e37ea8  12             1           []            5
storeRuns, cost                 63     bc97a3ef  12             1           [43]          6
deliver, cost                   134    c9141a8a  12             1           [116]         5
deliver, follow-up with a cost  136    944084bc  12             1           [118]         5
`;

/** The retry record of each kind of command, except for a receive, whose retry depends on its leases. */
const RETRIES = `
command           recorded kind  outcome of a retry  archived
send              1              sent                yes
sendBatch         1              sent                yes
tombstone         3              settled             no
tombstoneRanges   3              settled             no
tombstoneEarlier  122            settled             no
removeMessages    123            settled             no
extend            4              settled             no
release           5              settled             no
undelivered       6              settled             no
createQueue       7              done                yes
setQueue          8              done                yes
deleteQueue       9              done                yes
purgeQueue        10             done                yes
reserveQueue      11             reserved            yes
confirmQueue      12             done                yes
markDeleting      13             done                yes
forgetQueue       14             done                yes
initCluster       16             done                yes
startMove         19             move                yes
cancelMove        20             move                yes
sendFifo          21             sent                no
sendGrouped       1              sent                yes
fail              23             settled             yes
raiseLevel        24             done                yes
setLayout         25             done                yes
syncQueue         26             done                yes
confirmSync       27             done                yes
ship              28             done                yes
deliver           none
settleShipment    30             done                yes
recall            31             done                yes
reportRoom        62             done                yes
archiveCounts     104            done                yes
putSubscription   100            done                yes
removeSubscription  101          done                yes
deleteTopic       102            done                yes
forgetSubscriptions  103         done                yes
storeExcerpts     70             done                yes
storeTraces       71             settled             no
publish           110            sent                yes
publishFifo       111            sent                yes
sendKeyed         none
publishKeyed      none
discardCopies     112            done                yes
freeze            32             done                yes
endFreeze         33             done                yes
recoverGroup      34             done                yes
partitionQueue    35             done                yes
advancePartition  36             done                yes
sendJobs          1              sent                yes
sendFifoJobs      21             sent                no
extendJobs        39             settled             no
releaseJobs       40             settled             no
complete          41             job                 yes
changeMessage     42             job                 yes
putSchedule       43             job                 yes
changeSchedule    44             job                 yes
fireSchedule      45             job                 yes
storeRuns         none
settleRuns        57             done                yes
adoptSchedules    58             done                yes
dropSchedules     59             done                yes
claimKey          1              sent                yes
limitMemory       80             done                yes
holdGroups        52             done                yes
reportChildren    126            done                yes
clearReports      127            done                yes
claimPlace        none
closeParents      none
completeBatch     128            settled             yes
cancelMatching    133            scanned             yes
changeGroups      129            done                yes
holdGroupsInOrder  131           done                yes
`;

const KINDS = new Set(Object.values(COMMAND_FORMS).map((command) => validated(command).kind));

test("every kind of command has a sample, whose entry version this build can apply", () => {
  expect(KINDS).toEqual(new Set(Object.keys(COMMAND)));
  const versions = Object.values(COMMAND_FORMS).map(commandVersion);
  expect(versions.filter((version) => !isKnownVersion(version))).toEqual([]);
});

test("every command form keeps its bytes, entry version, body offsets and effect on the feature level", () => {
  const rows = Object.entries(COMMAND_FORMS).map(([name, command]) => [
    name,
    String(command.length),
    crc32(command).toString(16).padStart(8, "0"),
    String(commandVersion(command)),
    String(validated(command).operations),
    `[${bodyRecordsOf(entryOf(command))?.join(" ")}]`,
    String(levelAfter(command)),
  ]);
  expect(rows).toEqual(parseTable(FORMS));
});

test("every kind of command recognises the retry records that it has always written", () => {
  const rows = [...KINDS].filter((kind) => kind !== "receive").map(describeRetry);
  expect(rows).toEqual(parseTable(RETRIES));
});

function validated(command: Uint8Array): { kind: CommandKind; operations: number } {
  const valid = validateCommand(command);
  assert(valid.ok && valid.length === command.length, "a sample must be one valid command");
  return valid;
}

function entryOf(...commands: readonly Uint8Array[]): Uint8Array {
  const builder = new EntryBuilder();
  for (const command of commands) builder.append(command, 1);
  return builder.finish({ clusterTimeMs: clusterTime(1), wallTimeMs: wallTime(1) });
}

function levelAfter(command: Uint8Array): number {
  const machine = new QueueMachine({ group: groupId(1) });
  const raise = encodeCommand({ op: "raise", level: 3 });
  const create = encodeCommand({ op: "create", queue: 1, attributes: {} });
  machine.apply(logIndex(1), entryOf(raise, create, command), undefined);
  return machine.level;
}

/** Offers the command a retry record of each kind, and describes those that it accepts. */
function describeRetry(kind: Exclude<CommandKind, "receive">): string[] {
  const accepted = Object.values(COMMAND).flatMap((byte) => {
    const record = new Uint8Array(32).with(0, byte);
    const outcome = replayOutcome({ kind, queueId: 0 }, record);
    const archived = unlessSafeToRepeat(record) === undefined ? "no" : "yes";
    return outcome.kind === "rejected" ? [] : [String(byte), outcome.kind, archived];
  });
  return [kind, ...(accepted.length > 0 ? accepted : ["none"])];
}
