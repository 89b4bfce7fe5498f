/** Tests a job whose renewals are postponed to the common marks. Each event comes at the worst time. */
import { expect, test } from "vitest";
import { runScenario } from "./scenario.ts";

const MARK_EVERY_MS = 5_500;

test("a long job survives a failover and a stall, hears of its cancellation, and returns after a kill", () =>
  runScenario(async (scenario) => {
    const { stack, sim } = scenario;
    const client = scenario.app.client();
    await client.createQueue("long", { attributes: { visibilityTimeoutMs: 30_000 } });
    const queue = client.queue("long");
    const { messageId } = await queue.send("cancelled");
    await queue.send("killed");
    const app = stack.spawn("worker", { hasRenewalThread: true });
    const jobs = new Map<string, { signal: AbortSignal; leftMs(): number }>();
    const worker = app
      .client()
      .queue("long")
      .work(
        (message, { signal }) => {
          jobs.set(message.text, { signal, leftMs: () => message.remainingMs() });
          return new Promise(() => undefined);
        },
        { concurrency: 2, onError: () => undefined },
      );
    const leftMs = (): number => jobs.get("killed")?.leftMs() ?? 0;
    const untilPostponed = () => scenario.until("a postponed renewal", () => leftMs() < 24_800);

    await stack.sleep(22_000);
    await untilPostponed();
    expect(stack.wallMs % MARK_EVERY_MS).toBeGreaterThan(5_000);
    const leader = await scenario.leaderOf("long");
    sim.crash(leader, "process");
    await scenario.until("a renewal at the new leader", () => leftMs() > 26_000);
    sim.start(leader);

    await untilPostponed();
    app.freeze(22_000);
    await stack.sleep(23_000);
    await untilPostponed();
    expect(worker.stats()).toMatchObject({ running: 2, lost: 0 });

    await scenario.until("a renewal", () => leftMs() > 29_000);
    await queue.cancel(messageId, { running: true });
    await stack.sleep(5_600);
    expect(jobs.get("cancelled")?.signal.aborted).toBe(true);

    app.kill();
    await stack.sleep(30_000);
    expect(await client.describeQueue("long")).toMatchObject({ inFlight: 0 });
    const returned = await queue.receive({ maxMessages: 10, waitMs: 10_000 });
    expect(returned.map(({ text }) => text)).toEqual(["killed"]);
  }));
