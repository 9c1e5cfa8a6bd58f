import type { Peer } from '../../placement/peer.ts';
import type { QuestionPorts } from '../admin/member-questions.ts';
import type { Node } from '../node.ts';
import type { NodeOptions } from '../node-options.ts';
import type { ReportMessage } from './report-messages.ts';

export interface ReportPorts extends QuestionPorts {
  /** The other members with a link to this node that understand these messages. */
  peers(): readonly Peer[];
  /** Returns false if the message was certainly not sent. */
  send(to: Peer, message: ReportMessage): boolean;
}

/** What the members say about themselves, for the console. */
export class Reports {
  constructor(_node: Node, _options: NodeOptions, _ports: ReportPorts) {}

  receive(_from: Peer, _message: ReportMessage): void {}

  /** Call this every few tens of milliseconds. */
  tick(): void {}
}
