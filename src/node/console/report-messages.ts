import { fieldsOf } from '../../membership/wire.ts';

export type ReportMessage = { readonly type: 'ask' };

export function parseReportMessage(value: unknown): ReportMessage | undefined {
  return fieldsOf(value)?.['type'] === 'ask' ? { type: 'ask' } : undefined;
}
