// A server whose module is one bundled file of this folder at a time.
import { execFile } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { build } from "esbuild";
import { startServer } from "../../../tools/harness/process.mjs";

const SDL = `type Note @collection { id: ID! }
type Query { query(input: JSON): String @function(role: "admin") }
type Mutation { mutation(input: JSON): String @function(role: "admin")  action(input: JSON): String @action(role: "admin") }`;
/** A debug build is slow. Steps have a fifth of their default limit, so that tests reach it soon. */
const CONFIG = "[limits]\nfunction_interrupts_max = 200\nfunction_time_ms = 120000\ntimeout_ms = 120000\n";

export async function start(binary) {
  const folder = await mkdtemp(join(tmpdir(), "vivarium-packages-"));
  const path = (name) => join(folder, name);
  await writeFile(path("schema.graphql"), SDL);
  await writeFile(path("vivarium.toml"), CONFIG);
  const options = ["--data", path("data"), "--config", path("vivarium.toml"), "--dev-access"];
  // No answer may depend on the server's own zone or language.
  const env = { ...process.env, TZ: "Pacific/Chatham", LC_ALL: "tr_TR.UTF-8" };
  const server = startServer(binary, ["serve", ...options], { env });
  const url = await server.listens();
  return {
    /** Makes the default export of a file each function of the schema. */
    async apply(file) {
      const contents = `import main from "./${file}";
        export const query = async ({ input }) => JSON.stringify(await main(input));
        export { query as mutation, query as action };`;
      const stdin = { contents, resolveDir: fileURLToPath(new URL(".", import.meta.url)) };
      await build({ stdin, bundle: true, format: "esm", platform: "browser", conditions: ["worker"], outfile: path("app.js") });
      const command = ["schema", "apply", path("schema.graphql"), "--functions", path("app.js")];
      await promisify(execFile)(binary, command, { env: { ...process.env, VIVARIUM_URL: url } });
    },
    async run(input, field = "mutation") {
      const operation = field === "query" ? "query" : "mutation";
      const headers = { "content-type": "application/json" };
      const body = JSON.stringify({ query: `${operation} ($input: JSON) { ${field}(input: $input) }`, variables: { input } });
      const { data, errors } = await (await fetch(`${url}/graphql`, { method: "POST", headers, body })).json();
      if (errors) throw new Error(JSON.stringify(errors));
      return JSON.parse(data[field]);
    },
    async stop() {
      await server.stop();
      await rm(folder, { recursive: true });
    },
  };
}
