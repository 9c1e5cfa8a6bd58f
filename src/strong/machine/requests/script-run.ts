import { commandsOf } from '../../../commands/execution/command-lookup.ts';
import { isRun, type Request } from '../../../engine-host/strong-request.ts';

/** The commands of a run are all calls of scripts or functions, or none is. */
export function isScriptRun(request: Request): boolean {
  return isRun(request) && commandsOf(request)[0]!.isOnScripts;
}

/** One script of a run, with what the checks of slots, steps and memory need. */
export function scriptOf(run: Request, position: number): Request {
  const { protocol, isRead, caller, scriptSteps } = run;
  const [commands, resolved] = [[run.commands[position]!], [commandsOf(run)[position]]];
  return { protocol, isRead, commands, resolved, watched: undefined, caller, scriptSteps };
}
