/** Gives an error class its name back after a minifier has renamed it. Its subclasses keep their own names. */
export function keepName(type: abstract new (...args: never[]) => Error, name: string): void {
  Object.defineProperty(type, 'name', { value: name });
}
