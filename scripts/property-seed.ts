/**
 * The seed of all property tests. It is fixed, so that the gate says the same of the same code: some of them count how
 * often their cases reached a rare state, which a seed in a hundred does too seldom. `PROPERTY_SEED=7` draws other cases.
 */
import fc from "fast-check";

const given = process.env["PROPERTY_SEED"] ?? "1";
if (!/^\d{1,9}$/.test(given)) {
  throw new RangeError(`PROPERTY_SEED is a whole number of up to nine digits, not "${given}"`);
}
fc.configureGlobal({ seed: Number(given) });
