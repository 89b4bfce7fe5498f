/**
 * The wire format of the states of a parent's places. Every send of a child looks up its parent, whose states have up
 * to 25,000 bytes. Children finish roughly in order, so run-length encoding usually leaves only a few of those bytes.
 *
 *     u16 length · segments
 *     segment  blob bytes · u16 number of further copies of the last byte
 */
import type { Codec } from "@kqueuey/base";

/** A shorter run would not save the bytes that a further segment needs. */
const RUN_MIN = 8;

/** The two bits of each place of a waiting parent. */
export const PLACE_STATES: Codec<Uint8Array> = {
  write: (writer, states) => {
    writer.u16(states.length);
    let written = 0;
    let run = 0;
    for (let end = 1; end <= states.length; end++) {
      const isLast = end === states.length;
      if (!isLast && states[end] === states[run]) continue;
      if (isLast || end - run >= RUN_MIN) {
        writer.blob(states.subarray(written, run + 1));
        writer.u16(end - run - 1);
        written = end;
      }
      run = end;
    }
  },
  read: (reader) => {
    const states = new Uint8Array(reader.u16());
    for (let at = 0; at < states.length;) {
      const bytes = reader.blob();
      const last = bytes.at(-1);
      const end = at + bytes.length + reader.u16();
      if (last === undefined || end > states.length) {
        reader.fail();
        return undefined;
      }
      states.fill(last, at, end).set(bytes, at);
      at = end;
    }
    return states;
  },
};
