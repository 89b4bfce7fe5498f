/** Tests the pool with clients that never open a socket. */
import { Client } from "pg";
import { expect, test, vi } from "vitest";
import { ConnectionPool } from "./connection-pool.ts";

function setUp() {
  const clock = { nowMs: 0 };
  const query = vi.fn(async () => ({ rows: [] }));
  const connect = vi.fn(async (): Promise<Client> => Object.assign(new Client(), { query }));
  return { clock, query, connect, pool: new ConnectionPool({ connect }, 2, () => clock.nowMs) };
}

test("queries share a limited number of connections, which are replaced after 30 seconds", async () => {
  const { clock, connect, pool } = setUp();
  await Promise.all(Array.from({ length: 5 }, () => pool.query("")));
  clock.nowMs = 29_999;
  await pool.query("");
  expect(connect).toHaveBeenCalledTimes(2);
  clock.nowMs = 30_000;
  await pool.query("");
  expect(connect).toHaveBeenCalledTimes(3);
});

test("a failed connection is replaced and frees its place in the pool", async () => {
  const { query, connect, pool } = setUp();
  connect.mockRejectedValueOnce(new Error("refused"));
  query.mockRejectedValueOnce(new Error("reset"));
  await expect(pool.query("")).rejects.toThrow("refused");
  await expect(pool.query("")).rejects.toThrow("reset");
  await pool.query("");
  expect(connect).toHaveBeenCalledTimes(3);
});
