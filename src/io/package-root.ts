/** The folder of `package.json`. This code is two levels below it: in `src/`, in `dist/` and in the bundle. */
export const PACKAGE_ROOT = new URL('../../', import.meta.url);
