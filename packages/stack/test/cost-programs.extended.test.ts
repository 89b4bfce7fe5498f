/** Checks that the figures of a program are right, and that a broken program cannot yield good figures. */
import { describe, expect, test } from "vitest";
import type { Amounts } from "../cost/measurement.ts";
import { type Application, workFor } from "../cost/programs/application.ts";
import { FIGURE } from "../cost/programs/figures.ts";
import { measureProgram } from "../cost/programs/measure-program.ts";

async function figuresOf(script: (app: Application) => Promise<void>): Promise<Amounts> {
  const run = async (app: Application): Promise<void> => {
    await app.createQueue("jobs");
    await script(app);
  };
  return (await measureProgram({ description: "a test", cluster: { nodes: 1 }, run }, 1)).figures;
}

describe("the figures of a program", () => {
  test("the longest wait is that of a healthy job, and not that of an older bulk job", async () => {
    const figures = await figuresOf(async (app) => {
      await app.send("jobs", { kind: "bulk" });
      await app.stack.sleep(5_000);
      await app.send("jobs");
      await app.stack.sleep(2_000);
      app.startWorker("jobs", workFor(1_000));
    });
    expect(Math.floor((figures[FIGURE.wait] ?? 0) / 1_000)).toBe(2);
    expect(figures).toMatchObject({ [FIGURE.lost]: 0, [FIGURE.refusals]: 0 });
  });

  test("a confirmed job that never runs counts as lost", async () => {
    const figures = await figuresOf(async (app) => {
      app.startWorker("jobs", workFor(1));
      await app.send("jobs", { key: "same" });
      await app.send("jobs", { key: "same" });
    });
    expect(figures[FIGURE.lost]).toBe(1);
  });

  test("a program that finishes no job fails", async () => {
    await expect(figuresOf(() => Promise.resolve())).rejects.toThrow("has finished no job");
  });

  test("a program that leaves a healthy job in its queue fails", async () => {
    await expect(figuresOf((app) => app.send("jobs"))).rejects.toThrow("stores 1 jobs");
  });

  test("a program whose failing job disappears fails", async () => {
    const script = async (app: Application): Promise<void> => {
      app.startWorker("jobs", () => undefined);
      await app.send("jobs", { kind: "failing" });
    };
    await expect(figuresOf(script)).rejects.toThrow("stores 0 jobs");
  });
});
