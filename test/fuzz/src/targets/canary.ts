/** A target with a planted bug that every smoke run must find. It shows that the fuzzer can detect failures. */
import type { Target } from "../target.ts";
import { ensure } from "../target.ts";

/** The input is a length followed by that many bytes. The planted bug is that the length is not bounds-checked. */
export const canary: Target = {
  name: "canary",
  property: "Has a planted bug. A smoke run that does not find it fails.",
  smokeInputs: 2_000,
  canary: true,
  open: () => ({
    samples: [Uint8Array.of(3, 10, 20, 30)],
    run(input) {
      const [length = 0] = input;
      ensure(length < input.length || input.length === 0, "the length exceeds the record");
    },
  }),
};
