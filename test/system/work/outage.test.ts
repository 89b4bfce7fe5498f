/** Tests how `kqueuey work` stops while its cluster is down. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { startCluster } from "../harness/fixture.ts";
import { prepareWork, printed } from "./work-fixture.ts";

test.each([
  ["an acknowledgement", ""],
  ["a follow-up message", '{"send":[{"queue":"next","body":"b"}]}'],
])(
  "a job is not reported as completed if %s is unconfirmed at the end of the shutdown",
  async (_what, output) => {
    const cluster = await startCluster({ nodes: 1 });
    const { queue, folder, work } = await prepareWork(cluster);
    await queue.send({ body: "a" });
    const script = `echo began; until [ -e continue ]; do sleep 0.05; done
    printf %s '${output}' >"$KQUEUEY_RESULT_FILE"; echo ended`;
    const worker = await work([
      "--visibility-timeout",
      "10m",
      "--stop-timeout",
      "3s",
      "--",
      "sh",
      "-c",
      script,
    ]);
    await printed(worker, "began");
    await cluster.kill(1);
    writeFileSync(join(folder, "continue"), "");
    await printed(worker, "ended");
    worker.signal("SIGTERM");
    expect(await worker.ended()).toMatchObject({ code: 4 });
    expect(worker.output).toContain("stopped: 0 completed, 0 failed, 1 succeeded without");
  },
);
