import type { RunnerTask, RunnerTestFile, RunnerTestSuite } from 'vitest';
import { DefaultReporter, type TestCase, type TestModule } from 'vitest/node';

/** Vitest's reporters read this field, which its types omit. */
const taskOf = (module: TestModule) => (module as TestModule & { readonly task: RunnerTestFile }).task;

/** A file that has failed to load has no tests either. */
const isReported = (file: RunnerTestFile): boolean => file.tasks.length > 0 || file.result?.state === 'fail';

/**
 * Vitest's report without the tests of other suites, so that "skipped" means only that a tool is missing. It has no
 * influence on which tests run.
 */
export default class SuiteReporter extends DefaultReporter {
  override onTestModuleCollected(module: TestModule): void {
    this.#prune(taskOf(module));
    super.onTestModuleCollected(module);
  }

  override onTestCaseResult(test: TestCase): void {
    if (!this.#isOfOtherSuite({ mode: test.options.mode, tags: test.tags })) super.onTestCaseResult(test);
  }

  protected override printTestModule(module: TestModule): void {
    if (isReported(taskOf(module))) super.printTestModule(module);
  }

  override reportTestSummary(files: RunnerTestFile[], errors: unknown[], leakCount: number): void {
    super.reportTestSummary(files.filter(isReported), errors, leakCount);
  }

  #prune(suite: RunnerTestSuite): void {
    suite.tasks = suite.tasks.filter(task => {
      if (task.type === 'test') return !this.#isOfOtherSuite(task);
      this.#prune(task);
      return task.tasks.length > 0 || task.mode !== 'skip';
    });
  }

  #isOfOtherSuite({ mode, tags = [] }: Pick<RunnerTask, 'mode' | 'tags'>): boolean {
    // The filters of our scripts are conjunctions of tags, some of them negated.
    const terms = this.ctx.config.tagsFilter?.flatMap(filter => filter.split(' && ')) ?? [];
    const isFiltered = terms.some(term => (term.startsWith('!') ? tags.includes(term.slice(1)) : !tags.includes(term)));
    return mode === 'skip' && (tags.includes('release') || isFiltered);
  }
}
