const NEEDS = ['tools', 'cdk', 'pg', 'db', 'stack'] as const;

/** The word before `.test.ts`, if it is one of these. A file without one is a pure unit test. */
export function needsOf(file: string): (typeof NEEDS)[number] | undefined {
  return NEEDS.find((needs) => file.endsWith(`.${needs}.test.ts`));
}
