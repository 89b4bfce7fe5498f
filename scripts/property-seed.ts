/**
 * Sets the seed of all property tests. It is fixed so that the same code always gives the same result: some tests count
 * how often they reach a rare state, and about one seed in a hundred reaches it too rarely. Set `PROPERTY_SEED=7` to
 * generate other cases.
 */
import fc from "fast-check";

const given = process.env["PROPERTY_SEED"] ?? "1";
if (!/^\d{1,9}$/.test(given)) {
  throw new RangeError(`PROPERTY_SEED must be an integer of up to nine digits, not "${given}"`);
}
fc.configureGlobal({ seed: Number(given) });
