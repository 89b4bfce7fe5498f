/** A target with a planted bug that every smoke run must find. It shows that the fuzzer can detect failures. */
import type { Target } from "../target.ts";
import { promise } from "../target.ts";

/** The input is a length followed by that many bytes. The planted bug is that the length is not bounds-checked. */
export const canary: Target = {
  name: "canary",
  promise: "is broken on purpose: a run that does not catch it is no run.",
  smokeInputs: 2_000,
  canary: true,
  open: () => ({
    samples: [Uint8Array.of(3, 10, 20, 30)],
    run(input) {
      const [length = 0] = input;
      promise(length < input.length || input.length === 0, "a length was believed");
    },
  }),
};
