import { RdbFormatError } from '../../protocol/rdb/rdb-error.ts';
import { cborToJson } from '../../types/json/cbor.ts';
import { JSON_TYPE_NAME } from '../../types/json/document.ts';
import { splitIntoChunks, textsOf } from '../../types/json/text/chunks.ts';
import { parseJson } from '../../types/json/text/parse-json.ts';
import type { ModuleType } from '../core/module-type.ts';
import { ARRAY_COMMANDS } from './arrays.ts';
import { DEL_CLEAR_COMMANDS } from './del-clear.ts';
import { GET_MGET_COMMANDS } from './get-mget.ts';
import { INSPECTION_COMMANDS } from './inspection.ts';
import { SCALAR_COMMANDS } from './scalars.ts';
import { SET_MERGE_COMMANDS } from './set-merge.ts';

/** One string with the text. Every Redis with JSON reads it. */
const TEXT_VERSION = 3;
/** The text, followed by fields that are obsolete. */
const FORMER_TEXT_VERSION = 2;
const CBOR_VERSION = 4;

const CHUNKS_PER_SLICE = 1_000;

export const JSON_TYPE: ModuleType = {
  name: JSON_TYPE_NAME,
  module: 'ReJSON',
  commands: [
    ...GET_MGET_COMMANDS,
    ...SET_MERGE_COMMANDS,
    ...DEL_CLEAR_COMMANDS,
    ...ARRAY_COMMANDS,
    ...SCALAR_COMMANDS,
    ...INSPECTION_COMMANDS,
  ],
  rdbVersions: [TEXT_VERSION, FORMER_TEXT_VERSION, CBOR_VERSION],

  *fromRdb([saved], version, meter, logVersion) {
    if (typeof saved !== 'object') throw new RdbFormatError('a JSON document must be a string');
    const { text } = yield* parseJson(
      version === CBOR_VERSION ? yield* cborToJson(saved, meter, logVersion) : saved,
      meter,
    );
    return yield* splitIntoChunks(text, 0, meter);
  },

  *toRdb(readChunks) {
    let stringBytes = 0;
    let count = 0;
    for (const text of textsOf(readChunks())) {
      stringBytes += text.length;
      if (++count % CHUNKS_PER_SLICE === 0) yield;
    }
    yield { stringBytes };
    yield* textsOf(readChunks());
  },

  toCommands(chunks) {
    return [['JSON.SET', '$', Buffer.concat([...textsOf(chunks)])]];
  },
};
