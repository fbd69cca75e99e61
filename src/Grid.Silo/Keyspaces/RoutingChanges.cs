using Grid.Client;
using Grid.Client.Feeds;
using Grid.Client.Keyspaces;
using Grid.Client.Pipelines;
using Grid.Silo.Contracts;
using Grid.Silo.Metadata;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Keyspaces;

/// <summary>The steps of a routing change that involve other silos.</summary>
internal interface IRoutingParticipants
{
    /// <summary>Makes every silo that can host a primary load the stored routing.</summary>
    /// <returns>The silos that did not confirm it.</returns>
    Task<string[]> ReloadEverywhereAsync();

    /// <summary>Counts a keyspace's entries in all shards, after every write that they have accepted is committed.</summary>
    /// <exception cref="GridException">A shard did not respond.</exception>
    Task<long> CountAsync(string keyspace);
}

/// <summary>The reason why a routing change did not take place for all of its keyspaces.</summary>
/// <param name="Reason">A clause that describes the cause and the remedy.</param>
/// <param name="IsTransient">Whether a retry can succeed without an operator.</param>
internal sealed record RoutingRefusal(string Reason, bool IsTransient);

/// <summary>Changes the routing of empty keyspaces, without racing with writes.</summary>
/// <remarks>
/// The keyspaces are frozen in the store, every silo confirms that its primaries reject them, and only then are their entries counted.
/// The change ends with a compare-and-set on its own freeze, so any silo can cancel it at any time. A silo that misses the end keeps
/// rejecting the keyspaces until it polls the store, and never serves the old routing. Thread-safe.
/// </remarks>
internal sealed class RoutingChanges(ClusterKeyspaces keyspaces, IRoutingParticipants cluster, TimeProvider time)
{
    /// <summary>After this long, a change counts as abandoned by its silo.</summary>
    public static readonly TimeSpan MaxFreezeTime = TimeSpan.FromSeconds(10);

    /// <summary>The interval at which the store is polled during a change.</summary>
    public static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>Sets the routing of keyspaces. Those that have entries stay as they are, and the others are changed.</summary>
    /// <returns>Null if all of them have the requested routing.</returns>
    public async Task<RoutingRefusal?> SetAsync(IReadOnlyCollection<string> names, RoutingSetting setting)
    {
        long began = time.GetTimestamp();
        while (true)
        {
            RoutingState routing = (await keyspaces.InspectAsync()).State.Routing ?? new();
            string[] differing = [.. names.Distinct().Where(name => !setting.IsSetIn(routing, name))];
            if (differing.Length == 0)
                return null;
            if ((FindConflict(keyspaces.State, differing, setting) ?? setting.FindProblem(routing, differing)) is { } problem)
                return new(problem, IsTransient: false);
            if (routing.ChangeId.Length == 0 && await TrySwitchAsync(routing.Version, differing, setting) is (true, var refusal))
                return refusal;
            if (time.GetElapsedTime(began) > 2 * MaxFreezeTime)
                return new("other changes to the routing are in progress; try again", IsTransient: true);
            await Task.Delay(PollInterval, time);
        }
    }

    /// <summary>Moves keyspaces into or out of a single shard, like the other overload.</summary>
    public Task<RoutingRefusal?> SetAsync(IReadOnlyCollection<string> names, bool isSingleShard) =>
        SetAsync(names, new SingleShardSetting(isSingleShard));

    /// <summary>Cancels a change unless it has ended.</summary>
    public Task CancelAsync(string changeId) => EndAsync(changeId, routing => routing.Thaw([], time.GetUtcNow()));

    private static string? FindConflict(KeyspacesState state, string[] names, RoutingSetting setting) => names
        .Select(name => state.LinkOf(name) is { } link
            ? $"link '{link.Name}' follows another system into the keyspace; stop the link first"
            : setting.FindConflict(state, name))
        .FirstOrDefault(static conflict => conflict is not null);

    /// <returns>Whether there is an outcome. There is none if another change interfered.</returns>
    private async Task<(bool IsDecided, RoutingRefusal? Refusal)> TrySwitchAsync(long version, string[] names, RoutingSetting setting)
    {
        // Keyspaces that are in use are not even frozen.
        (string[] empty, RoutingRefusal? inUse) = await FindEmptyAsync(names, setting);
        if (empty.Length == 0)
            return ((await keyspaces.InspectAsync()).State.Routing is not { } now || now.Version == version, inUse);

        string changeId = Guid.NewGuid().ToString("N");
        if (!await keyspaces.ChangeRoutingAsync((state, routing) =>
            routing.Version == version && routing.ChangeId.Length == 0 && FindConflict(state, empty, setting) is null
                ? routing.Freeze(empty, changeId)
                : null))
        {
            return (false, null);
        }

        (string[] switched, RoutingRefusal? refusal) = await cluster.ReloadEverywhereAsync() is { Length: > 0 } silent
            ? ([], new RoutingRefusal($"these silos did not confirm the change: {string.Join(", ", silent)}; try again", IsTransient: true))
            : await FindEmptyAsync(empty, setting);
        return (await EndAsync(changeId, routing => setting.Apply(routing, switched, time.GetUtcNow())), refusal ?? inUse);
    }

    private Task<bool> EndAsync(string changeId, Func<RoutingState, RoutingState> thaw) =>
        keyspaces.ChangeRoutingAsync(routing => routing.Frozen.Count > 0 && routing.ChangeId == changeId ? thaw(routing) : null);

    private async Task<(string[] Empty, RoutingRefusal? Refusal)> FindEmptyAsync(string[] names, RoutingSetting setting)
    {
        if (!setting.NeedsEmptyKeyspace)
            return (names, null);
        try
        {
            long[] counts = await Task.WhenAll(names.Select(cluster.CountAsync));
            int used = Array.FindIndex(counts, static entries => entries > 0);
            RoutingRefusal? refusal = used < 0 ? null : new(setting.HasEntries(names[used], counts[used]), IsTransient: false);
            return ([.. names.Where((_, i) => counts[i] == 0)], refusal);
        }
        catch (GridException failure)
        {
            return ([], new($"the entries could not be counted: {failure.Message.TrimEnd('.')}", IsTransient: true));
        }
    }
}

/// <inheritdoc/>
internal sealed class RoutingParticipants(ISiloRoster roster, IGridSiloServiceClient silos, IServiceProvider services)
    : IRoutingParticipants
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(4);

    public async Task<string[]> ReloadEverywhereAsync() => await silos.NotifyAllAsync(
        (await roster.ReadAsync()).Where(static silo => !silo.IsJoining).Select(static silo => silo.Silo),
        static there => there.LearnKeyspacesAsync(),
        Timeout,
        static (_, _) => { });

    public async Task<long> CountAsync(string keyspace)
    {
        CallOptions options = new() { ReadMode = ReadMode.Linearizable, Timeout = Timeout };
        Keyspace own = Keyspace.Of(services.GetRequiredService<IGrid>().GetKeyspace(keyspace));

        // The application's client can be held up by operations that wait for this very change.
        await using OperationDispatcher session = own.Calls.Dispatcher.CreateSession();
        Keyspace counted = new(new KeyspaceCalls(session, new ChangeFeeds(session), keyspace, options: null), own.Serializer);
        return (await counted.GetStatisticsAsync(options, CancellationToken.None)).Entries;
    }
}
