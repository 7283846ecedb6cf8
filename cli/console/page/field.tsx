import { useLayoutEffect, useRef } from 'preact/hooks';

interface FieldProps {
  readonly label: string;
  readonly name: string;
  /** What the address holds. */
  readonly value: string | undefined;
  readonly type?: 'datetime-local';
  readonly required?: boolean;
  readonly min?: string;
  readonly max?: string;
  readonly onInput?: (event: { currentTarget: HTMLInputElement }) => void;
}

/** A filter's field. It follows the address in place, because a new element would lose the focus. */
export function Field({ label, value = '', ...attributes }: FieldProps) {
  const input = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => {
    if (input.current) input.current.value = value;
  }, [value]);
  return (
    <label>
      {label}
      <input ref={input} {...attributes} />
    </label>
  );
}
