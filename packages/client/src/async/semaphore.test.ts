/** Tests the semaphore that limits calls in flight. */
import { expect, test } from "vitest";
import { Semaphore } from "./semaphore.ts";

test("permits are granted up to the limit, and then in order as they are released", () => {
  const semaphore = new Semaphore(2);
  const ran: number[] = [];
  for (let i = 0; i < 5; i++) semaphore.acquire(() => ran.push(i));
  expect(ran).toEqual([0, 1]);
  semaphore.release();
  expect(ran).toEqual([0, 1, 2]);
  semaphore.release();
  semaphore.release();
  expect(ran).toEqual([0, 1, 2, 3, 4]);
  semaphore.release();
  semaphore.release();
  expect(semaphore.taken).toBe(0);
});

test("a cancelled waiter is skipped", () => {
  const semaphore = new Semaphore(1);
  const ran: string[] = [];
  semaphore.acquire(() => ran.push("first"));
  const cancel = semaphore.acquire(() => ran.push("cancelled"));
  semaphore.acquire(() => ran.push("last"));
  cancel();
  semaphore.release();
  expect(ran).toEqual(["first", "last"]);
  cancel();
  semaphore.release();
  expect(semaphore.taken).toBe(0);
});

test("waiters are served in order, and rejected beyond the queue limit", () => {
  const semaphore = new Semaphore(1);
  const served: number[] = [];
  semaphore.acquire(() => {});
  for (let i = 0; i < 65_536; i++) semaphore.acquire(() => served.push(i));
  expect(() => semaphore.acquire(() => {})).toThrow("calls are already waiting in this client");
  for (let i = 0; i < 65_536; i++) semaphore.release();
  expect(served.length).toBe(65_536);
  expect(served.every((value, index) => value === index)).toBe(true);
});

test("many waiters that release synchronously do not overflow the stack", () => {
  const semaphore = new Semaphore(1);
  let served = 0;
  semaphore.acquire(() => {});
  for (let i = 0; i < 65_536; i++) {
    semaphore.acquire(() => {
      served += 1;
      semaphore.release();
    });
  }
  semaphore.release();
  expect(served).toBe(65_536);
  expect(semaphore.taken).toBe(0);
});

test("cancelled waiters do not count towards the queue limit", () => {
  const semaphore = new Semaphore(1);
  const served: string[] = [];
  semaphore.acquire(() => served.push("first"));
  semaphore.acquire(() => served.push("second"));
  for (let i = 0; i < 70_000; i++) semaphore.acquire(() => served.push("gone"))();
  semaphore.acquire(() => served.push("third"));
  semaphore.release();
  semaphore.release();
  expect(served).toEqual(["first", "second", "third"]);
});
