/** Defines the access keys with the rights of feature level 8, which need a cluster with a sealing key. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { createAdminClient } from "@kqueuey/client";
import { textAt } from "../../harness/rpc.ts";

/** Each of these rights allows only the route of the same name. */
const RIGHTS = ["metrics", "backup"];
const LIMITS = { callsPerSecond: 500 };

/** Returns the environment that gives a process the sealing key in a fixture's folder. */
export function sealingKeyOf(folder: string): { KQUEUEY_SEALING_KEY_FILE: string } {
  return { KQUEUEY_SEALING_KEY_FILE: join(folder, "sealing.key") };
}

/** Creates a key for each right and changes its limits. Returns the records that `checkAccessKeys` needs. */
export async function writeAccessKeys(url: string, prefix: string): Promise<unknown[]> {
  const admin = createAdminClient({ endpoints: [url] });
  const records: unknown[] = [];
  for (const right of RIGHTS) {
    const { id, secret } = await admin.createKey(`${prefix}_${right}`, { allow: [right] });
    await admin.updateKey(id, { allow: [right], limits: LIMITS });
    records.push({ id, secret, right });
  }
  return records;
}

/** Turns authentication on, and throws unless each key has kept its secret, its right and its limits. */
export async function checkAccessKeys(url: string, records: readonly unknown[]): Promise<void> {
  const admin = createAdminClient({ endpoints: [url] });
  const { keys } = await admin.listKeys();
  assert.deepEqual(
    keys.map(({ id, limits }) => [id, limits?.callsPerSecond]).toSorted(),
    records.map((record) => [textAt(record, "id"), LIMITS.callsPerSecond]).toSorted(),
  );
  await admin.secureCluster("administrator", { secret: "s".repeat(40) });
  for (const record of records) {
    const id = textAt(record, "id");
    const headers = { authorization: `Bearer ${id}:${textAt(record, "secret")}` };
    for (const route of RIGHTS) {
      const response = await fetch(`${url}/${route}`, { headers });
      await response.arrayBuffer();
      const expected = route === textAt(record, "right") ? 200 : 403;
      assert.deepEqual([id, route, response.status], [id, route, expected]);
    }
  }
}
