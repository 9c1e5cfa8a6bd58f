// This chooses its addon by the platform, so it must load first.
import '@node-rs/xxhash';

Object.defineProperty(process, 'platform', { value: 'win32' });
