import { singleHandler } from '../../contenders/handlers.ts';

export const handler = singleHandler({});
