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

/** True if the field differs from the address. A date without its time has no value yet. */
export function isEdited({ value, defaultValue, validity }: HTMLInputElement): boolean {
  return value !== defaultValue || validity.badInput;
}

/** A filter's field. It follows the address in place, because a new element would lose the focus. */
export function Field({ label, value = '', ...attributes }: FieldProps) {
  const input = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => {
    if (!input.current) return;
    input.current.value = value;
    // A field drops line breaks, so its default is what it has made of the value.
    input.current.defaultValue = input.current.value;
  }, [value]);
  return (
    <label>
      {label}
      <input ref={input} {...attributes} />
    </label>
  );
}
