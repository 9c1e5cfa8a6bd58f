/** What a terminal would obey: control characters but the tab and the line feed, and changes of the text's direction. */
const CONTROLS = /(?![\t\n])[\p{Cc}\u202a-\u202e\u2066-\u2069]/gu;

/** Makes text safe for a terminal. The escapes are those of JSON, so a line of JSON keeps its meaning. */
export function escapeControls(text: string): string {
  return text.replaceAll(CONTROLS, control => `\\u${control.charCodeAt(0).toString(16).padStart(4, '0')}`);
}
