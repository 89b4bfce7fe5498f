/** A type helper for the public method signatures. */

/** Like `NoInfer`, which TypeScript has only from version 5.4. */
export type Uninferred<T> = [T][T extends unknown ? 0 : never];
