/**
 * An idle process that only wakes every 10 ms, with the loop monitor loaded. Its longest stall (`bystanderStall` in the
 * results) is a baseline: it is caused by the machine, not by the system under test.
 */
setInterval(() => undefined, 10);
process.once("disconnect", () => process.exit(0));
