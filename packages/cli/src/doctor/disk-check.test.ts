/** Tests when `kqueuey doctor` warns about disk space, and what it names. */
import { expect, test } from "vitest";
import { checkDiskSpace } from "./disk-check.ts";

const GIB = 2 ** 30;

function metricsOf(freeGib: number, queueGib: number): string {
  return [
    `kqueuey_disk_free_bytes ${freeGib * GIB}`,
    'kqueuey_largest_stored_bytes{kind="topic",name="events"} 3145728',
    `kqueuey_largest_stored_bytes{kind="queue",name="orders.fifo"} ${queueGib * GIB}`,
  ].join("\n");
}

test("a nearly full disk is reported with its queues and topics, largest first", () => {
  expect(checkDiskSpace(metricsOf(0.5, 1), "node 1")).toMatchObject({
    severity: "warning",
    what: "0.5 GiB of free disk space; the most bytes are in queue orders.fifo (1.0 GiB), topic events (3 MiB)",
  });
});

test("a large disk gets a warning only when a queue approaches its share", () => {
  expect(checkDiskSpace(metricsOf(100, 400), "node 1")?.severity).toBe("ok");
  expect(checkDiskSpace(metricsOf(100, 401), "node 1")?.severity).toBe("warning");
});
