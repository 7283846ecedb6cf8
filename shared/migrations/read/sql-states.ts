/** PostgreSQL's error codes that decide how a file goes on. */
export const NO_RIGHT = '42501';
/** An unknown role, setting or index. */
export const UNDEFINED_OBJECT = '42704';
export const LOCK_TIMEOUT = '55P03';
/** Also a statement that has run out of time. */
export const QUERY_CANCELED = '57014';
export const DEADLOCK = '40P01';
