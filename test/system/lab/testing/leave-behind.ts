/**
 * Creates a network and a disk, prints their names and waits to be killed. lab.test.ts checks that they are cleaned up.
 */
import { NamespaceNetwork } from "../namespace-network.ts";
import { SmallDisks } from "../small-disks.ts";

const network = await NamespaceNetwork.create([1, 2]);
const disks = await SmallDisks.create([1], 32 * 1_048_576);
console.log(`kqbridge${network.hostOf(1).split(".")[2] ?? ""} ${disks.folder}`);
setInterval(() => undefined, 60_000);
