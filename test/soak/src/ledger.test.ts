/** Tests that the ledger notices each kind of violation. */
import { expect, test } from "vitest";
import { Ledger } from "./ledger.ts";

const FIRST = { id: "a", fencingToken: 1 };
const SECOND = { id: "a", fencingToken: 2 };
const NO_VIOLATIONS = { lost: 0, resurrected: 0, phantoms: 0, duplicated: 0, altered: 0 };
/** The ledger must grow more than once for this number. */
const MESSAGE = 300_000;

function ledgerWithDelivery(): Ledger {
  const ledger = new Ledger();
  ledger.attempt(MESSAGE);
  ledger.acknowledge(MESSAGE);
  ledger.deliver(MESSAGE, FIRST, true);
  return ledger;
}

test("a redelivery, a late response and an unconfirmed send are no violations", () => {
  const ledger = ledgerWithDelivery();
  ledger.attempt(1);
  ledger.deliver(MESSAGE, SECOND, true);
  ledger.tombstone(MESSAGE, SECOND.fencingToken);
  ledger.deliver(MESSAGE, FIRST, true);
  expect(ledger.counts()).toEqual({
    acknowledged: 1,
    deliveries: 3,
    tombstoned: 1,
    ...NO_VIOLATIONS,
  });
});

test.each<[string, string, (ledger: Ledger) => void]>([
  ["a confirmed message without a delivery", "lost", (ledger) => ledger.acknowledge(1)],
  ["a released message without another delivery", "lost", (ledger) => ledger.release(MESSAGE)],
  [
    "a message that was never sent",
    "phantoms",
    (ledger) => ledger.deliver(Number.NaN, FIRST, true),
  ],
  [
    "a message with a second id",
    "duplicated",
    (ledger) => ledger.deliver(MESSAGE, { ...SECOND, id: "b" }, true),
  ],
  ["a message with other contents", "altered", (ledger) => ledger.deliver(MESSAGE, SECOND, false)],
  [
    "a delivery after the tombstone",
    "resurrected",
    (ledger) => {
      ledger.tombstone(MESSAGE, FIRST.fencingToken);
      ledger.deliver(MESSAGE, SECOND, true);
    },
  ],
])("the ledger counts %s as %s", (_, violation, act) => {
  const ledger = ledgerWithDelivery();
  act(ledger);
  expect(ledger.counts()).toMatchObject({ ...NO_VIOLATIONS, [violation]: 1 });
});
