/** Tests follow-up messages at the hard limits of the state machine, which are lowered so that it can reach them. */

import { expect, test, vi } from "vitest";
import {
  encodeCompleteBatch,
  fencingToken,
  NO_REQUEST_ID,
  queueId,
  SETTLED,
  sequence,
} from "../src/index.ts";
import { sum32 } from "./commands.ts";
import { entryOf } from "./driver.ts";
import { encoded } from "./group-commands.ts";
import { Level5Driver, messageOf } from "./job-driver.ts";

vi.mock("../src/format/limits.ts", async (importOriginal) => ({
  ...(await importOriginal<object>()),
  SLOTS_MAX: 1,
  OUTBOX_FOLLOW_UPS_MAX: 2,
}));

test("follow-up messages for a local queue without a free slot wait in order, up to the limit of the outbox", () => {
  const driver = new Level5Driver({}, {});
  driver.send({}, {}, {}, {}, {});
  const followUp = (slot: string): unknown => {
    const messages = [{ target: 2, slot }];
    const outcome = driver.job({ op: "complete", queue: 1, lease: driver.leaseOne(), messages });
    return outcome["result"] ?? outcome["reason"];
  };
  expect([followUp("a"), followUp("b")]).toEqual(["completed", "limit-reached"]);
  driver.run([{ op: "raise", level: 6 }]);
  expect(followUp("b")).toBe("completed");
  driver.run([{ op: "purge", queue: 2 }]);
  expect([followUp("b"), followUp("b")]).toEqual(["completed", "limit-reached"]);
  expect([...driver.machine.transfers.messages({ source: 1, target: 2 })]).toHaveLength(2);
  expect(driver.depth(2)).toEqual([0, 0, 0]);
});

test("a full outbox refuses only its own delivery of a completeBatch", () => {
  const driver = new Level5Driver({}, {});
  driver.send({}, {}, {});
  driver.run([{ op: "raise", level: 10 }]);
  const elsewhere = { target: 9, isFifo: false, ...messageOf({}) };
  const completions = [[elsewhere], [elsewhere, elsewhere], [{ ...elsewhere, target: 2 }]].map(
    (messages) => {
      const [number, token] = driver.leaseOne();
      return {
        lease: { sequence: sequence(number), token: fencingToken(token) },
        result: Uint8Array.of(),
        messages,
      };
    },
  );
  const command = { requestId: NO_REQUEST_ID, queueId: queueId(1), completions };
  const [outcome] = driver.apply(
    entryOf(
      encoded((writer) => encodeCompleteBatch(writer, command, sum32)),
      driver.timeMs,
    ),
  );
  expect(outcome).toMatchObject({ results: [SETTLED.ok, SETTLED.notInFlight, SETTLED.ok] });
  expect([...driver.machine.transfers.messages({ source: 1, target: 9 })]).toHaveLength(1);
  expect(driver.depth(2)).toEqual([1, 0, 0]);
});
