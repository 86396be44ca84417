// JSON with exact 64-bit ids. PD's routes have ids as numbers, which JavaScript would round.

const idField = /^"(id|\w+_id|store|new_store|from|to)"$/;
const stringAndNumber = /("[^"\\]*(?:\\.[^"\\]*)*")(?:\s*:\s*(\d+)(?=\s*[,}]))?/g;

/** Parses JSON, and returns the ids in it as strings. */
export function parse(text: string): unknown {
  return JSON.parse(
    text.replace(stringAndNumber, (all, name: string, digits?: string) =>
      digits && idField.test(name) ? `${name}:"${digits}"` : all,
    ),
  );
}

export type Body = bigint | string | Body[] | { [field: string]: Body };

/** Returns JSON in which a bigint is a number. */
export function stringify(body: Body): string {
  if (typeof body === "bigint") return body.toString();
  if (typeof body === "string") return JSON.stringify(body);
  if (Array.isArray(body)) return `[${body.map(stringify).join()}]`;
  const fields = Object.entries(body).map(([name, value]) => `${JSON.stringify(name)}:${stringify(value)}`);
  return `{${fields.join()}}`;
}
