/** Makes several reads see the same moment. The first read that succeeds chooses the moment. */
export class Snapshot {
  #position: string | undefined;
  #firstRead: Promise<unknown> | undefined;

  get position(): string | undefined {
    return this.#position;
  }

  /** Calls send with the position to read at, or with undefined to read the present. */
  async read<T extends { position: string }>(send: (at: string | undefined) => Promise<T>): Promise<T> {
    // Concurrent reads wait for the first, or each would choose its own moment.
    while (this.#firstRead) await this.#firstRead;
    if (this.#position !== undefined) return send(this.#position);

    const reading = send(undefined);
    this.#firstRead = reading.then(
      ({ position }) => {
        this.#position = position;
        this.#firstRead = undefined;
      },
      () => {
        this.#firstRead = undefined;
      },
    );
    return reading;
  }
}
