import type { Draft, Field } from '../../engine-host/wire/fields.ts';
import type { Encoded } from '../../engine-host/wire/message-type.ts';
import type { RecordCodec } from '../../engine-host/wire/record-codec.ts';
import type { ByteReader } from '../../lib/byte-reader.ts';
import { ByteWriter } from '../../lib/byte-writer.ts';

/**
 * A message as its type byte and its fields. The layout is the message's encoder, its decoder and its TypeScript type:
 *
 *     export const CountKeys = layout(MessageType.countKeys, struct({ id: natural, epoch: u32, db: u8 }));
 *     export type CountKeys = ValueOf<typeof CountKeys>;
 *
 * Messages that are sent for each client's operation have codecs of their own, which are faster.
 */
export interface Layout<T> extends Field<T> {
  readonly type: number;
}

export function layout<T>(type: number, fields: Field<T>): Layout<T> {
  return { type, ...fields };
}

/** Encodes and decodes messages by their layouts, with the actors of one node. */
export class LayoutCodec {
  readonly records: RecordCodec;
  readonly #out = new ByteWriter();

  constructor(records: RecordCodec) {
    this.records = records;
  }

  encode<T>({ type, write }: Layout<T>, message: NoInfer<T>): Encoded {
    const draft: Draft = { out: this.#out, records: this.records, body: undefined };
    draft.out.reset();
    draft.out.u8(type);
    write(draft, message);
    return { head: draft.out.view(), body: draft.body };
  }

  /** Starts after the type byte. @throws MalformedMessageError */
  decode<T>({ read }: Layout<T>, input: ByteReader): T {
    return read(input, this.records);
  }
}
