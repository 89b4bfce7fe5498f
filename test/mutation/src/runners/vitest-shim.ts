/** Replaces the `vitest` module in bundled tests. It provides the API that most tests use, without Vitest's runtime. */
import { GLOBAL_EXPECT, JestAsymmetricMatchers, JestChaiExpect, JestExtend } from "@vitest/expect";
import { fn, restoreAllMocks, spyOn } from "@vitest/spy";
import { expect, use } from "chai";

use(JestExtend);
use(JestChaiExpect);
use(JestAsymmetricMatchers);
Object.defineProperty(globalThis, GLOBAL_EXPECT, { value: expect });

export {
  afterAll,
  afterEach,
  beforeAll,
  beforeEach,
  describe,
  it,
  onTestFinished,
  test,
} from "@vitest/runner";
export { expect };
/** The subset of `vi` that works without Vitest's runtime. */
export const vi = { fn, restoreAllMocks, spyOn };
