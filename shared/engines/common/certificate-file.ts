import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { readTextFile } from '../../core/text-file.ts';

/** Reads certificates as PEM text. Windows and some providers save a `.cer` or `.crt` file in the binary form, DER. */
export function readCertificateFile(path: string): string {
  const bytes = readFileSync(path);
  const isDer = bytes[0] === 0x30 && (bytes[1] === 0x81 || bytes[1] === 0x82);
  return isDer ? new X509Certificate(bytes).toString() : readTextFile(path).replace(/\r\n?/g, '\n');
}
