import { contains, keyId } from "./range.js";
import type { WatchEvent } from "./watch.js";

const maxRememberedBytes = 64 << 20;
const bytesPerKey = 100; // the estimated cost of a Map's entry, besides the key

/**
 * Knows where a watch resumes, and which changes the gateway then repeats.
 *
 * A resumed watch repeats all changes after the last mark, including those that arrived before
 * that mark with a later time. Each key's changes arrive in commit order, so the time of a key's
 * last change is enough to recognize a repeat. Values and contents need no memory.
 *
 * If the connection is lost during a reset, or the keys since the mark were too many to remember,
 * the watch resumes with its contents. The new reset then replaces what the caller has received.
 */
export class WatchProgress {
  #since: string | undefined;
  #inReset: boolean;
  readonly #lastChanges = new Map<string, bigint>();
  #rememberedBytes = 0;
  /** The time of the latest change after the mark that did not fit into lastChanges, or 0n. */
  #forgottenTs = 0n;

  constructor(since: string | undefined, contents: boolean) {
    this.#since = since;
    this.#inReset = contents;
  }

  resumeQuery(): { since: string | undefined; contents: boolean } {
    return { since: this.#since, contents: this.#inReset || this.#forgottenTs > 0n };
  }

  /** Records an event, and reports whether the caller should get it. */
  accept(event: WatchEvent): boolean {
    if (event.type === "resolved") {
      const markTs = BigInt(event.position.split(":")[1] ?? 0); // a position begins with CLUSTER:TIME
      this.#forget((_, commitTs) => commitTs <= markTs);
      if (this.#forgottenTs <= markTs) this.#forgottenTs = 0n;
      this.#since = event.position;
      this.#inReset = false;
      return true;
    }
    if (event.type === "reset") {
      // The contents may be older than a change that the caller has had, and now needs again.
      this.#forget((id) => contains(event, Buffer.from(id, "latin1")));
      this.#inReset = true;
      return true;
    }
    return (event.type === "put" && event.contents) || this.#acceptChange(keyId(event.key), event.commitTs);
  }

  #acceptChange(id: string, commitTs: bigint): boolean {
    const last = this.#lastChanges.get(id);
    if (last !== undefined && commitTs <= last) return false;

    if (last === undefined && this.#rememberedBytes >= maxRememberedBytes) {
      if (commitTs > this.#forgottenTs) this.#forgottenTs = commitTs;
      return true;
    }
    if (last === undefined) this.#rememberedBytes += id.length + bytesPerKey;
    this.#lastChanges.set(id, commitTs);
    return true;
  }

  #forget(matches: (id: string, commitTs: bigint) => boolean): void {
    for (const [id, commitTs] of this.#lastChanges) {
      if (!matches(id, commitTs)) continue;
      this.#lastChanges.delete(id);
      this.#rememberedBytes -= id.length + bytesPerKey;
    }
  }
}
