/** A view is as old as the oldest answer that it shows. */
import { createContext } from 'preact';
import { useContext, useEffect, useLayoutEffect, useMemo, useState } from 'preact/hooks';
import { duration } from '../../../shared/operations/wording/format.ts';

/** The slowest poll comes once a minute. */
const OLD_SECONDS = 90;

interface Ages {
  /** Counts a time until the returned function is called. */
  add(askedAt: number): () => void;
}

/** Only the view has one, so a dialog's requests make it neither older nor newer. */
export const AgesContext = createContext<Ages | null>(null);

/** Counts an answer towards the age of its view. */
export function useAging(askedAt: number | undefined): void {
  const ages = useContext(AgesContext);
  useLayoutEffect(() => (askedAt === undefined ? undefined : ages?.add(askedAt)), [ages, askedAt]);
}

/** The view's age in words, once it is old. */
export function useViewAge(): { age: string | undefined; ages: Ages } {
  const [age, setAge] = useState<string>();
  const ages = useMemo(() => {
    const answers = new Set<{ askedAt: number }>();
    const update = () => {
      // Only the wall clock goes on while a laptop sleeps.
      const seconds = Math.max(0, ...[...answers].map(({ askedAt }) => Date.now() - askedAt)) / 1000;
      setAge(seconds >= OLD_SECONDS ? duration(seconds) : undefined);
    };
    const add = (askedAt: number) => {
      const answer = { askedAt };
      answers.add(answer);
      update();
      return () => {
        answers.delete(answer);
        update();
      };
    };
    return { add, update };
  }, []);
  useEffect(() => {
    setInterval(ages.update, 1000);
    // A hidden tab's timers are slowed or frozen.
    addEventListener('visibilitychange', ages.update);
  }, []);
  return { age, ages };
}

/** A screen reader announces this once, and not each time that the figure grows. */
export function AgeNotice({ age }: { age: string | undefined }) {
  return (
    <div class="age" aria-live="polite">
      {age && (
        <p class="warning">
          This view is <span aria-live="off">{age}</span> old. Refresh loads it again.
        </p>
      )}
    </div>
  );
}
