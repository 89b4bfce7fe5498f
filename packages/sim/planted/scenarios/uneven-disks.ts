/** The disks of two followers are full, later that of a leader alone. Nobody frees anything: the queue is drained. */
import type { Violation } from "../../src/checkers/checker.ts";
import { UnevenDisks } from "../../test/uneven-disks.ts";
import { broken, NOTHING_SEEN } from "./stage.ts";

const PROMISE = "a full disk takes work again once there is room";

export function unevenDisks(): readonly Violation[] {
  try {
    const most = new UnevenDisks(1);
    most.fill(most.followers);
    most.hurt.sendUntilFull();
    most.hurt.drain();

    const one = new UnevenDisks(1);
    const full = one.leader;
    one.fill([full]);
    one.sendMany();
    one.hurt.drain();
    return one.comesBack(full) ? NOTHING_SEEN : broken(PROMISE, `node ${full} stays behind`);
  } catch (error) {
    return broken(PROMISE, String(error).slice(0, 100));
  }
}
