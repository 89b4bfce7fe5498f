/**
 * Tests the command that undoes a grant (the leases that one receive created) whose response could not be delivered.
 */
import { queueId } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { creationOf, ManualLog, sendOf } from "../testing/manual-log.ts";
import { undoGrantCommand } from "./undo-grant.ts";

test("undoing a grant makes its messages available again and restores their receive counts", () => {
  const log = new ManualLog();
  const orders = queueId(1);
  log.write(creationOf(orders, "orders"), sendOf(orders, ["a", "b", "c"]));
  log.receive(orders, 1);
  log.write(undoGrantCommand(log.receive(orders, 2)));
  expect(log.machine.describe(orders)).toMatchObject({ available: 2, inFlight: 1 });
  const again = log.receive(orders, 3);
  expect([...again.sequences]).toEqual([2, 3]);
  expect([...again.receiveCounts]).toEqual([1, 1]);
});
