import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, statfsSync } from 'node:fs';

/** Whether this process may mount a file system. Root in a container may not, and cannot create a mount namespace either. */
export const mayMount = spawnSync('unshare', ['--mount', 'true']).status === 0;

/** A file system of its own, in memory. */
export class SmallFileSystem {
  readonly path: string;

  /** @param path the mount point, which is created. */
  constructor(path: string, bytes: number) {
    mkdirSync(path);
    execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${bytes}`, 'none', path], { stdio: 'pipe' });
    this.path = path;
  }

  resize(bytes: number): void {
    execFileSync('mount', ['-o', `remount,size=${bytes}`, this.path], { stdio: 'pipe' });
  }

  limitInodes(count: number): void {
    execFileSync('mount', ['-o', `remount,nr_inodes=${count}`, this.path], { stdio: 'pipe' });
  }

  makeReadOnly(): void {
    execFileSync('mount', ['-o', 'remount,ro', this.path], { stdio: 'pipe' });
  }

  /** Shrinks it to what is in use, unless a file grows at that very moment. */
  fill(): void {
    const { blocks, bfree, bsize } = statfsSync(this.path);
    spawnSync('mount', ['-o', `remount,size=${(blocks - bfree) * bsize}`, this.path]);
  }

  unmount(): void {
    execFileSync('umount', ['-l', this.path]);
  }
}
