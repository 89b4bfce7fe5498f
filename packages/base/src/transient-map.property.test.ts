/** Property test that compares `TransientMap` with the built-in `Map`. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { TransientMap } from "./transient-map.ts";

const key = fc.integer({ min: 0, max: 12 });
const step = fc.oneof(
  { weight: 4, arbitrary: fc.record({ kind: fc.constant("set" as const), key }) },
  { weight: 4, arbitrary: fc.record({ kind: fc.constant("delete" as const), key }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("clear" as const), key }) },
);

test("TransientMap behaves like Map for any sequence of set, delete and clear", () => {
  fc.assert(
    fc.property(fc.array(step, { maxLength: 200 }), (steps) => {
      const map = new TransientMap<number, { readonly at: number }>();
      const model = new Map<number, { readonly at: number }>();
      steps.forEach(({ kind, key }, at) => {
        if (kind === "set") {
          map.set(key, { at });
          model.set(key, { at });
        } else if (kind === "delete") {
          expect(map.delete(key)).toBe(model.delete(key));
        } else {
          map.clear();
          model.clear();
        }
        expect(map.size).toBe(model.size);
        expect(map.has(key)).toBe(model.has(key));
        expect(map.get(key)).toEqual(model.get(key));
      });
      expect(map.values()).toEqual([...model.values()]);
    }),
  );
});
