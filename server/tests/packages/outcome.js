/** The value of a function as JSON has it, or the name of its error. Engines word their messages differently. */
export async function outcome(run) {
  try {
    return JSON.parse(JSON.stringify((await run()) ?? null));
  } catch (error) {
    return { threw: error.name };
  }
}

/** The message of the error that a function must throw. */
export async function refusal(run) {
  try {
    await run();
  } catch (error) {
    return error.message;
  }
  throw new Error("it was not refused");
}
