/**
 * Checks the client's hand-written interfaces against the attribute table. The compiler evaluates these assertions, so
 * a mismatch fails `npm run types`.
 */
import type {
  AttributeName,
  BasicScalar,
  JobAttributeName,
  JobScalar,
  OptionalScalars,
  ScalarValues,
} from "@kqueuey/contract";
import { expectTypeOf, test } from "vitest";
import type {
  JobAttributes,
  QueueAttributeChanges,
  QueueAttributes,
  WantedQueueAttributes,
} from "../api/attribute-types.ts";

test("the client's interfaces have exactly the attributes of the table", () => {
  expectTypeOf<keyof QueueAttributes>().toEqualTypeOf<AttributeName>();
  expectTypeOf<keyof QueueAttributeChanges>().toEqualTypeOf<AttributeName>();
  expectTypeOf<keyof WantedQueueAttributes>().toEqualTypeOf<AttributeName>();
  expectTypeOf<keyof JobAttributes>().toEqualTypeOf<JobAttributeName>();
});

test("each scalar attribute of the client has the type of its row", () => {
  expectTypeOf<Pick<QueueAttributes, BasicScalar["name"]>>().toEqualTypeOf<
    ScalarValues<BasicScalar>
  >();
  expectTypeOf<Pick<JobAttributes, JobScalar["name"]>>().toEqualTypeOf<
    OptionalScalars<JobScalar>
  >();
});
