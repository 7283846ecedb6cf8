import { join } from 'node:path';
import { readJsonFile } from '../../shared/core/text-file.ts';
import { folderFunction } from '../../shared/lambda/postgres/sql-folder.ts';
import { FOLDER_JSON } from '../../shared/migrations/folder/folder.ts';

/** Applies the application's SQL files, which the synth has put beside this bundle. */
export const handler = folderFunction(readJsonFile(join(import.meta.dirname, FOLDER_JSON)));
