/** Tests that `kqueuey backup` rejects a location that contradicts its options. */
import { expect, test } from "vitest";
import { setUp } from "../../testing/command-line.ts";

test.each([
  ["new --retain 3", "write new/ or add --format repository"],
  ["new/ --format file", "is a folder or a bucket"],
  ["- --retain 3", "standard output takes one full backup"],
  ["-", "redirect standard output"],
  ["new --s3-addressing path", "--s3-addressing requires a location such as s3://"],
])("backup %s is rejected", async (args, why) => {
  const { code, err } = await setUp().run("backup", ...args.split(" "));
  expect([code, err]).toEqual([2, expect.stringContaining(why)]);
});

test("restore takes --s3-addressing for an option of the repository, not of the node", async () => {
  const { err } = await setUp().run("restore", "new", "--s3-addressing", "path");
  expect(err).toContain("--s3-addressing requires a location such as s3://");
});
