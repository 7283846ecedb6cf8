/** No worker needs the table of traffic, so the startup check leaves it out. `doctor` and `traffic` report on it. */
import { type Found, warning } from '../port/findings.ts';
import type { TrafficAccess } from '../port/traffic.ts';

export function isReadable({ mayRead, filtered }: TrafficAccess): boolean {
  return mayRead && !filtered;
}

/** The doctor's findings about maintain's rights. Its check of the tables reports one that is missing. */
export function ofTrafficRights({ table, exists, lacking }: TrafficAccess): Found[] {
  if (exists === false || lacking === null) return [];
  const migrate = exists ? '' : ' If the table is missing, run "relaybox migrate" first.';
  return [
    warning(
      `Maintain cannot record traffic as ${lacking}, because a right on ${table} is missing.${migrate}`,
      `Run GRANT SELECT, INSERT, UPDATE, DELETE ON ${table} TO ${lacking}`,
    ),
  ];
}

/** Why there is no history, with the fix. Empty if nothing is wrong. */
export function whyUnrecorded(access: TrafficAccess): string[] {
  const { table, exists, login, mayRead, filtered, lacking } = access;
  if (exists === false)
    return [`No traffic is recorded, because the table ${table} is missing. Run "relaybox migrate".`];
  const reasons = ofTrafficRights(access).map(({ what, todo }) => `${what} ${todo}`);
  if (!mayRead && lacking !== login)
    reasons.push(`This login may not read the recorded traffic. Run GRANT SELECT ON ${table} TO ${login}`);
  if (filtered) {
    reasons.push(
      `Row-level security hides ${table} from the login ${login}. Exempt this login from it, as docs/security.md describes.`,
    );
  }
  return reasons;
}
