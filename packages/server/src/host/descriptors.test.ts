/** Tests the connection limit and the spare file descriptors. */
import { describe, expect, it } from "vitest";
import { connectionsFor, descriptorsMax, SpareDescriptors } from "./descriptors.ts";

describe("client connections", () => {
  it("the connection limit leaves descriptors for the disk and for peers", () => {
    expect(connectionsFor(2_000, 20_000)).toBe(2_000);
    expect(connectionsFor(2_000, 1_024)).toBe(896);
    expect(connectionsFor(2_000, 200)).toBe(100);
    expect(connectionsFor(50, 200)).toBe(50);
    expect(connectionsFor(2_000, undefined)).toBe(2_000);
  });

  it.runIf(process.platform === "linux")(
    "the process's descriptor limit can be read on Linux",
    () => {
      expect(descriptorsMax()).toBeGreaterThan(10);
    },
  );
});

describe("spare descriptors", () => {
  it("an open that fails with EMFILE is reported and retried until it succeeds", async () => {
    const short: string[] = [];
    const spare = new SpareDescriptors((code) => short.push(code), 2);
    let failuresLeft = 4;
    const opened = await new Promise((resolve) => {
      const attempt = (
        callback: (error: NodeJS.ErrnoException | null, fd: number) => void,
      ): void => {
        failuresLeft -= 1;
        if (failuresLeft < 0) callback(null, 7);
        else callback(Object.assign(new Error("none"), { code: "EMFILE" }), 0);
      };
      spare.open(attempt, (error, fd) => resolve({ error, fd }));
    });
    expect(opened).toEqual({ error: null, fd: 7 });
    expect(short).toEqual(["EMFILE", "EMFILE", "EMFILE", "EMFILE"]);
    spare.close();
  });

  it("any other error is passed on immediately", () => {
    const spare = new SpareDescriptors(() => expect.fail("no shortage expected"), 0);
    const error = Object.assign(new Error("no"), { code: "ENOSPC" });
    let received: unknown;
    spare.open<number>(
      (callback) => callback(error, 0),
      (failure) => {
        received = failure;
      },
    );
    expect(received).toBe(error);
  });
});
