using System.Reflection;
using Grid.Testing;
using Xunit;
using Xunit.Sdk;
using Xunit.v3;

[assembly: TestFramework(typeof(SkippingFixtures))]

namespace Grid.Testing;

/// <summary>Skips the tests whose fixture requests a skip. By default, xunit reports that as a fixture failure.</summary>
public sealed class SkippingFixtures : XunitTestFramework
{
    private readonly string? _configuration;

    public SkippingFixtures()
        : this(null)
    {
    }

    public SkippingFixtures(string? configuration)
        : base(configuration) => _configuration = configuration;

    protected override ITestFrameworkExecutor CreateExecutor(Assembly assembly) => new Executor(new XunitTestAssembly(assembly, _configuration, assemblyName: null));

    private sealed class Executor(IXunitTestAssembly assembly) : XunitTestFrameworkExecutor(assembly)
    {
        public override ValueTask RunTestCases(
            IReadOnlyCollection<IXunitTestCase> testCases,
            IMessageSink executionMessageSink,
            ITestFrameworkExecutionOptions executionOptions,
            CancellationToken cancellationToken) =>
            base.RunTestCases(testCases, new Sink(executionMessageSink), executionOptions, cancellationToken);
    }

    private sealed class Sink(IMessageSink next) : IMessageSink
    {
        /// <summary>The message prefix of an exception that requests a skip.</summary>
        private const string Mark = "$XunitDynamicSkip$";

        private int _skipped;

        public bool OnMessage(IMessageSinkMessage message)
        {
            if (message is ITestFailed failed && Reason(failed) is { } reason)
            {
                Interlocked.Increment(ref _skipped);
                message = Skipped(failed, reason);
            }
            else if (message is TestAssemblyFinished end)
            {
                end.TestsFailed -= _skipped;
                end.TestsSkipped += _skipped;
            }

            return next.OnMessage(message);
        }

        private static string? Reason(ITestFailed failed) =>
            failed.Messages.FirstOrDefault(message => message?.StartsWith(Mark, StringComparison.Ordinal) == true)?[Mark.Length..];

        private static TestSkipped Skipped(ITestFailed failed, string reason) => new()
        {
            AssemblyUniqueID = failed.AssemblyUniqueID,
            TestCollectionUniqueID = failed.TestCollectionUniqueID,
            TestClassUniqueID = failed.TestClassUniqueID,
            TestMethodUniqueID = failed.TestMethodUniqueID,
            TestCaseUniqueID = failed.TestCaseUniqueID,
            TestUniqueID = failed.TestUniqueID,
            ExecutionTime = failed.ExecutionTime,
            FinishTime = failed.FinishTime,
            Output = failed.Output,
            Warnings = failed.Warnings,
            Reason = reason,
        };
    }
}
