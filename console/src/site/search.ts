// Finds and ranks the manual's sections. This file needs no browser.

/** An element of search-index.js, which cmd/flotilla/internal/manual writes. */
export interface Section {
  page: string;
  heading: string;
  address: string;
  text: string;
}

/** A piece of text, which is marked if it matches the query. */
export interface Piece {
  text: string;
  marked: boolean;
}

const snippetLength = 170;

export class Query {
  /** One pattern for each word. It matches at the start of a word, so that an unfinished query finds something. */
  private readonly words: RegExp[];
  private readonly anyWord: RegExp;
  private readonly phrase: RegExp;

  constructor(typed: string) {
    const words = typed.match(/[\p{L}\p{N}_]+/gu) ?? [];
    // Without its plural ending, "backups" also finds "backup". The words have no special characters.
    const stems = words.map((word) => word.replace(/(?<=.{3}[^s])s$/i, "s?"));
    const atWordStart = (pattern: string) => new RegExp(`(?<![\\p{L}\\p{N}])(?:${pattern})`, "giu");

    this.words = stems.map(atWordStart);
    this.anyWord = atWordStart(stems.join("|"));
    this.phrase = atWordStart(stems.join("[^\\p{L}\\p{N}]+"));
  }

  /** Returns the sections that have all words, with the best first. */
  find(sections: Section[]): Section[] {
    if (this.words.length === 0) return [];
    return sections
      .map((section) => ({ section, score: this.score(section) }))
      .filter(({ score }) => score > 0)
      .sort((a, b) => b.score - a.score)
      .map(({ section }) => section);
  }

  private score({ page, heading, address, text }: Section): number {
    let score = 0;
    for (const word of this.words) {
      // Repetitions count less and less, and less in a long section, which would otherwise always win.
      const repeats = count(word, text);
      const inText = (5 * repeats) / (repeats + 1 + text.length / 1500);
      const ofWord = inText + (count(word, heading) ? 6 : 0) + (count(word, page) ? 3 : 0);
      if (ofWord === 0) return 0;
      score += ofWord;
    }

    const inHeading = heading.match(this.phrase)?.[0];
    if (inHeading) score += 4 + (6 * inHeading.length) / heading.length;
    if (count(this.phrase, text)) score += 3 * (this.words.length - 1);

    // The top of the page backup.html is the best result for "backup", and watches.html for "watch".
    const fileName = address.match(/([^/]+)\.html$/)?.[1];
    if (fileName && ["", "s", "es"].includes(fileName.replace(this.phrase, ""))) score += 20;
    return score;
  }

  /** Returns the part of a text around its best match. */
  snippet(text: string): string {
    const phraseAt = text.search(this.phrase);
    const at = phraseAt >= 0 ? phraseAt : text.search(this.anyWord);

    const start = at < 60 ? 0 : text.lastIndexOf(" ", at - 40) + 1;
    const end = text.indexOf(" ", start + snippetLength);
    return (start > 0 ? "… " : "") + (end < 0 ? text.slice(start) : `${text.slice(start, end)}\u00a0…`);
  }

  /** Splits a text at the query's words. */
  mark(text: string): Piece[] {
    const capturing = new RegExp(`(${this.anyWord.source})`, this.anyWord.flags);
    return text.split(capturing).map((piece, i) => ({ text: piece, marked: i % 2 === 1 }));
  }
}

function count(pattern: RegExp, text: string): number {
  return text.match(pattern)?.length ?? 0;
}
