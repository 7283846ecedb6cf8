/** Shows progress on standard error: a live line on a terminal, and otherwise one line per phase. */
export class Progress {
  readonly #out = process.stderr;
  #phase = '';
  #began = 0;

  /** Begins a phase, and ends the one before it. */
  phase(name: string): void {
    this.#finish();
    this.#phase = name;
    this.#began = performance.now();
    if (this.#out.isTTY) this.update('');
    else this.#out.write(`· ${name}\n`);
  }

  /** Updates the live line. */
  update(text: string): void {
    if (this.#out.isTTY && this.#phase !== '') this.#replace(`· ${this.#phase}  ${text}`);
  }

  /** Prints a line that stays on the screen. */
  note(text: string): void {
    if (this.#out.isTTY) this.#replace('');
    this.#out.write(`  ${text}\n`);
  }

  end(): void {
    this.#finish();
    this.#phase = '';
  }

  #finish(): void {
    if (this.#phase === '' || !this.#out.isTTY) return;
    const seconds = ((performance.now() - this.#began) / 1000).toFixed(1);
    this.#replace(`✔ ${this.#phase}  ${seconds} s\n`);
  }

  #replace(text: string): void {
    // A line that wraps cannot be erased.
    const line = text.endsWith('\n') ? text : text.slice(0, (this.#out.columns ?? 80) - 1);
    this.#out.write(`\r\u001b[2K${line}`);
  }
}
