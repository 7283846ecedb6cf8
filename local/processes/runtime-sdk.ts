import nodeModule from 'node:module';
import { pathToFileURL } from 'node:url';

/**
 * Lambda's runtime has the AWS SDK, so bundles often leave it out. If the project has no copy that the function can
 * find, as under pnpm, it gets Relaybox's.
 */
export function provideSdk(): void {
  const require = nodeModule.createRequire(import.meta.url);
  // Node.js has these hooks from 22.15 on.
  nodeModule.registerHooks?.({
    resolve(specifier, context, next) {
      try {
        return next(specifier, context);
      } catch (error) {
        if (!specifier.startsWith('@aws-sdk/') || context.parentURL === import.meta.url) throw error;
        try {
          return { url: pathToFileURL(require.resolve(specifier)).href, shortCircuit: true };
        } catch {
          throw error;
        }
      }
    },
  });
}
