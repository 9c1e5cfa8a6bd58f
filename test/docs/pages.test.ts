import { existsSync, readdirSync } from 'node:fs';
import { posix } from 'node:path';
import { expect, it } from 'vitest';
import { pathOf, readFile } from '../support/read-file.ts';

const DOCS = readdirSync(pathOf('docs'), { recursive: true, encoding: 'utf8' })
  .filter(path => path.endsWith('.md'))
  .map(path => `docs/${path}`);

const withoutCodeBlocks = (page: string) => readFile(page).replaceAll(/^```[\s\S]*?^```/gm, '');

/** The relative links of a page, with paths from the root of the repository. */
function linksOf(page: string): { readonly path: string; readonly anchor: string | undefined }[] {
  const prose = withoutCodeBlocks(page).replaceAll(/`.*?`/g, '');
  return [...prose.matchAll(/\]\((?!\w+:)([^)#]*)(?:#([^)]*))?\)/g)].map(([, path, anchor]) => ({
    path: path ? posix.join(posix.dirname(page), path) : page,
    anchor,
  }));
}

/** The anchors that GitHub derives from a page's headings. */
function anchorsOf(page: string): string[] {
  const headings = withoutCodeBlocks(page).match(/(?<=^#+ ).*/gm) ?? [];
  return headings.map(heading =>
    heading
      .toLowerCase()
      .replaceAll(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  );
}

it('every relative link leads to an existing file and heading', () => {
  const pages = ['README.md', 'CONTRIBUTING.md', 'CHANGELOG.md', 'SECURITY.md', ...DOCS];
  const links = pages.flatMap(page => linksOf(page).map(link => ({ page, ...link })));
  expect(links.filter(({ anchor }) => anchor !== undefined).length).toBeGreaterThan(20);
  const broken = links.filter(
    ({ path, anchor }) => !existsSync(pathOf(path)) || (anchor !== undefined && !anchorsOf(path).includes(anchor)),
  );
  expect(broken).toEqual([]);
});

it('the index links to every page', () => {
  const linked = linksOf('docs/README.md').map(({ path }) => path);
  expect(DOCS.filter(page => !linked.includes(page))).toEqual(['docs/README.md']);
});
