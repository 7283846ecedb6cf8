import { expect, it } from 'vitest';
import { placeOf } from '../../../cli/console/about.ts';

it.each([
  ['postgres://u:secret@prod.cluster-c1.eu-west-1.rds.amazonaws.com/app', undefined, 'app on prod'],
  ['postgres://u:secret@10.0.0.7:5432/K%C3%A4ufe%20EU', 'relaybox', 'Käufe EU, schema relaybox on 10.0.0.7'],
  ['postgres://u:secret@[::1]/100%', undefined, '100% on [::1]'],
  ['postgres://u:secret@db', undefined, 'db'],
])('names the database at %s briefly, as people write it', (url, schema, place) => {
  expect(placeOf(url, schema)).toEqual({ place, where: expect.not.stringContaining('secret') });
});
