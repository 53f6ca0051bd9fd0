// A module from before the globals: it has core-js's, one of its own, and one that it assigns.
import "core-js/actual/atob.js";
import "core-js/actual/structured-clone.js";
import "core-js/actual/url/index.js";

class Headers {
  isOwn = true;
}
globalThis.TextEncoder = "assigned";

export default () => [new URL("https://example.com/a/../b?c=d").searchParams.get("c"), atob("aGk="), structuredClone([1]), new Headers(), TextEncoder];
