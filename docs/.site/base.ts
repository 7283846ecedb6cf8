/** The path that the site is served under, with a slash at each end. */
export const base: string = process.env['SITE_BASE'] ?? '/';
