using System.Reflection;
using Grid.Client;
using Grid.Server.Transfer;
using Xunit;

namespace Grid.Tests.Server.Transfer;

/// <summary>Tests that definitions are restored although the cluster's metadata is briefly unavailable.</summary>
public sealed class DefinitionRestorerTests
{
    private const int CallsWithoutFailure = 5;

    public static TheoryData<int> FailingCalls => [.. Enumerable.Range(1, CallsWithoutFailure)];

    [Theory]
    [MemberData(nameof(FailingCalls))]
    public async Task A_call_whose_response_is_lost_is_repeated(int failingCall)
    {
        IGrid grid = DispatchProxy.Create<IGrid, FlakyGrid>();
        var flaky = (FlakyGrid)(object)grid;
        flaky.FailingCall = failingCall;
        KeyspaceSettings limits = new() { TimeToLive = TimeSpan.FromHours(1) };
        KeyspaceDefinition definition = new() { Name = "orders", PrefixRules = ["cart:*:"], Limits = limits };
        DefinitionRestorer restorer = new(grid);

        await restorer.PrepareAsync(definition, TestContext.Current.CancellationToken);
        Assert.Equal(definition.PrefixRules, flaky.Settings.PrefixRules);
        await restorer.CompleteAsync(TestContext.Current.CancellationToken);

        Assert.True(flaky.Calls > CallsWithoutFailure);
        Assert.Equal(limits.TimeToLive, flaky.Settings.TimeToLive);
        Assert.Equal(2, restorer.Restored.Count);
        Assert.Empty(restorer.NotRestored);
    }

    /// <summary>Stores the settings of one keyspace. One call takes effect, and then fails.</summary>
    public class FlakyGrid : DispatchProxy
    {
        public int FailingCall { get; set; }

        public int Calls { get; private set; }

        public KeyspaceSettings Settings { get; private set; } = new();

        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args)
        {
            if (args is [_, KeyspaceSettings changed, _])
                Settings = changed;
            return ++Calls == FailingCall ? throw new GridUnavailableException("No quorum.") : new ValueTask<KeyspaceSettings>(Settings);
        }
    }
}
