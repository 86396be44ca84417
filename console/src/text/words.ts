// Text from the cluster, made safe to read and to paste into a shell.

/** Matches characters that cannot be seen, or that reorder the text around them. */
export const hidden = /[\p{C}\p{Zl}\p{Zp}]/u;

const allHidden = new RegExp(hidden, "gu");

/** Replaces hidden characters by escapes. */
export const visible = (text: string): string =>
  text.replace(allHidden, (c) => {
    const code = c.codePointAt(0) ?? 0;
    return code > 0xffff ? `\\U${code.toString(16).padStart(8, "0")}` : `\\u${code.toString(16).padStart(4, "0")}`;
  });

/** Makes a sentence of a message, which has no period. Its first word gets a capital unless it is a name. */
export const sentence = (message: string): string =>
  visible(message.replace(/^[a-z](?=[a-z']*[,:]?(?: |$))/, (first) => first.toUpperCase())) +
  (/[.!?]$/.test(message) ? "" : ".");

export const withArticle = (noun: string): string => `${/^[aeio]/i.test(noun) ? "an" : "a"} ${noun}`;

/** Quotes an argument for a POSIX shell. */
export const shellWord = (word: string): string =>
  /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;

export const commandLine = (words: string[]): string => ["flotilla", ...words].map(shellWord).join(" ");
