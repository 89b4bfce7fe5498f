/** Tests the counts and the peeks by recorded source. The drivers compare the tally with a scan after every entry. */

import { expect, test } from "vitest";
import { DELIVERY, NO_SOURCE, queueId } from "../src/index.ts";
import { HOUR, send } from "./fixtures.ts";
import { atOnce, deadLettersTo } from "./job-driver.ts";
import { from, LetterDriver, STORE } from "./letter-driver.ts";
import { publish } from "./topic-commands.ts";
import { TopicDriver } from "./topic-driver.ts";
import { itemsOf, settle, ship } from "./transfer-commands.ts";

const REMOTE = 99;

test("dead letters are counted and listed by source, also after their source is deleted", () => {
  const driver = new LetterDriver();
  driver.deadLetter(1, 2);
  driver.run([send(STORE, 1)]);
  driver.deadLetter(2, 3);
  driver.run([{ op: "delete", queue: 1 }]);
  expect(driver.counts()).toEqual({ 0: 1, 1: 2, 2: 3 });
  expect(driver.listed({ sources: [from(1)] })).toEqual([1, 2]);
  expect(driver.listed({ sources: [NO_SOURCE, from(2)], after: 3, limit: 2 })).toEqual([4, 5]);
  expect(driver.listed({ sources: [from(2)], order: "next" })).toEqual([4, 5, 6]);
  expect(driver.listed({ sources: [] })).toEqual([]);
  expect(driver.machine.sources(queueId(1))).toBeUndefined();
});

test("a letter that was redriven and has failed again is outside the earlier count, and survives its cancellation", () => {
  const driver = new LetterDriver();
  driver.deadLetter(1, 2);
  const before = driver.machine.sources(queueId(STORE))?.nextSequence ?? 0;
  driver.job({ op: "changeMessage", queue: STORE, action: "retry", message: 1 });
  driver.fail(1, driver.lease(1));
  expect([driver.listed(), driver.listed({ before })]).toEqual([[2, 3], [2]]);
  const results = [1, 2].map((message) => {
    const letter = { queue: STORE, message, origin: { queue: 1, sequence: message } };
    return driver.job({ op: "changeMessage", action: "cancel", ...letter })["result"];
  });
  expect([results, driver.listed()]).toEqual([["gone", "cancelled"], [3]]);
});

test("letters that are acknowledged as one range leave the tally", () => {
  const driver = new LetterDriver();
  driver.deadLetter(1, 60);
  driver.deadLetter(2, 10);
  const leases = driver.lease(65, STORE);
  driver.run([{ op: "tombstone", queue: STORE, leases, usesRanges: true }]);
  expect(driver.counts()).toEqual({ 2: 5 });
});

test("letters that expire leave the tally", () => {
  const driver = new LetterDriver({ retentionMs: HOUR });
  driver.deadLetter(1, 3);
  driver.advance(2 * HOUR);
  expect(driver.counts()).toEqual({});
});

test("a retried letter is not counted while it is in the outbox, and is counted again if it returns", () => {
  const driver = new LetterDriver();
  driver.arrive([REMOTE, REMOTE]);
  for (const message of [1, 2])
    driver.job({ op: "changeMessage", queue: STORE, action: "retry", message });
  expect([driver.counts(), driver.listed()]).toEqual([{}, []]);
  driver.run([ship(1, itemsOf(STORE, REMOTE, 1, 2)), settle(1, DELIVERY.stored, DELIVERY.noQueue)]);
  expect([driver.counts(), driver.listed()]).toEqual([{ [REMOTE]: 1 }, [2]]);
});

test("after a purge only the running jobs are counted, and a survivor's departure changes nothing", () => {
  const driver = new LetterDriver({ jobs: { limit: atOnce(5) }, ...deadLettersTo(REMOTE, 1, 7) });
  driver.deadLetter(1, 4);
  driver.fail(STORE, driver.lease(1, STORE));
  const running = driver.lease(1, STORE);
  expect(driver.counts()).toEqual({ 1: 3 });
  driver.run([{ op: "purge", queue: STORE }]);
  driver.run([ship(1, itemsOf(STORE, REMOTE, 1)), settle(1, DELIVERY.stored)]);
  expect(driver.counts()).toEqual({ 1: 1 });
  driver.run([{ op: "tombstone", queue: STORE, leases: running }]);
  expect(driver.counts()).toEqual({});
});

test("a copy records its subscription if it has an envelope or is a raw dead letter", () => {
  const driver = new TopicDriver({ subscriptions: [10] });
  for (const queue of [10, 11]) driver.do({ op: "create", queue, attributes: {} });
  const pair = [{ to: [10] }, { to: [10], envelopeBytes: 100 }];
  driver.do(publish(pair));
  driver.flush(10);
  driver.do(publish(pair));
  driver.do({ op: "recall", reason: "forbidden", deadLetters: true, items: driver.lane(10) });
  driver.flush(11);
  const [enveloped, raw] = ["enveloped-copy", "raw-copy"].map((kind) => ({ kind, id: 10 }));
  const counted = (queue: number): unknown =>
    driver.machine.sources(queueId(queue))?.counts.map(({ source }) => source);
  expect(counted(10)).toEqual([enveloped, NO_SOURCE]);
  expect(counted(11)).toEqual([raw, enveloped]);
  const peeked = driver.machine.peek(queueId(11), { order: "all", after: 0, limit: 9 });
  expect(peeked?.messages.map((each) => each.recordedSource)).toEqual([raw, enveloped]);
});
