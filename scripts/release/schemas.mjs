/**
 * A lazy replacement for the schema loader of `@bufbuild/protobuf`, substituted by the bundler. Parsing the schemas at
 * startup takes longer than loading all the rest of the client, so each schema is parsed on first use.
 */
const library = () => require("@bufbuild/protobuf/codegenv2");

export const fileDesc = (text, imports) => lazy(() => library().fileDesc(text, imports));
export const messageDesc = (file, ...path) => lazy(() => library().messageDesc(file, ...path));
export const enumDesc = (file, ...path) => lazy(() => library().enumDesc(file, ...path));
export const serviceDesc = (file, ...path) => lazy(() => library().serviceDesc(file, ...path));

/** Returns a proxy for the result of `read`, which is called on first access. */
function lazy(read) {
  let value;
  const known = () => {
    value ??= read();
    return value;
  };
  return new Proxy(
    {},
    {
      get: (_, name) => known()[name],
      has: (_, name) => name in known(),
      ownKeys: () => Reflect.ownKeys(known()),
      getOwnPropertyDescriptor: (_, name) => {
        const found = Object.getOwnPropertyDescriptor(known(), name);
        return found === undefined ? undefined : { ...found, configurable: true };
      },
    },
  );
}
