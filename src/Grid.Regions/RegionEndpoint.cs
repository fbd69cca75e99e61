using Grid.Node.Settings;
using Grid.Silo.Contracts;

namespace Grid.Regions;

/// <summary>This cluster's side of one run of a follower. It serves an <see cref="IRegionGrain"/>, on that grain's scheduler.</summary>
internal sealed class RegionEndpoint(
    IRegionHost host, INodeSettings settings, SourceRules rules, SourceSwitch switches, IGrainFactory grains, TimeProvider time)
    : IDisposable
{
    private static readonly TimeSpan AnswerTime = TimeSpan.FromSeconds(1);

    private ChangeRelay? _relay;

    private int Shards => settings.Current.ShardCount;

    private ChangeRelay Relay => _relay ??= new ChangeRelay(grains, host, Shards, time);

    public async Task<RegionDescription> DescribeRegionAsync(RoutedKeyspace[] keyspaces) => new(
        await GetHeadsAsync(),
        rules.FindRoutingProblem(keyspaces),
        rules.FindLinkProblem(keyspaces),
        switches.Freezes,
        [.. keyspaces.Select(host.FactsOf)]);

    public Task<ulong[]> TakeCutAsync() => host.TakeCutAsync();

    public Task StreamShardsAsync(RoutedKeyspace[] keyspaces, CursorCall[] cursors)
    {
        Relay.Start(keyspaces, cursors);
        return Task.CompletedTask;
    }

    public Task<byte[]> NextDeliveryAsync(long number, long[] takenBytes) => Relay.NextAsync(number, takenBytes);

    public async Task FreezeAsync(SwitchRequest request)
    {
        RegionDescription own = await DescribeRegionAsync([]);
        await Task.Run(() => switches.FreezeAsync(request, own));
    }

    public Task ThawAsync(SwitchAttempt attempt) => switches.ThawAsync(attempt);

    public Task FenceAsync(SwitchRequest request) => switches.FenceAsync(request);

    public void Dispose() => _relay?.Dispose();

    /// <summary>Returns as soon as every shard has a head, so that a silo that has just failed does not delay the answer.</summary>
    private async Task<ShardHead[]> GetHeadsAsync()
    {
        var heads = new ShardHead?[Shards];
        Task<ShardHead[]>[] calls =
        [
            .. host.ReachableSilos.Select(silo => PrimaryLogs.At(grains, silo).GetHeadsAsync().WaitAsync(AnswerTime, time)),
        ];
        Array.ForEach(calls, static call => call.Ignore());
        await foreach (Task<ShardHead[]> call in Task.WhenEach(calls))
        {
            foreach (ShardHead head in call.IsCompletedSuccessfully ? await call : [])
                heads[head.Shard] = head;
            if (Array.IndexOf(heads, null) < 0)
                return heads!;
        }

        throw new InvalidOperationException($"Shard {Array.IndexOf(heads, null)} has no primary; see 'grid status'.");
    }
}
