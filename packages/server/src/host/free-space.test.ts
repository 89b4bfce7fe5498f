/** Tests the computation of free space from block counts and the fragment size. */
import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { FreeSpace, type FreeSpacePorts } from "./free-space.ts";

type Space = Omit<Parameters<Parameters<FreeSpacePorts["statfs"]>[1]>[1], "blocks">;

/** Reads the free space twice from a stub that reports `space`, and counts the calls to `stat`. */
function read(space: Space, fragmentBytes: number | undefined) {
  let statCalls = 0;
  const free: number[] = [];
  const disk = new FreeSpace("/data", {
    statfs: (_, done) => done(null, { blocks: 5_000, ...space }),
    readFragmentSize: (_, done) => {
      statCalls += 1;
      done(fragmentBytes);
    },
  });
  for (let i = 0; i < 2; i++) disk.read((_, bytes) => free.push(bytes));
  return { free, statCalls };
}

test("free space is computed from the fragment size, not the preferred I/O size", () => {
  const shared = { bavail: 1_000, bsize: 1_048_576 };
  expect(read({ bavail: 1_000, bsize: 4_096 }, 512)).toEqual({
    free: [4_096_000, 4_096_000],
    statCalls: 0,
  });
  expect(read(shared, 4_096)).toEqual({ free: [4_096_000, 4_096_000], statCalls: 1 });
  expect(read({ frsize: 4_096, ...shared }, 1)).toEqual({
    free: [4_096_000, 4_096_000],
    statCalls: 0,
  });
  // If the fragment size is unknown, the preferred I/O size is used.
  expect(read(shared, undefined).free).toEqual([1_048_576_000, 1_048_576_000]);
});

test("a failed query of the fragment size is retried a limited number of times", () => {
  const results = [undefined, undefined, 4_096];
  const free: number[] = [];
  const read = (readFragmentSize: FreeSpacePorts["readFragmentSize"], times: number): void => {
    const space = { bavail: 1_000, blocks: 5_000, bsize: 1_048_576 };
    const disk = new FreeSpace("/data", {
      statfs: (_, done) => done(null, space),
      readFragmentSize,
    });
    for (let i = 0; i < times; i++) disk.read((_, bytes) => free.push(bytes));
  };
  read((_, done) => done(results.shift()), 4);
  expect(free).toEqual([1_048_576_000, 1_048_576_000, 4_096_000, 4_096_000]);
  let statCalls = 0;
  read((_, done) => {
    statCalls += 1;
    done(undefined);
  }, 100);
  expect(statCalls).toBeLessThan(10);
});

test("free space is still reported if the host cannot spawn a process", () => {
  const free: number[] = [];
  const disk = new FreeSpace("/data", {
    statfs: (_, done) => done(null, { bavail: 1_000, blocks: 5_000, bsize: 65_536 }),
    readFragmentSize: () => {
      throw new Error("spawn ENOMEM");
    },
  });
  disk.read((_, bytes) => free.push(bytes));
  expect(free).toEqual([65_536_000]);
});

test.runIf(process.platform === "linux")(
  "the free space of the real file system agrees with the stat program",
  async () => {
    const bytes = await new Promise<number>((resolve, reject) => {
      new FreeSpace("/").read((error, free) => (error === null ? resolve(free) : reject(error)));
    });
    const [free = 0, fragment = 0] = execFileSync("stat", ["-f", "-c", "%a %S", "/"], {
      encoding: "utf8",
    })
      .split(" ")
      .map(Number);
    expect(bytes).toBeGreaterThan(free * fragment * 0.5);
    expect(bytes).toBeLessThan(free * fragment * 2);
  },
);
