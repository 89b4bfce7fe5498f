/** Test support for code that uses the `Disk` port. It does not depend on any test runner. */
export type { DiskContractCase, DiskFixture } from "./disk-contract.ts";
export { DISK_CONTRACT } from "./disk-contract.ts";
export type { DiskRequest, FaultPlan } from "./memory-disk.ts";
export { MemoryDisk } from "./memory-disk.ts";
export type { ToyEntry } from "./toy-machine.ts";
export { encodeToyEntry, TOY_FRAMING, ToyMachine, toyBodies, toyRecordAt } from "./toy-machine.ts";
