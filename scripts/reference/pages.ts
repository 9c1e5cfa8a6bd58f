import { cliPage } from './cli-page.ts';
import { commandsPage } from './commands-page.ts';
import { settingsPage } from './settings-page.ts';

/** The generator of each page, by its path in the repository. */
export const REFERENCE_PAGES: Readonly<Record<string, () => string | Promise<string>>> = {
  'docs/reference/commands.md': commandsPage,
  'docs/reference/cli.md': cliPage,
  'docs/reference/settings.md': settingsPage,
};
