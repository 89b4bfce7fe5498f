/** Tests the connection limit and the spare file descriptors. */
import { describe, expect, it } from "vitest";
import { connectionsFor, descriptorsMax, SpareDescriptors } from "./descriptors.ts";

describe("client connections", () => {
  it("leave descriptors for the disk and the other nodes", () => {
    expect(connectionsFor(2_000, 20_000)).toBe(2_000);
    expect(connectionsFor(2_000, 1_024)).toBe(896);
    expect(connectionsFor(2_000, 200)).toBe(100);
    expect(connectionsFor(50, 200)).toBe(50);
    expect(connectionsFor(2_000, undefined)).toBe(2_000);
  });

  it.runIf(process.platform === "linux")("are held against what this process may have", () => {
    expect(descriptorsMax()).toBeGreaterThan(10);
  });
});

describe("spare descriptors", () => {
  it("let a file be opened when there were none, and are told", async () => {
    const short: string[] = [];
    const spare = new SpareDescriptors((code) => short.push(code), 2);
    let refusals = 4;
    const opened = await new Promise((resolve) => {
      const attempt = (answer: (error: NodeJS.ErrnoException | null, fd: number) => void): void => {
        refusals -= 1;
        if (refusals < 0) answer(null, 7);
        else answer(Object.assign(new Error("none"), { code: "EMFILE" }), 0);
      };
      spare.open(attempt, (error, fd) => resolve({ error, fd }));
    });
    expect(opened).toEqual({ error: null, fd: 7 });
    expect(short).toEqual(["EMFILE", "EMFILE", "EMFILE", "EMFILE"]);
    spare.close();
  });

  it("hand every other error on at once", () => {
    const spare = new SpareDescriptors(() => expect.fail("told"), 0);
    const error = Object.assign(new Error("no"), { code: "ENOSPC" });
    let heard: unknown;
    spare.open<number>(
      (answer) => answer(error, 0),
      (told) => {
        heard = told;
      },
    );
    expect(heard).toBe(error);
  });
});
