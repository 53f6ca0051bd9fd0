// Evaluates an expression, and gives its value or the message of its error.
import { refusal } from "./outcome.js";

export default async ({ value, refused }) => {
  const run = new Function(`return ${value ?? refused}`);
  return refused ? refusal(run) : run();
};
