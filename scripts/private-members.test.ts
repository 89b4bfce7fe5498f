/** Tests that classes behave the same after the bundler has made their private members ordinary properties. */
import { runInNewContext } from "node:vm";
import { parseAst } from "rolldown/parseAst";
import { expect, test } from "vitest";
import { lowerPrivateMembers } from "./private-members.mjs";

function lower(code: string): string {
  return lowerPrivateMembers(code, parseAst(code));
}

test.each([
  [
    "fields, methods and accessors",
    `class A { #n = 1; static #s = 2; get #twice() { return 2 * this.#n; }
       #add(o) { return this.#twice + o?.#n + A.#s; }
       sum() { this.#n++; return this.#add(new A()); } }
     new A().sum()`,
  ],
  [
    "a subclass that reuses a name",
    `class A { #n = "a"; #m() { return "A"; } a() { return this.#n + this.#m(); } }
     class B extends A { #n = "b"; #m() { return "B"; } b() { return this.#n + this.#m(); } }
     new B().a() + new B().b()`,
  ],
  [
    "a nested class that uses a member of the outer one",
    `class Base {} class A extends Base { #n = 3;
       inner() { const a = this; return new (class { #m = 4; sum() { return a.#n + this.#m; } })(); } }
     new A().inner().sum()`,
  ],
  [
    "a field that the constructor assigns, or may assign",
    `class A { #n; #m; #early = () => this.#n; constructor(n) { this.#n = n; if (n > 1) this.#m = n; } text() { return \`\${this.#early()} \${this.#m}\`; } }
     new A(1).text() + new A(2).text()`,
  ],
  [
    "text beyond ASCII, and text that looks like a member",
    `class A { #n = "é😀 this.#n"; /* … */ text() { return this.#n + /#n/.source; } } new A().text()`,
  ],
])("the result is the same for %s", (_name, code) => {
  const lowered = lower(code);
  expect(JSON.stringify(parseAst(lowered), ["type", "body", "key"])).not.toContain("Private");
  expect(runInNewContext(lowered)).toBe(runInNewContext(code));
});

test("only the declaration of a field that the constructor always assigns is removed", () => {
  const code = "class A { #n; #m; constructor(n) { this.#n = n; if (n) this.#m = n; } }";
  expect(lower(code)).toBe("class A {  $m; constructor(n) { this.$n = n; if (n) this.$m = n; } }");
});

test("code whose meaning would change is refused", () => {
  expect(() => lower("class A { #n; static is(o) { return #n in o; } }")).toThrow("instanceof");
  expect(() => lower("mix(class extends A { #n = 1; })")).toThrow("needs a name");
});
