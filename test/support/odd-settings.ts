/** Settings of PostgreSQL that change how it reads and prints values. No result of Relaybox may depend on them. */
export const oddSettings = {
  array_nulls: 'off',
  backslash_quote: 'off',
  bytea_output: 'escape',
  datestyle: 'German',
  extra_float_digits: '-3',
  intervalstyle: 'sql_standard',
  quote_all_identifiers: 'on',
  standard_conforming_strings: 'off',
  transform_null_equals: 'on',
};
