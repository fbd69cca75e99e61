using System.Reflection;
using Grid.Client.Contracts;
using Grid.Client.Hosting;
using Grid.Transport;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Tests how a client discovers routes to silos as they join and leave.</summary>
public sealed class FrontTransportTests
{
    private const int FailedPolls = 100;
    private const int MaxStatusAttempts = 300;

    private readonly GatewayLossSignal _alarm = new();
    private readonly Dictionary<long, string> _ledTo = [];
    private readonly TaskCompletionSource<bool> _isFound = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _polls;

    [Fact]
    public async Task A_new_silo_is_found_however_long_the_search_for_another_has_failed()
    {
        using FrontTransport transport = new(Played.Of<IGrainFactory>(Find), 2, ThreadPoolWorkQueue.Instance, new VirtualTime(), _alarm);
        await transport.GetAsync();
        Assert.True(await _isFound.Task.WaitAsync(TestContext.Current.CancellationToken));
    }

    private object? Find(MethodInfo call, object?[] arguments)
    {
        if (call.ReturnType == typeof(IGridManagementGrain))
        {
            ClusterInfo info = new(1, 1, 1, "played");
            return Played.Of<IGridManagementGrain>((_, _) => new ValueTask<ClusterInfo>(info));
        }

        return call.ReturnType == typeof(IFrontGrain) ? Played.Of<IFrontGrain>((_, _) => new ValueTask<FrontInfo>(Describe((long)arguments[0]!))) : null;
    }

    /// <summary>Resolves a key. As in Orleans, a key always maps to the silo that it first reached.</summary>
    private FrontInfo Describe(long key)
    {
        if (key == 0)
        {
            // Called on each discovery pass. A lost gateway triggers another pass immediately.
            _polls++;
            _alarm.OnCountChanged(null, new GatewayCountChangedEventArgs(0, 1));
        }

        bool isNewThere = _polls > FailedPolls;
        bool isAskedAgain = !_ledTo.TryAdd(key, isNewThere ? "new" : "old");
        bool isFound = isAskedAgain && _ledTo[key] == "new";
        if (isFound || _polls == MaxStatusAttempts)
            _isFound.TrySetResult(isFound);
        return new FrontInfo(_ledTo[key], ["old", isNewThere ? "new" : "without a gateway"], []);
    }

    /// <summary>A proxy that forwards the calls of an interface to a function.</summary>
#pragma warning disable CA1852 // Subtypes are generated at run time.
    internal class Played : DispatchProxy
#pragma warning restore CA1852
    {
        private Func<MethodInfo, object?[], object?>? _answer;

        public static T Of<T>(Func<MethodInfo, object?[], object?> answer)
            where T : class
        {
            T played = Create<T, Played>();
            ((Played)(object)played)._answer = answer;
            return played;
        }

        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) => _answer!(targetMethod!, args!);
    }
}
