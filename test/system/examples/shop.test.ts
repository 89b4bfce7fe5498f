/** Follows the README of `examples/shop` on a real cluster. */
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { startCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";

const SHOP = fileURLToPath(new URL("../../../examples/shop", import.meta.url));

interface Match {
  readonly queue: string;
  readonly state: string;
  readonly message: { readonly finished?: { readonly outcome: string } };
}

test("find shows the whole path of one order through the shop example", async () => {
  const cluster = await startCluster();
  const env = { KQUEUEY_ENDPOINT: cluster.endpoints.join(",") };
  const run = async (...args: string[]): Promise<string> => {
    const program = new Program(args, { env, cwd: SHOP });
    expect((await program.ended()).code, program.output).toBe(0);
    return program.stdout;
  };
  const expectPath = async (order: string, path: readonly string[]): Promise<void> => {
    const find = async (): Promise<string[]> => {
      const { matches }: { matches: Match[] } = JSON.parse(await run("find", order, "--json"));
      return matches
        .map(({ queue, state, message }) => `${queue} ${message.finished?.outcome ?? state}`)
        .sort();
    };
    await expect.poll(find, { interval: 500 }).toEqual(path);
  };

  await run("apply", "queues.yaml");
  const shop = new Program([], {
    program: "src/main.ts",
    env: { NODE_OPTIONS: "--import tsx", ...env },
    cwd: SHOP,
  });
  onTestFinished(() => shop.kill());
  await expect.poll(() => shop.output).toContain("charged 140 EUR for order-4711");
  await expectPath("order-4711", ["customs done", "invoices available", "payments done"]);

  const invoices = new Program(["work", "invoices", "--", "python3", "src/invoice.py"], {
    env,
    cwd: SHOP,
  });
  onTestFinished(() => invoices.kill());
  await expect.poll(() => invoices.output).toContain("invoiced 140 EUR for order-4711");
  await expectPath("order-4711", ["customs done", "invoices done", "payments done"]);
  await expect
    .poll(() => run("dlq", "list", "payments"), { interval: 500 })
    .toContain("the card has expired");

  shop.signal("SIGINT");
  expect((await shop.ended()).code, shop.output).toBe(0);
});
