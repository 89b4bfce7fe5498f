/**
 * Preloaded into a node with `--import`. `SYSTEM_TEST_MEMORY_MIB` sets the memory limit that the node sees, without
 * enforcing it. `SYSTEM_TEST_FAULTY_SLOT` names a slot that makes the state machine throw, as a bug would.
 */

const { SYSTEM_TEST_MEMORY_MIB: memoryMib, SYSTEM_TEST_FAULTY_SLOT: faultySlot } = process.env;

if (memoryMib !== undefined) process.constrainedMemory = () => Number(memoryMib) * 2 ** 20;

if (faultySlot !== undefined) {
  Error.stackTraceLimit = 50;
  const apply = (set, map, args) => {
    const error = args[0] === faultySlot ? new RangeError("planted") : undefined;
    if (error?.stack.includes("applyEntry")) throw error;
    return Reflect.apply(set, map, args);
  };
  Reflect.set(Map.prototype, "set", new Proxy(Reflect.get(Map.prototype, "set"), { apply }));
}
