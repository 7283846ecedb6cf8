/**
 * Members that Relaybox's own values always have, and that some release lacked. A value that a program makes may leave
 * them out, and a program that reads one need not check for undefined. Relaybox never reads them from your values.
 * Its functions return the `Required` form, so that a program's own type that asks for them takes the result.
 */
export type Omissible<Members> = Partial<Members> & Defined<Partial<Members>>;

/**
 * The compiler adds `undefined` to an optional member unless its type mentions `void`. No value is both `void` and an
 * object, so mentioning it in this way allows nothing new.
 */
type Defined<Members> = {
  // biome-ignore lint/suspicious/noConfusingVoidType: `undefined` would be what the program reads
  [Name in keyof Members]: NonNullable<unknown> | (void & { readonly absent: true });
};
