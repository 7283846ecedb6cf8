/** The esbuild options for every function, ours and yours: one ES module with all its dependencies. */
export const bundlingOptions = {
  bundle: true,
  format: 'esm',
  platform: 'node',
  // `handlerCode` also bundles for your own functions, which may have an older runtime than ours.
  target: 'node24',
  // ES modules can be tree-shaken.
  mainFields: ['module', 'main'],
  // CommonJS packages, such as the database drivers, expect `require`, `__dirname` and `__filename`.
  banner: {
    js: "import { createRequire as __createRequire } from 'node:module';const require = __createRequire(import.meta.url);",
  },
  define: { __dirname: 'import.meta.dirname', __filename: 'import.meta.filename' },
  // An ES import of `node:http` reads its `WebSocket` getter, which loads all of undici. The AWS SDK and middy both have
  // one. `require` leaves the getter alone, and the variable keeps esbuild from applying this alias to itself.
  alias: { 'node:http': 'data:text/javascript,const load=require;module.exports=load("node:http")' },
  // An optional part of pg that needs a native build.
  external: ['pg-native'],
  // Errors are identified by their class names.
  keepNames: true,
  legalComments: 'external',
  logLevel: 'error',
} as const;
