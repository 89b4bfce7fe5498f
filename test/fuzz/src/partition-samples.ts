/** Valid commands that take group 0 through the partitioning of a queue. They seed the fuzzer's corpus. */
import { must } from "@kqueuey/base";
import { encodeSyncQueue, queueId } from "@kqueuey/queue";
import { encodeCommand } from "../../../packages/queue/test/commands.ts";
import { type Driver, driverAtLevel, entryOf } from "../../../packages/queue/test/driver.ts";
import {
  advancePartition,
  confirmSync,
  encoded,
  partitionQueue,
} from "../../../packages/queue/test/group-commands.ts";

/**
 * Returns the commands and the state that they produce. Queue 1 is in group 0, gets the partitions 2 and 3, and is
 * sealed. If `removes` is true, its first partition is then removed.
 */
export function partitioning(removes: boolean): { commands: Uint8Array[]; driver: Driver } {
  const driver = driverAtLevel(1);
  const commands: Uint8Array[] = [];
  const apply = (command: Uint8Array): void => {
    commands.push(command);
    driver.apply(entryOf(command, 1_000));
  };
  const syncOwnPartition = (): void => {
    const sync = must(driver.machine.remoteQueues.syncCommand(queueId(1)), "a sync command");
    apply(encoded((writer) => encodeSyncQueue(writer, sync)));
  };
  const send = encodeCommand({ op: "send", queue: 1, messages: [{ size: 10 }] });
  apply(encodeCommand({ op: "reserve", name: "q1" }));
  apply(encodeCommand({ op: "create", queue: 1, attributes: {} }));
  apply(encodeCommand({ op: "confirm", queue: 1 }));
  apply(send);
  apply(encodeCommand({ op: "raise", level: 4 }));
  apply(partitionQueue(1, 2));
  for (const id of [2, 3]) apply(confirmSync(id, 2));
  syncOwnPartition();
  apply(confirmSync(1, 3));
  apply(send);
  apply(advancePartition(1, "quiet"));
  if (removes) {
    apply(advancePartition(1, "finished"));
    syncOwnPartition();
    apply(advancePartition(1, "removed"));
  }
  return { commands, driver };
}
