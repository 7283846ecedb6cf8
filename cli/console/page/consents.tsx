import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { flagIn } from './refusal.ts';

/** The flags that lift a refusal. In a dialog, each is a checkbox that appears with its refusal. */
const CONSENTS = [
  { flag: '--force', field: 'force', label: 'Pause this name anyway, before its first use' },
  { flag: '--allow-duplicates', field: 'allowDuplicates', label: 'Requeue it, even if it is handled twice' },
  { flag: '--after-on-failed', field: 'afterOnFailed', label: 'Requeue it, although its onFailed has run' },
] as const;

type Ticked = Partial<Record<(typeof CONSENTS)[number]['field'], boolean>>;

/** @param foreseen the refusal of a dry run */
export function useConsents(foreseen = '') {
  const [refusals, setRefusals] = useState<readonly string[]>([]);
  const [ticked, setTicked] = useState<Ticked>({});
  const flags = [foreseen, ...refusals].map(flagIn);
  const offered = CONSENTS.filter(({ flag }) => flags.includes(flag));
  return {
    /** The fields to add to the request. */
    ticked,
    isOffered: offered.length > 0,
    /** The foreseen refusal, until a request meets it. The dialog then shows it as its error. */
    warning: refusals.includes(foreseen) ? undefined : foreseen,
    boxes: offered.map(({ field, label }) => (
      <Consent
        key={field}
        checked={ticked[field] === true}
        onChange={(is) => setTicked({ ...ticked, [field]: is })}
      >
        {label}
      </Consent>
    )),
    /** Offers the box for this error, if it has one, and throws it again. */
    offer(error: Error): never {
      setRefusals((earlier) => [...earlier, error.message]);
      throw error;
    },
    /** A consent holds only for what was refused. */
    withdraw() {
      setRefusals([]);
      setTicked({});
    },
  };
}

interface ConsentProps {
  readonly checked: boolean;
  onChange(checked: boolean): void;
  readonly children: ComponentChildren;
}

export function Consent({ checked, onChange, children }: ConsentProps) {
  return (
    <label class="pick">
      <input type="checkbox" checked={checked} onChange={() => onChange(!checked)} />
      {children}
    </label>
  );
}
