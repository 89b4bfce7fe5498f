/** Tests restoring a cluster whose members differ from those in its configuration files. */
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { runCommand } from "../../testing/command-line.ts";

const BACKUP_FILE = fileURLToPath(
  new URL("../../../../server/testdata/backup-version-1.kq", import.meta.url),
);
const INVITED = "nodeId: 4\njoin: http://kq1.invalid:9324\ntoken: kqj_4";
const INITIAL = `nodeId: 1\npeers: ${peers(1, 2, 3)}`;

function peers(...ids: number[]): string {
  return ids.map((id) => `${id}@127.0.0.${id}:9325`).join();
}

function machine(settings: string) {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-restore-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const [file, data] = [join(folder, "kqueuey.yaml"), join(folder, "data")];
  writeFileSync(file, `clusterId: prod\nstorageDirectory: ${data}\n${settings}\n`);
  return {
    data,
    restore: (...flags: string[]) => runCommand(["restore", BACKUP_FILE, "-c", file, ...flags]),
    startingPeers: async (...flags: string[]) => {
      const { out } = await runCommand(["serve", "--config", file, "--print-config", ...flags]);
      return out.match(/\d@[\d.:]+/g)?.join();
    },
  };
}

test("an invited node is not restored as a cluster of its own", async () => {
  const { data, restore } = machine(INVITED);
  expect((await restore()).err).toContain("such as --peers");
  expect(existsSync(data)).toBe(false);
});

test.each([
  ["invited", INVITED],
  ["initial", INITIAL],
])(
  "an %s node starts with the peers of its restore until it is given others",
  async (_, settings) => {
    const { restore, startingPeers } = machine(settings);
    expect((await restore("--peers", peers(1, 2, 4))).code).toBe(0);
    expect(await startingPeers()).toBe(peers(1, 2, 4));
    expect(await startingPeers("--peers", peers(1, 4, 5))).toBe(peers(1, 4, 5));
  },
);

test.each([
  ["invited", INVITED, "4@127.0.0.1:9325"],
  ["initial", INITIAL, "1@127.0.0.1:9325,2@127.0.0.2:9325,3@127.0.0.3:9325"],
])("an %s node reads the peers that release 1.1.0 recorded", async (_, settings, outdated) => {
  const { data, startingPeers } = machine(settings);
  const restored = "1@127.0.0.1:9325,2@127.0.0.2:9325,4@127.0.0.4:9325";
  mkdirSync(data);
  writeFileSync(join(data, "restored-peers"), `${outdated}\n${restored}\n`);
  expect(await startingPeers()).toBe(restored);
});

test("a restore to other members succeeds and names the members of the backup", async () => {
  const other = await machine(INVITED).restore("--peers", peers(4, 5));
  const original =
    /lists the nodes ([\d,]+), but the new cluster has 4@/.exec(other.out)?.[1] ?? "";
  expect([other.code, original]).toEqual([0, expect.stringMatching(/^1/)]);
  const same = await machine(INITIAL).restore("--peers", peers(...original.split(",").map(Number)));
  expect(same).toMatchObject({ code: 0, out: expect.not.stringContaining("lists the nodes") });
});
